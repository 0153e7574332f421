/* See report.h. */
#include "server/execute/report.h"

#include "cql/data/consistency.h"
#include "cql/types/calendar.h"
#include "cql/types/value.h"

enum { PARTS_MAX = 256 };
enum gave { GAVE_ROWS, GAVE_DIGEST, GAVE_ACK, GAVE_HINT, GAVE_REPAIR, GAVE_KEEP };
static const char *const gave_names[] = {"rows", "digest", "ack", "hint", "repair", "hint"};

/* A message that went out. */
struct report_part {
    const struct message *message; /* NULL: it is back */
    member_number member;          /* 0: this node */
    struct uuid target;            /* GAVE_HINT and GAVE_KEEP: who it is for */
    uint8_t gave;                  /* enum gave */
    err_t err;
    uint64_t epoch; /* of the view under which it was sent */
    int64_t sent_us, took_us;
};

struct report {
    struct report_part *parts;
    uint32_t count;
    bool is_asked, is_sloppy;
    const struct table *table; /* of the only key; NULL: there are several, or a range */
    struct token token;
    struct coord_sources sources;
};

static void begin(struct request *r, bool is_asked)
{
    r->report = arena_new(&r->arena, struct report);
    r->report->is_asked = is_asked;
    r->report->parts = arena_array(&r->arena, struct report_part, PARTS_MAX);
    r->is_watched = true;
}

void report_begin(struct request *r)
{
    begin(r, true);
}

void report_expect_sloppy(struct request *r)
{
    const struct view *v = r->host->coord.view;
    if (r->report == NULL && (v->has_down || v->has_behind))
        begin(r, false);
}

void report_key(struct request *r, const struct table *t, struct token token)
{
    r->report->table = t;
    r->report->token = token;
}

struct coord_sources *report_sources(struct request *r)
{
    return r->report ? &r->report->sources : NULL;
}

/* --- Messages --------------------------------------------------------------------------------- */

static struct report_part *part_of(const struct report *x, const struct message *m)
{
    for (uint32_t i = 0; i < x->count; i++)
        if (x->parts[i].message == m)
            return &x->parts[i];
    return NULL;
}

/* Returns the table that w writes, and sets m to its mutation; NULL if there is no such table. */
static const struct table *table_of(const struct request *r, const struct message_write *w,
                                    struct mutation *m)
{
    if (mutation_decode(w->mutation, m) != OK)
        return NULL;
    return schema_table_by_id(r->host->schema, &m->table_id);
}

static void note(struct request *r, const struct message *m)
{
    struct report *x = r->report;
    struct report_part p = {.message = m,
                            .member = m->node,
                            .epoch = m->epoch,
                            .sent_us = execute_read_clock(r->host).mono.us};
    if (m->verb == VERB_WRITE) {
        const struct message_write *w =
            container_of((struct message *)m, struct message_write, head);
        p.gave = w->kind == WRITE_REPAIR ? GAVE_REPAIR : GAVE_ACK;
        struct mutation written;
        const struct table *t = table_of(r, w, &written);
        /* Pointers, and change log rows that are written separately, have other replicas than the
         * write itself. */
        if (w->kind != WRITE_REPAIR && t && table_traits(t)->is_derived)
            return;
        if (w->kind == WRITE_LOCAL) { /* a hint, or a write to the batchlog */
            if (!t || !bytes_equal_str(t->name, "hints") || written.pk.n != sizeof p.target.b)
                return;
            memcpy(p.target.b, written.pk.p, sizeof p.target.b);
            p.gave = GAVE_HINT;
        } else if (w->kind == WRITE_KEEP) {
            const struct member *to = view_member(r->host->coord.view, w->keeps_for);
            p.gave = GAVE_KEEP;
            p.target = to ? to->host_id : p.target;
        }
        for (uint16_t i = 0; i < w->forward_count; i++)
            note(r, &w->forward[i]->head);
    } else {
        p.gave = container_of((struct message *)m, struct message_read, head)->digest_wanted
                     ? GAVE_DIGEST
                     : GAVE_ROWS;
    }
    if (x->count < PARTS_MAX && part_of(x, m) == NULL)
        x->parts[x->count++] = p;
}

