/* Roles that come, are granted something, lose it and go, and clients who log in as them.
 * One change of a role is under way at a time. No role has UNMASK, so each sees masks.
 *
 * Who was cut off goes by the last state of the log that he has. So each answer is judged by the
 * epochs that its node had meanwhile: of a change we know one epoch that it is certainly after, and
 * one by which it certainly counts, from when it was asked for and answered. */
#include "cql/access/access.h"
#include "cql/access/resource.h"
#include "tests/sim/tables.h"
#include "tests/wrap.h"

#include <crypt.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROLES = 4, STATES_MAX = 64, LIVES_MAX = 8, ADMINS_EVERY = 2, MODEL = MODEL_ACCESS };
enum { CHANGE, READ, WRITE };
#define ADMIN_PASSWORD "p0"

/* What a role can be given, and what that permits. */
enum { READ_0 = 1, READ_1 = 2, WRITE_0 = 4, WRITE_1 = 8 };
static const struct gift {
    const char *text; /* after GRANT or REVOKE */
    uint32_t permits;
} gifts[] = {
    {"SELECT ON ks.guarded0", READ_0},  {"SELECT ON ks.guarded1", READ_1},
    {"MODIFY ON ks.guarded0", WRITE_0}, {"MODIFY ON ks.guarded1", WRITE_1},
    {"SELECT ON KEYSPACE ks", 0x3},     {"team", WRITE_1 | READ_0},
};
enum { GIFTS = sizeof gifts / sizeof *gifts };

/* A role from one change on. */
struct state {
    uint32_t life;        /* how often it was made; 0: there is none */
    uint32_t gifts;       /* a bit each */
    bool is_away;         /* its CIDR group excludes the clients */
    uint64_t after, from; /* epochs: the change came after the one, and counts at the other */
};
struct role {
    uint32_t number; /* of its name, which is given up when a change's fate is not known */
    uint32_t lives;
    bool busy;
    struct state states[STATES_MAX];
    uint32_t count;
};
/* Whose connection a client has, and what its node was when it asked. */
struct seat {
    bool is_admin;
    uint32_t role, number, life;
    uint64_t epoch;
    uint32_t node_life;
    uint64_t partitions;
    bool cut[SIM_NODES_FEW][SIM_NODES_FEW];
};
struct model {
    struct role roles[ROLES];
    struct seat seats[SIM_CLIENTS_MAX];
    uint32_t next_number;
    uint64_t newest; /* epoch that any node was seen to have */
    char passwords[LIVES_MAX + 1][4], hashes[LIVES_MAX + 1][64];
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL];
}

static struct role *new_role(struct model *m, uint32_t i)
{
    m->roles[i] = (struct role){.number = m->next_number++, .count = 1};
    return &m->roles[i];
}

/* The nodes hash with the least cost, too. Their checks of unknown roles would otherwise take an
 * eighth of the simulator's time. */
WRAPS(crypt_rn);
char *__wrap_crypt_rn(const char *phrase, const char *setting, void *data, int size)
{
    char cheap[CRYPT_OUTPUT_SIZE];
    snprintf(cheap, sizeof cheap, "%s", setting);
    if (strncmp(cheap, "$2a$10$", 7) == 0)
        memcpy(cheap, "$2a$04$", 7);
    return __real_crypt_rn(phrase, cheap, data, size);
}

/* Access keys come from the seed instead of the system, so that a run can be repeated. */
WRAPS(crypt_gensalt_rn);
char *__wrap_crypt_gensalt_rn(const char *prefix, unsigned long cost, const char *random,
                              int random_bytes, char *out, int out_bytes)
{
    uint8_t drawn[16];
    if (random)
        return __real_crypt_gensalt_rn(prefix, cost, random, random_bytes, out, out_bytes);
    for (size_t i = 0; i < sizeof drawn; i++)
        drawn[i] = (uint8_t)prng_u64(&sim_booting()->sim->schedule);
    return __real_crypt_gensalt_rn(prefix, cost, (const char *)drawn, sizeof drawn, out, out_bytes);
}

/* Of the least cost that bcrypt has. The result lasts until the next call. */
static const char *hash_of(const char *password)
{
    static struct crypt_data data;
    const char *made = crypt_rn(password, "$2a$04$N9qo8uLOickgx2ZMRZoMye", &data, sizeof data);
    ensure(made != NULL);
    return made;
}

