/* What is decided, on disk and for those who are behind. An entry is durable before it is applied,
 * and applied in order only. After so many entries the whole state is written, and the places of
 * the entries are used again: a place that holds an entry of another epoch than its turn is an old
 * one. */
#include "server/cluster/metadata/metadata_priv.h"

#include "cql/base/sha256.h"

#include <stdio.h>
#include <stdlib.h>

enum { KEY_MAX = 32, ENTRIES_FEW = 4 };

static struct bytes slot_key(uint64_t slot, char *out)
{
    int n = snprintf(out, KEY_MAX, "metadata/entry/%02d", (int)slot);
    return bytes_of(out, (size_t)n);
}

/* --- Kept entries ---------------------------------------------------------------------------- */

static void forget_kept(struct metadata *m)
{
    for (; m->kept_count; m->kept_count--) {
        buf_free(&m->kept[m->kept_first].value);
        m->kept[m->kept_first] = (struct kept_entry){0};
        m->kept_first = (m->kept_first + 1) % KEPT_MAX;
    }
    m->kept_bytes = 0;
}

static void keep(struct metadata *m, uint64_t epoch, struct bytes value)
{
    while (m->kept_count &&
           (m->kept_count == KEPT_MAX || m->kept_bytes + value.n > KEPT_BYTES_MAX)) {
        struct kept_entry *oldest = &m->kept[m->kept_first];
        m->kept_bytes -= oldest->value.n;
        buf_free(&oldest->value);
        *oldest = (struct kept_entry){0};
        m->kept_first = (m->kept_first + 1) % KEPT_MAX;
        m->kept_count--;
    }
    struct kept_entry *k = &m->kept[(m->kept_first + m->kept_count) % KEPT_MAX];
    *k = (struct kept_entry){.epoch = epoch};
    buf_put_bytes(&k->value, value);
    m->kept_count++;
    m->kept_bytes += value.n;
}

/* While a large cluster is being made its state is small, and one write for who takes it. */
static bool is_state_cheaper(const struct metadata *m, uint64_t epoch)
{
    return m->state->members_count > MEMBERS_FEW && epoch + ENTRIES_FEW < m->state->epoch &&
           !metadata_state_holds_data(m->state);
}

struct news metadata_log_news(struct metadata *m, uint64_t epoch, struct buf *scratch)
{
    uint64_t newest = m->state->epoch, oldest = newest - m->kept_count + 1;
    scratch->n = 0;
    if (epoch == 0 || epoch + 1 < oldest || is_state_cheaper(m, epoch)) {
        metadata_state_encode(m->state, scratch);
        return (struct news){.is_snapshot = true, .body = buf_bytes(scratch)};
    }
    struct news n = {.first = epoch + 1, .count = epoch < newest ? newest - epoch : 0};
    for (uint64_t e = n.first; e <= newest; e++) {
        uint64_t at = (m->kept_first + (e - oldest)) % KEPT_MAX;
        buf_lstr(scratch, buf_bytes(&m->kept[at].value));
    }
    n.body = buf_bytes(scratch);
    return n;
}

/* --- Disk ------------------------------------------------------------------------------------ */

static err_t write_snapshot(struct metadata *m, const struct metadata_state *s)
{
    struct buf b = {0};
    metadata_state_encode(s, &b);
    err_t err = metadata_persist(m, "metadata/state", buf_bytes(&b));
    buf_free(&b);
    if (err == OK) {
        m->snapshot_epoch = s->epoch;
        m->slots_bytes = 0;
    }
    return err;
}

static err_t write_entry(struct metadata *m, uint64_t epoch, struct bytes value)
{
    char key[KEY_MAX];
    if (epoch - m->snapshot_epoch > SLOTS || m->slots_bytes > SLOTS_BYTES_MAX)
        TRY(write_snapshot(m, m->state));
    slot_key(epoch - m->snapshot_epoch - 1, key);
    struct buf b = {0};
    buf_be64(&b, epoch);
    buf_put_bytes(&b, value);
    err_t err = metadata_persist(m, key, buf_bytes(&b));
    if (err == OK)
        m->slots_bytes += b.n;
    buf_free(&b);
    return err;
}

/* --- Applying -------------------------------------------------------------------------------- */

/* A state without this node: it has left, was removed, or its joining was given up. It stays at the
 * one before, so that another start finds the same. */