void report_sent(struct request *r)
{
    for (const struct message *m = r->host->out->head; m; m = m->next)
        if (m->sender == &r->sender && !m->is_reply && m->needs_reply &&
            (m->verb == VERB_READ || m->verb == VERB_SCAN || m->verb == VERB_WRITE))
            note(r, m);
}

void report_take(struct request *r, const struct message *m)
{
    struct report_part *p = part_of(r->report, m);
    if (p == NULL)
        return;
    p->message = NULL;
    p->err = m->err;
    p->took_us = execute_read_clock(r->host).mono.us - p->sent_us;
}

/* --- The answer ------------------------------------------------------------------------------- */

static void put_name(const struct member *m, struct buf *out)
{
    char text[ADDRESS_TEXT_MAX] = "?";
    if (m)
        address_format(m->native, text);
    char *port = strrchr(text, ':');
    buf_put(out, text, port ? (size_t)(port - text) : strlen(text));
}

static void put_address(const struct member *m, struct buf *out)
{
    buf_u8(out, '"');
    put_name(m, out);
    buf_u8(out, '"');
}

static const struct member *member_of(const struct request *r, member_number number)
{
    const struct view *v = r->host->coord.view;
    return number ? view_member(v, number) : view_self(v);
}

static bool is_answer(const struct report_part *p)
{
    return p->message == NULL && p->gave <= GAVE_ACK;
}

/* Several answers of one kind by one node are one entry, with the slowest time. */
static void put_answers(const struct request *r, struct buf *out)
{
    const struct report *x = r->report;
    const char *separator = "";
    for (uint32_t i = 0; i < x->count; i++) {
        const struct report_part *p = &x->parts[i];
        bool first = is_answer(p);
        for (uint32_t k = 0; first && k < i; k++)
            first = !(is_answer(&x->parts[k]) && x->parts[k].member == p->member &&
                      x->parts[k].gave == p->gave && x->parts[k].err == p->err);
        if (!first)
            continue;
        uint32_t count = 0;
        int64_t us = 0;
        for (uint32_t k = i; k < x->count; k++)
            if (is_answer(&x->parts[k]) && x->parts[k].member == p->member &&
                x->parts[k].gave == p->gave && x->parts[k].err == p->err) {
                count++;
                us = x->parts[k].took_us > us ? x->parts[k].took_us : us;
            }
        buf_printf(out, "%s{\"node\": ", separator);
        put_address(member_of(r, p->member), out);
        buf_printf(out, ", \"gave\": \"%s\", \"us\": %lld",
                   p->err == OK ? gave_names[p->gave] : err_text(p->err), (long long)us);
        if (count > 1)
            buf_printf(out, ", \"count\": %u", count);
        buf_u8(out, '}');
        separator = ", ";
    }
}

static bool is_pending(const struct report_part *p)
{
    return p->message && p->gave <= GAVE_ACK;
}

static bool is_kept(const struct report_part *p)
{
    return (p->gave == GAVE_HINT || p->gave == GAVE_KEEP) && p->err == OK;
}

/* Stand-ins are chosen again under each view, and only the last ones count for the level. An
 * earlier one may now stand in for another replica, or be a replica itself. */
static bool is_stand_in(const struct request *r, const struct report_part *p)
{
    return p->gave == GAVE_KEEP && p->message == NULL && p->err == OK &&
           p->epoch == coord_write_epoch(&r->write);
}

/* True if p is the first answer of its stand-in for its replica. A batch may have several. */
static bool names_stand_in(const struct request *r, const struct report_part *p)
{
    bool first = is_stand_in(r, p);
    for (const struct report_part *q = r->report->parts; first && q < p; q++)
        first =
            !(is_stand_in(r, q) && q->member == p->member && uuid_equal(&q->target, &p->target));
    return first;
}