static void hash(struct model *m, uint32_t life)
{
    snprintf(m->passwords[life], sizeof m->passwords[life], "p%u", life);
    snprintf(m->hashes[life], sizeof m->hashes[life], "%s", hash_of(m->passwords[life]));
}

static void begin(struct sim *s)
{
    struct model *m = model(s);
    for (uint32_t i = 0; i < ROLES; i++)
        new_role(m, i);
    for (uint32_t i = 0; i <= LIVES_MAX; i++)
        hash(m, i);
}

const char *access_admin_hash(void)
{
    static char made[64];
    if (made[0] == 0)
        snprintf(made, sizeof made, "%s", hash_of(ADMIN_PASSWORD));
    return made;
}

static const struct sim_table_kind tables[] = {
    {.name = "guarded0",
     .columns = "k int, v int",
     .key = "k",
     .value = "v",
     .may = TABLE_ALTERABLE,
     .prefers = MIX(MASKED)},
    {.name = "guarded1",
     .columns = "k int, v int",
     .key = "k",
     .value = "v",
     .may = TABLE_ALTERABLE},
    {0},
};

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    static const char *const statements[] = {"CREATE ROLE IF NOT EXISTS team",
                                             "GRANT MODIFY ON ks.guarded1 TO team",
                                             "GRANT SELECT ON ks.guarded0 TO team"};
    (void)s;
    if (i >= sizeof statements / sizeof *statements)
        return false;
    snprintf(text, text_bytes, "%s", statements[i]);
    return true;
}

/* --- Epochs ----------------------------------------------------------------------------------- */

static uint64_t epoch_of(const struct sim_node *n, bool most)
{
    uint64_t epoch = n->machines.shards[0].host.coord.view->epoch;
    for (uint16_t i = 1; i < n->node.topology.shards; i++) {
        uint64_t other = n->machines.shards[i].host.coord.view->epoch;
        epoch = (other > epoch) == most ? other : epoch;
    }
    return epoch;
}

/* Whatever is changed from now on comes after it. */
static uint64_t newest(struct sim *s)
{
    struct model *m = model(s);
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        uint64_t epoch = n->up ? epoch_of(n, true) : 0;
        m->newest = epoch > m->newest ? epoch : m->newest;
    }
    return m->newest;
}

static struct seat *sit(struct sim_client *c)
{
    struct seat *x = &model(c->sim)->seats[c->index];
    const struct sim_node *n = &c->sim->nodes[c->node];
    x->epoch = n->up ? epoch_of(n, false) : 0;
    x->node_life = n->life;
    return x;
}

enum { NEVER = 1, SOMETIMES, ALWAYS };
/* Whether a client of that life of the role may do it, at the epochs that his node has had since he
 * asked; 0: nothing is known. what: 0 asks whether he may log in. */
static int may(struct sim *s, const struct seat *x, const struct sim_node *n, uint32_t what)
{
    const struct role *r = &model(s)->roles[x->role];
    bool yes = false, no = false;
    if (r->number != x->number || !n->up || n->life != x->node_life)
        return 0;
    uint64_t last = epoch_of(n, true);
    for (uint32_t i = 0; i < r->count; i++) {
        const struct state *it = &r->states[i];
        if ((i > 0 && last <= it->after) || (i + 1 < r->count && x->epoch >= it[1].from))
            continue;
        uint32_t permits = 0;
        for (uint32_t k = 0; k < GIFTS; k++)
            permits |= it->gifts >> k & 1 ? gifts[k].permits : 0;
        bool is = it->life && it->life == x->life && !it->is_away && (permits & what) == what;
        yes |= is;
        no |= !is;
    }
    return yes && no ? SOMETIMES : yes ? ALWAYS : NEVER;
}

/* --- Logins ----------------------------------------------------------------------------------- */

bool access_has_client(const struct sim_client *c)
{
    return sim_has(c->sim, MIX(ACCESS)) && c->index % ADMINS_EVERY != 0;
}

void access_log_in_as_admin(struct connection_options *o)
{
    o->username = bytes_str("admin");
    o->password = bytes_str(ADMIN_PASSWORD);
}