static err_t check_self(struct metadata *m, const struct metadata_state *next, struct fail *fail)
{
    static const char given_up[] =
        "the cluster has cancelled this node's bootstrap, because the node was down for too long "
        "or an operator aborted it: start the node with an empty directory to join again",
                      removed[] = "this node was removed from the cluster: start it with an empty "
                                  "directory to join again";
    if (metadata_state_member_by_id(next, &m->o.host_id))
        return OK;
    const struct change *c =
        m->state ? change_of_member(&m->state->changes, metadata_self(m)) : NULL;
    bool was_new = c && change_has_new(c) && c->member == metadata_self(m);
    const char *text = was_new ? given_up : removed;
    if (m->state && !m->told_out) {
        m->told_out = true;
        bool has_left = c && c->kind == CHANGE_LEAVE;
        struct event *e = metadata_event_add(m, has_left ? METADATA_LEFT : METADATA_FAILED);
        e->e.err = ERR_INVALID;
        metadata_event_text(e, "%s", text);
    }
    return fail_set(fail, ERR_INVALID, "%s", text);
}

static void become(struct metadata *m, struct metadata_state *next)
{
    bool was_member = m->state != NULL;
    bool has_grown = !was_member || next->members_count > m->state->members_count;
    metadata_state_unref(m->state);
    m->state = next;
    if (has_grown)
        metadata_marks_join(m);
    if (m->acceptor.epoch <= next->epoch)
        metadata_acceptor_forget(m);
    metadata_event_add(m, METADATA_APPLIED);
    if (!was_member) {
        m->joining.is_active = false;
        metadata_event_add(m, METADATA_JOINED);
    }
}

err_t metadata_log_commit(struct metadata *m, struct bytes value, struct metadata_state *outcome,
                          struct fail *fail)
{
    struct metadata_state *next;
    if (outcome)
        next = metadata_state_ref(outcome);
    else
        TRY(metadata_state_apply(m->state, value, &next, fail));
    err_t err = metadata_features_fit(m, next, fail);
    if (err == OK)
        err = check_self(m, next, fail);
    if (err != OK) {
        metadata_state_unref(next);
        return err;
    }
    err = metadata_losses_note(m, next);
    if (err == OK)
        err = metadata_features_keep(m, next);
    /* The founder's disk holds the first state whole. */
    if (err == OK)
        err = m->state ? write_entry(m, next->epoch, value) : write_snapshot(m, next);
    if (err != OK) {
        metadata_state_unref(next);
        return fail_set(fail, ERR_SERVER, "the change cannot be made durable (%s)",
                        err == ERR_DISK_FULL ? "no space left on the disk" : err_name(err));
    }
    /* value may live in what becoming frees */
    keep(m, next->epoch, value);
    if (m->state)
        metadata_turn_served(m, next->epoch, value);
    become(m, next);
    const struct kept_entry *k = &m->kept[(m->kept_first + m->kept_count - 1) % KEPT_MAX];
    metadata_proposals_applied(m, next->epoch, buf_bytes(&k->value));
    return OK;
}

err_t metadata_log_install(struct metadata *m, struct metadata_state *s)
{
    bool is_ours = bytes_equal(s->cluster_name, m->o.cluster_name) &&
                   (m->state == NULL || uuid_equal(&s->cluster_id, &m->state->cluster_id));
    bool is_member = metadata_state_member_by_id(s, &m->o.host_id);
    bool is_newer = m->state == NULL || s->epoch > m->state->epoch;
    err_t err = is_ours && is_member ? OK : ERR_INVALID;
    if (is_ours && is_newer && m->state)
        metadata_recover_note(m, s);
    if (is_ours && is_newer && m->state && m->state->epoch >> 32 == s->epoch >> 32)
        err = check_self(m, s, NULL);
    if (err == OK)
        err = metadata_features_fit(m, s, NULL);
    if (err == OK && is_newer)
        err = metadata_losses_note(m, s);
    if (err == OK && is_newer)
        err = metadata_features_keep(m, s);
    if (err == OK && is_newer)
        err = write_snapshot(m, s);
    if (err != OK || !is_newer) {
        metadata_state_unref(s);
        return err;
    }
    forget_kept(m);
    become(m, s);
    metadata_proposals_overtaken(m);
    return OK;
}

static err_t learn(struct metadata *m, const struct news *n)
{
    if (n->is_snapshot) {
        struct metadata_state *s;
        TRY(metadata_state_decode(n->body, &s, NULL));
        return metadata_log_install(m, s);
    }
    /* Earlier ones are missing: nothing to be done with it */
    if (m->state == NULL || n->first > m->state->epoch + 1)
        return OK;
    struct cur c = cur_of(n->body);
    for (uint64_t e = n->first; e < n->first + n->count; e++) {
        struct bytes value = cur_lstr(&c);
        if (!cur_ok(&c))
            return ERR_CORRUPT;
        if (e != m->state->epoch + 1)
            continue;
        /* What this node accepted itself it has applied to the state once already. */
        bool known = m->acceptor.epoch == e && m->acceptor.outcome &&
                     bytes_equal(buf_bytes(&m->acceptor.value), value);
        TRY(metadata_log_commit(m, value, known ? m->acceptor.outcome : NULL, NULL));
    }
    return OK;
}