static void put_pending(const struct request *r, struct buf *out)
{
    const char *separator = "";
    for (uint32_t i = 0; i < r->report->count; i++) {
        const struct report_part *p = &r->report->parts[i];
        bool first = is_pending(p);
        for (const struct report_part *q = r->report->parts; first && q < p; q++)
            first = !(is_pending(q) && q->member == p->member);
        if (!first)
            continue;
        buf_put_str(out, separator);
        put_address(member_of(r, p->member), out);
        separator = ", ";
    }
}

static void put_kept(const struct request *r, struct buf *out)
{
    const char *separator = "";
    for (uint32_t i = 0; i < r->report->count; i++) {
        const struct report_part *p = &r->report->parts[i];
        bool first = is_kept(p);
        for (const struct report_part *q = r->report->parts; first && q < p; q++)
            first = !(is_kept(q) && uuid_equal(&q->target, &p->target));
        if (!first)
            continue;
        buf_put_str(out, separator);
        put_address(view_member_by_id(r->host->coord.view, &p->target), out);
        separator = ", ";
    }
}

static void put_stand_ins(const struct request *r, struct buf *out)
{
    const char *separator = "";
    buf_put_str(out, "], \"stand_ins\": [");
    for (uint32_t i = 0; i < r->report->count; i++) {
        const struct report_part *p = &r->report->parts[i];
        if (!names_stand_in(r, p))
            continue;
        buf_printf(out, "%s{\"node\": ", separator);
        put_address(member_of(r, p->member), out);
        buf_put_str(out, ", \"for\": ");
        put_address(view_member_by_id(r->host->coord.view, &p->target), out);
        buf_u8(out, '}');
        separator = ", ";
    }
}

/* The replicas of the key whose data the answer to a read is made of. A node that is alone has no
 * sources: there they are all that answered. */
static uint32_t used_of(const struct request *r, const struct replicas *all)
{
    const struct coord_sources *s = &r->report->sources;
    uint32_t used = 0;
    for (uint16_t i = 0; i < s->count; i++)
        for (uint16_t k = 0; k < all->count; k++)
            used |= (uint32_t)(all->view->members[all->nodes[k]].number == s->members[i]) << k;
    if (s->any)
        return used;
    for (uint32_t i = 0; i < r->report->count; i++) {
        const struct report_part *p = &r->report->parts[i];
        const struct member *m = member_of(r, p->member);
        for (uint16_t k = 0; is_answer(p) && p->err == OK && m && k < all->count; k++)
            used |= (uint32_t)(all->view->members[all->nodes[k]].number == m->number) << k;
    }
    return used;
}

static void put_down(const struct replicas *all, struct buf *out)
{
    const char *separator = "";
    for (uint16_t i = 0; i < all->count; i++) {
        const struct member *m = &all->view->members[all->nodes[i]];
        if (m->up)
            continue;
        buf_put_str(out, separator);
        put_address(m, out);
        separator = ", ";
    }
}

static void put_time(const char *name, int64_t us, struct buf *out)
{
    buf_printf(out, ", \"%s\": ", name);
    if (us == INT64_MIN) {
        buf_put_str(out, "null");
        return;
    }
    buf_u8(out, '"');
    timestamp_print(us / 1000, out);
    buf_u8(out, '"');
}

/* When the last repair of the key with all replicas froze. */
static int64_t levelled_us(const struct request *r, const struct replicas *all)
{
    const struct coord_env *e = &r->host->coord;
    if (all->count < 2 || e->repaired_at == NULL)
        return INT64_MIN;
    int64_t frozen_s = e->repaired_at(e->horizon_ctx, r->report->table, r->report->token);
    return frozen_s == INT64_MIN ? INT64_MIN : frozen_s * 1000000;
}

static bool any_is_behind(const struct replicas *all, uint32_t used, struct mono_us now)
{
    for (uint16_t i = 0; i < all->count; i++)
        if ((used >> i & 1) && member_is_behind(&all->view->members[all->nodes[i]], now))
            return true;
    return false;
}