void access_log_in(struct sim_client *c, struct connection_options *o)
{
    struct sim *s = c->sim;
    struct model *m = model(s);
    struct seat *x = sit(c);
    static char name[16];
    x->is_admin = s->phase == SIM_SETUP || !access_has_client(c);
    x->role = (uint32_t)prng_below(&s->work, ROLES);
    const struct role *r = &m->roles[x->role];
    x->number = r->number;
    x->life = r->states[r->count - 1].life;
    /* Now and then with the password of the one that had the name before. */
    if (x->life > 1 && sim_chance(&s->work, 20))
        x->life--;
    if (x->life == 0)
        x->is_admin = true;
    snprintf(name, sizeof name, "r%u", x->number);
    o->username = bytes_str(x->is_admin ? "admin" : name);
    o->password = bytes_str(m->passwords[x->is_admin ? 0 : x->life]);
}

void access_logged_in(struct sim_client *c)
{
    const struct seat *x = &model(c->sim)->seats[c->index];
    if (!x->is_admin && may(c->sim, x, &c->sim->nodes[c->node], 0) == NEVER)
        sim_fail(c->sim, "client %u logged in as life %u of r%u, which is gone for node %u",
                 c->index, x->life, x->number, c->node);
}

bool access_refused(struct sim_client *c)
{
    const struct seat *x = &model(c->sim)->seats[c->index];
    const struct fail *f = connection_failure(c->cql);
    if (f->err != ERR_BAD_CREDENTIALS)
        return f->err == ERR_OVERLOADED;
    /* All clients have one address, and some of them the passwords of lives before. */
    static const char unseen[] = "was not checked";
    if (!x->is_admin && memmem(f->message.p, f->message.n, unseen, sizeof unseen - 1))
        return true;
    if (x->is_admin || may(c->sim, x, &c->sim->nodes[c->node], 0) == ALWAYS)
        sim_fail(c->sim, "client %u cannot log in as %s%u: %.*s", c->index,
                 x->is_admin ? "admin " : "r", x->number, BYTES_FMT(f->message));
    return true;
}

/* --- What clients ask ------------------------------------------------------------------------- */

/* Groups are never dropped. */
static bool has_cidr_group(const struct sim *s, const char *name)
{
    const struct sim_node *n = &s->nodes[0];
    return n->up &&
           access_cidr_group(n->machines.shards[0].host.coord.view->access, bytes_str(name));
}

static void change(struct sim *s, struct sim_op *op, struct role *r)
{
    struct model *m = model(s);
    struct state next = r->states[r->count - 1];
    const char *group = next.is_away ? "here" : "away";
    if (next.life == 0) {
        bool has_shares = r->number % 2;
        next.life = ++r->lives;
        snprintf(op->text, sizeof op->text,
                 "CREATE ROLE r%u WITH HASHED PASSWORD = '%s' AND LOGIN = true%s", r->number,
                 m->hashes[next.life], has_shares ? " AND OPTIONS = {'shares': '100'}" : "");
    } else if (r->lives < LIVES_MAX && sim_chance(&s->work, 15)) {
        next = (struct state){0};
        snprintf(op->text, sizeof op->text, "DROP ROLE r%u", r->number);
    } else if (has_cidr_group(s, group) && sim_chance(&s->work, next.is_away ? 60 : 20)) {
        next.is_away = !next.is_away;
        snprintf(op->text, sizeof op->text, "ALTER ROLE r%u WITH ACCESS FROM CIDRS {'%s'}",
                 r->number, group);
        coverage_happen(MIX(CIDRS));
    } else {
        uint32_t k = (uint32_t)prng_below(&s->work, GIFTS);
        bool has = next.gifts >> k & 1;
        next.gifts ^= 1u << k;
        snprintf(op->text, sizeof op->text, "%s %s %s r%u", has ? "REVOKE" : "GRANT", gifts[k].text,
                 has ? "FROM" : "TO", r->number);
    }
    next.after = newest(s);
    next.from = UINT64_MAX;
    r->states[r->count++] = next;
    r->busy = true;
    op->kind = CHANGE;
    op->is_change = true;
}