err_t metadata_log_learn(struct metadata *m, const struct news *n)
{
    err_t err = learn(m, n);
    if (err == ERR_CONFIG)
        metadata_features_tell(m);
    return err;
}

/* --- Start ----------------------------------------------------------------------------------- */

static err_t corrupt(struct fail *fail, const char *what)
{
    return fail_set(fail, ERR_CORRUPT, "The metadata log on disk is damaged: %s", what);
}

static err_t load_entries(struct metadata *m, metadata_load_fn *load, void *ctx, struct arena *a,
                          struct fail *fail)
{
    for (uint64_t i = 0; i < SLOTS; i++) {
        char key[KEY_MAX];
        struct bytes value;
        TRY(load(ctx, slot_key(i, key), a, &value));
        if (value.p == NULL)
            return OK;
        if (value.n < 8)
            return corrupt(fail, "an entry is truncated");
        if (load_be64(value.p) != m->snapshot_epoch + 1 + i)
            return OK;
        struct metadata_state *next;
        struct bytes entry = bytes_skip(value, 8);
        TRY(metadata_state_apply(m->state, entry, &next, fail));
        err_t err = metadata_features_fit(m, next, fail);
        if (err != OK) {
            metadata_state_unref(next);
            return err;
        }
        metadata_state_unref(m->state);
        m->state = next;
        m->slots_bytes += value.n;
        keep(m, next->epoch, entry);
    }
    return OK;
}

static err_t load_state(struct metadata *m, metadata_load_fn *load, void *ctx, struct arena *a,
                        struct fail *fail)
{
    struct bytes value;
    TRY(load(ctx, bytes_str("metadata/state"), a, &value));
    if (value.p == NULL)
        return OK;
    TRY(metadata_state_decode(value, &m->state, fail));
    TRY(metadata_features_fit(m, m->state, fail));
    if (metadata_self(m) == MEMBER_NONE)
        return corrupt(fail, "it belongs to a node with a different host id");
    if (!m->o.may_rename && !bytes_equal(m->state->cluster_name, m->o.cluster_name))
        return fail_set(fail, ERR_CONFIG,
                        "The cluster is named \"%.*s\" on disk and \"%.*s\" in the configuration. "
                        "To start a new cluster from copied directories, set clone_as",
                        BYTES_FMT(m->state->cluster_name), BYTES_FMT(m->o.cluster_name));
    m->snapshot_epoch = m->state->epoch;
    return load_entries(m, load, ctx, a, fail);
}

static err_t load_all(struct metadata *m, metadata_load_fn *load, void *ctx, struct arena *a,
                      struct fail *fail)
{
    TRY(load_state(m, load, ctx, a, fail));
    TRY(metadata_losses_load(m, load, ctx, a, fail));
    struct bytes value;
    TRY(load(ctx, bytes_str("metadata/round"), a, &value));
    if (value.p && (value.n != 8 || load_be64(value.p) > ROUND_MAX))
        return corrupt(fail, "bad round");
    m->round = m->round_reserved = value.p ? load_be64(value.p) : 0;
    struct bytes others;
    TRY(load(ctx, bytes_str("metadata/mark"), a, &value));
    TRY(load(ctx, bytes_str("metadata/marks"), a, &others));
    TRY(metadata_marks_load(m, value, others, fail));
    TRY(load(ctx, bytes_str("metadata/paxos"), a, &value));
    return value.p ? metadata_acceptor_load(m, value, fail) : OK;
}

err_t metadata_log_load(struct metadata *m, metadata_load_fn *load, void *ctx, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 0);
    err_t err = load_all(m, load, ctx, &a, fail);
    arena_free(&a);
    return err;
}

/* Nothing else has a reference to the state yet, so it is changed in place. */
err_t metadata_rename(struct metadata *m)
{
    struct metadata_state *s = m->state;
    uint8_t digest[SHA256_BYTES];
    TRY(metadata_marks_erase(m));
    TRY(metadata_losses_prepare_view(m, UINT64_MAX)); /* 0.2.4 must not get the other cluster */
    hmac_sha256(bytes_of(s->cluster_id.b, sizeof s->cluster_id.b), m->o.cluster_name, digest);
    s->cluster_id = metadata_uuid_of(load_be64(digest), load_be64(digest + 8));
    s->cluster_name = arena_dup(&s->arena, m->o.cluster_name);
    return write_snapshot(m, s);
}

void metadata_log_free(struct metadata *m)
{
    forget_kept(m);
    metadata_state_unref(m->state);
    metadata_losses_free(m);
    m->state = NULL;
}