static void put_freshness(const struct request *r, const struct replicas *all, struct buf *out)
{
    uint32_t used = used_of(r, all);
    uint16_t contained = r->report->is_sloppy ? CL_ANY : level_contained(all, used);
    const char *level = contained == CL_ANY ? NULL : consistency_name(contained);
    int64_t timeout_us = r->host->limits->write_timeout_us;
    buf_printf(out, level ? ", \"contains\": \"%s\"" : ", \"contains\": null", level);
    put_time("levelled_to", levelled_us(r, all), out);
    put_time("likely_to",
             used && !r->report->is_sloppy && !any_is_behind(all, used, r->host->now.mono)
                 ? r->host->now.wall.us - timeout_us
                 : INT64_MIN,
             out);
}

void report_answer(struct request *r)
{
    struct report *x = r->report;
    struct replicas all = {0};
    uint32_t repaired = 0;
    struct buf out = buf_in(&r->arena);
    /* Neither read nor write, or nobody wants to know. */
    if (r->measured == COORDINATED || r->consistency >= CL_COUNT ||
        (!x->is_asked && !x->is_sloppy)) {
        r->report = NULL;
        return;
    }
    if (x->table)
        replicas_of(&r->host->coord, x->table->ks, x->token, &all);
    for (uint32_t i = 0; i < x->count; i++)
        repaired +=
            x->parts[i].gave == GAVE_REPAIR && x->parts[i].message == NULL && x->parts[i].err == OK;
    buf_printf(&out, "{\"asked\": \"%s\", \"rule\": \"%s\", \"answers\": [",
               consistency_name((enum consistency)r->consistency),
               x->is_sloppy ? "sloppy" : "strict");
    put_answers(r, &out);
    buf_put_str(&out, "], \"pending\": [");
    put_pending(r, &out);
    buf_put_str(&out, "], \"down\": [");
    put_down(&all, &out);
    buf_put_str(&out, "], \"kept\": [");
    put_kept(r, &out);
    if (x->is_sloppy && r->kind == REQUEST_WRITE)
        put_stand_ins(r, &out);
    buf_printf(&out, "], \"repaired\": %u, \"lost\": %s", repaired, r->has_lost ? "true" : "false");
    if (r->kind <= REQUEST_VIEW && x->table)
        put_freshness(r, &all, &out);
    buf_u8(&out, '}');
    r->told_report = buf_bytes(&out);
    r->report = NULL;
}

/* --- Sloppy answers --------------------------------------------------------------------------- */

static void warn_of_kept(struct request *r)
{
    for (uint32_t i = 0; i < r->report->count; i++) {
        const struct report_part *p = &r->report->parts[i];
        struct buf text = buf_in(&r->arena);
        if (!names_stand_in(r, p))
            continue;
        put_name(member_of(r, p->member), &text);
        buf_put_str(&text, " keeps this write for ");
        put_name(view_member_by_id(r->host->coord.view, &p->target), &text);
        buf_put_str(&text, ", which is down");
        value_put(&r->warnings, buf_bytes(&text));
    }
}

/* All that are down, where the read is of several keys. */
static void warn_of_absent(struct request *r)
{
    const struct view *v = r->host->coord.view;
    struct replicas all = {0};
    struct buf text = buf_in(&r->arena);
    uint32_t count = 0;
    if (r->report->table)
        replicas_of(&r->host->coord, r->report->table->ks, r->report->token, &all);
    for (uint32_t i = 0; i < (all.count ? all.count : v->members_count); i++) {
        const struct member *m = &v->members[all.count ? all.nodes[i] : i];
        if (m->up)
            continue;
        buf_put_str(&text, count++ ? ", " : "");
        put_name(m, &text);
    }
    if (count == 0)
        return;
    buf_printf(&text, " %s down: this answer may lack writes that only %s has",
               count > 1 ? "are" : "is", count > 1 ? "one of them" : "it");
    value_put(&r->warnings, buf_bytes(&text));
}

void report_sloppy(struct request *r)
{
    r->host->coord.metrics.sloppy++;
    if (r->report == NULL)
        return;
    r->report->is_sloppy = true;
    if (r->kind == REQUEST_SELECT)
        warn_of_absent(r);
    else
        warn_of_kept(r);
}