static bool next(struct sim *s, struct sim_op *op)
{
    struct sim_client *c = container_of(op, struct sim_client, op);
    struct model *m = model(s);
    struct seat *x = sit(c);
    op->may_be_refused = true;
    if (!access_has_client(c)) {
        op->a = (int64_t)prng_below(&s->work, ROLES);
        if (m->roles[op->a].busy)
            return false;
        x->partitions = s->partitions;
        memcpy(x->cut, s->cut, sizeof x->cut);
        change(s, op, &m->roles[op->a]);
        return true;
    }
    /* Whoever is there for another role by now. */
    op->elsewhere = x->is_admin || m->roles[x->role].number != x->number;
    if (op->elsewhere)
        return false;
    uint32_t table = (uint32_t)prng_below(&s->work, 2);
    op->kind = sim_chance(&s->work, 50) ? READ : WRITE;
    op->b = table;
    op->a = (op->kind == READ ? READ_0 : WRITE_0) << table;
    snprintf(op->text, sizeof op->text,
             op->kind == READ ? "SELECT v FROM ks.guarded%u WHERE k = ?"
                              : "INSERT INTO ks.guarded%u (k, v) VALUES (?, 1)",
             table);
    int32_t key = (int32_t)prng_below(&s->work, 10);
    sim_op_int(op, key);
    sim_op_partition(op, 2 * key + op->b);
    op->is_write = op->kind == WRITE;
    return true;
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Since the change was asked for, too few voters could both hear its node and be heard. */
static bool lacks_majority(struct sim *s, const struct seat *x, const struct sim_node *n)
{
    const struct metadata_state *m = metadata_current(control_metadata(n->machines.control));
    uint32_t heard = 0;
    if (x->partitions != s->partitions || memcmp(x->cut, s->cut, sizeof x->cut) != 0)
        return false;
    for (uint32_t i = 0; i < m->members_count; i++)
        for (uint32_t k = 0; k < m->voters_count; k++)
            for (uint32_t j = 0; j < s->options.nodes_count; j++)
                heard += m->members[i].number == m->voters[k] && !s->cut[j][n->index] &&
                         !s->cut[n->index][j] &&
                         memcmp(&m->members[i].host_id, &s->nodes[j].node.host_id,
                                sizeof(struct uuid)) == 0;
    return heard <= m->voters_count / 2;
}

static void changed(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct role *r = &model(s)->roles[op->a];
    const struct sim_client *c = container_of(op, struct sim_client, op);
    const struct seat *x = &model(s)->seats[c->index];
    const struct sim_node *n = &s->nodes[op->node];
    struct state *now = &r->states[r->count - 1];
    r->busy = false;
    if (a->code == CODE_UNAVAILABLE) { /* no majority: nothing was done, and nothing will be */
        r->lives -= now->life && r->states[r->count - 2].life == 0;
        r->count--;
        return;
    }
    /* Of several who change something at once, far apart, one may run out of time. */
    bool may_fail = !sim_is_calm(s, op) || a->code == CODE_WRITE_TIMEOUT;
    if (a->failed && (a->code >= 0x2000 || !may_fail))
        sim_fail(s, "%s: %04x %s", op->text, a->code, a->error);
    if (!sim_answer_is_ok(a) || !n->up || n->life != x->node_life) {
        new_role(model(s), (uint32_t)op->a);
        return;
    }
    if (lacks_majority(s, x, n))
        sim_fail(s, "%s was answered by node %u, which was cut off from a majority", op->text,
                 op->node);
    now->from = epoch_of(n, false);
    for (uint32_t i = 0; i < s->options.nodes_count && sim_is_calm(s, op); i++)
        if (s->nodes[i].up && control_is_ready(s->nodes[i].machines.control) &&
            !sim_is_forgotten(s, &s->nodes[i]) && epoch_of(&s->nodes[i], false) <= now->after)
            sim_fail(s, "%s was answered, and node %u does not know of it", op->text, i);
    if (now->from <= now->after)
        sim_fail(s, "%s was answered, and nothing has changed", op->text);
    if (r->count == STATES_MAX)
        new_role(model(s), (uint32_t)op->a);
}

/* Each row has the value 1, whose mask is 0. */
static void check_mask(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    const struct sim_table *t = sim_table_named(s, tables[op->b].name);
    bool is_masked = (t->has & MIX(MASKED)) != 0;
    struct bytes v;
    if (!row_next(&a->response->rows, 1, &v) || sim_table_is_in_doubt(s, t, MIX(MASKED), op))
        return;
    if (v.n != 4 || load_be32(v.p) != !is_masked)
        sim_fail(s, "%s shows %s", op->text, is_masked ? "a masked value" : "a mask that is gone");
    if (is_masked)
        coverage_reach(SITUATION_VALUE_MASKED);
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    const struct sim_client *c = container_of(op, struct sim_client, op);
    const struct seat *x = &model(s)->seats[c->index];
    if (op->kind == CHANGE) {
        changed(s, op, a);
        return false;
    }
    int may_he = may(s, x, &s->nodes[op->node], (uint32_t)op->a);
    bool refused = a->failed && a->code == CODE_UNAUTHORIZED;
    /* As in Cassandra, a write to a table with a view needs MODIFY on the view, which none has. */
    const struct sim_table *t = sim_table_named(s, tables[op->b].name);
    if (op->kind == WRITE && sim_table_is_in_doubt(s, t, MIX(VIEWED), op))
        may_he = may_he == ALWAYS ? SOMETIMES : may_he;
    else if (op->kind == WRITE && (t->has & MIX(VIEWED)))
        may_he = NEVER;
    s->counts.reads_checked++;
    if (refused && may_he == ALWAYS)
        sim_fail(s, "r%u may do that by what node %u knows, and is refused: %s: %s", x->number,
                 op->node, op->text, a->error);
    if (sim_answer_is_ok(a) && may_he == NEVER)
        sim_fail(s, "r%u, life %u, may not do that by what node %u knows, and does: %s", x->number,
                 x->life, op->node, op->text);
    if (a->code >= CODE_SYNTAX && !refused)
        sim_fail(s, "%s: %04x %s", op->text, a->code, a->error);
    if (op->kind == READ && sim_answer_is_ok(a))
        check_mask(s, op, a);
    op->elsewhere = sim_chance(&s->work, 8);
    return false;
}

/* --- The end ---------------------------------------------------------------------------------- */

static void check_role(struct sim *s, const struct access *a, const struct role *r)
{
    static const struct {
        enum permission permission;
        const char *table;
    } all[] = {{PERMISSION_SELECT, "guarded0"},
               {PERMISSION_SELECT, "guarded1"},
               {PERMISSION_MODIFY, "guarded0"},
               {PERMISSION_MODIFY, "guarded1"}};
    const struct state *last = &r->states[r->count - 1];
    struct arena arena;
    char name[16];
    snprintf(name, sizeof name, "r%u", r->number);
    const struct access_role *known = access_role_named(a, bytes_str(name));
    if ((known != NULL) != (last->life != 0))
        sim_fail(s, "at the end %s %s", name, known ? "is there" : "is missing");
    arena_init(&arena, 0);
    for (uint32_t i = 0; known && i < 4; i++) {
        bool is = false;
        for (uint32_t k = 0; k < GIFTS; k++)
            is |= (last->gifts >> k & 1) && (gifts[k].permits >> i & 1);
        struct bytes on = resource_data(&arena, bytes_str("ks"), bytes_str(all[i].table));
        if (access_permits(a, known->id, all[i].permission, on) != is)
            sim_fail(s, "at the end %s %s permission %u on %s", name, is ? "lacks" : "has", i,
                     all[i].table);
    }
    arena_free(&arena);
}

/* All nodes have the same roles, and those are what was asked for. */
static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    struct buf first = {0}, other = {0};
    (void)i;
    (void)op;
    access_encode(s->nodes[0].machines.shards[0].host.coord.view->access, &first);
    for (uint32_t k = 0; k < s->options.nodes_count; k++) {
        const struct access *a = s->nodes[k].machines.shards[0].host.coord.view->access;
        other.n = 0;
        access_encode(a, &other);
        if (!bytes_equal(buf_bytes(&first), buf_bytes(&other)))
            sim_fail(s, "nodes 0 and %u have other roles", k);
        for (uint32_t r = 0; r < ROLES; r++)
            check_role(s, a, &model(s)->roles[r]);
    }
    buf_free(&first);
    buf_free(&other);
    return false;
}

const struct sim_workload workload_access = {
    .feature = MIX(ACCESS),
    .tables = tables,
    .model = MODEL,
    .model_bytes = sizeof(struct model),
    .begin = begin,
    .setup = setup,
    .next = next,
    .done = done,
    .verify = verify,
};
