/* See ask.h. */
#include "server/paxos/ask.h"

#include "server/paxos/intent.h"

/* What messages have besides. */
enum { REST_BYTES = 160 };
enum { HAS_MORE = 0x08, IS_RECENT = 0x10, IS_FOR_READ = 0x20, HAS_CLAIM = 0x40, IS_JOINT = 0x80 };
enum {
    IS_REFUSED = 1,
    IS_CLAIMED = 2,
    IS_WITNESSED = 4,
    IS_PINNED = 8,
    HAS_OLDER_PINS = 16,
    HAS_RECEIPTS = 32
};

static void put_lstr_of(struct buf *out, const struct proposal *p)
{
    size_t bytes = proposal_bytes(p);
    buf_varint(out, ballot_is_none(p->ballot) ? 0 : bytes);
    if (!ballot_is_none(p->ballot))
        proposal_encode(out, p);
}

/* *out must be zeroed. */
static err_t get_lstr_of(struct cur *c, struct proposal *out)
{
    struct bytes b = cur_lstr(c);
    if (b.n)
        TRY(proposal_decode(b, out));
    return proposal_is_intent(out) ? intent_check_parts(out->parts) : OK;
}

void ask_put(struct buf *out, const struct ask *a)
{
    bool has_more = a->wants_pin || a->receipts.n;
    buf_reserve(out, REST_BYTES + a->key.n + a->command.n + proposal_bytes(&a->proposal) +
                         proposal_bytes(&a->base));
    buf_be64(out, (uint64_t)a->token.value);
    buf_u8(out, (uint8_t)(a->what | (a->is_recent ? IS_RECENT : 0) |
                          (a->is_for_read ? IS_FOR_READ : 0) | (a->claim.who ? HAS_CLAIM : 0) |
                          (a->is_joint ? IS_JOINT : 0) | (has_more ? HAS_MORE : 0)));
    buf_put(out, a->table_id.b, sizeof a->table_id.b);
    buf_varint(out, a->incarnation);
    buf_lstr(out, a->key);
    if (a->claim.who) {
        buf_be64(out, a->claim.who);
        buf_zigzag(out, a->claim.since_us);
        buf_varint(out, a->claim.holds_us);
        buf_u8(out, a->claim.finishes);
    }
    if (a->is_joint) {
        buf_put(out, a->rounds_id.b, sizeof a->rounds_id.b);
        ballot_encode(out, a->about);
        buf_varint(out, a->rows_bytes_max);
    }
    if (a->what == ROUND_PREPARE || ask_is_release(a->what) ||
        (a->what == ROUND_LOOK && (a->is_joint || a->command.n || !ballot_is_none(a->ballot)))) {
        ballot_encode(out, a->ballot);
        if (has_more) {
            buf_u8(out, a->wants_pin);
            buf_lstr(out, a->receipts);
        }
        buf_put_bytes(out, a->command);
    }
    if (a->what == ROUND_ACCEPT || a->what == ROUND_COMMIT)
        put_lstr_of(out, &a->proposal);
    if (a->what == ROUND_ACCEPT)
        put_lstr_of(out, &a->base);
}

/* A mutation that is written when this is decided. */
static err_t check_mutation(const struct ask *a, struct bytes mutation)
{
    struct mutation m;
    if (mutation.n == 0)
        return OK;
    TRY(mutation_validate(mutation));
    TRY(mutation_decode(mutation, &m));
    bool is_its =
        memcmp(m.table_id.b, a->table_id.b, sizeof m.table_id.b) == 0 && bytes_equal(m.pk, a->key);
    return is_its ? OK : ERR_CORRUPT;
}

static err_t get_joint(struct cur *c, struct ask *out)
{
    struct bytes id = cur_take(c, sizeof out->rounds_id.b);
    out->is_joint = true;
    out->about = ballot_decode(c);
    uint64_t bytes = cur_varint(c);
    if (!cur_ok(c) || out->about.us < 0 || bytes == 0 || bytes > ASK_ROWS_BYTES_MAX)
        return ERR_CORRUPT;
    memcpy(out->rounds_id.b, id.p, id.n);
    out->rows_bytes_max = bytes;
    return OK;
}

bool ask_get_head(struct cur *c, struct ask_head *out)
{
    out->token.value = (int64_t)cur_be64(c);
    out->flags = cur_u8(c);
    out->what = out->flags & (HAS_MORE - 1);
    struct bytes id = cur_take(c, sizeof out->table_id.b);
    out->incarnation = cur_varint(c);
    out->key = cur_lstr(c);
    if (cur_ok(c))
        memcpy(out->table_id.b, id.p, sizeof out->table_id.b);
    return cur_ok(c);
}

static bool is_known(const struct ask_head *h)
{
    if (h->flags & HAS_MORE)
        return h->what == ROUND_PREPARE;
    return h->what <= ROUND_COMMIT ||
           (h->flags & IS_JOINT ? h->what == ROUND_FORGET : ask_is_release(h->what));
}

err_t ask_get(struct bytes b, struct ask *out)
{
    struct cur c = cur_of(b);
    struct ask_head h;
    if (!ask_get_head(&c, &h) || !is_known(&h) || h.key.n == 0 || h.key.n > MUTATION_PK_MAX ||
        token_of_key(h.key).value != h.token.value)
        return ERR_CORRUPT;
    *out = (struct ask){.what = h.what,
                        .token = h.token,
                        .table_id = h.table_id,
                        .incarnation = h.incarnation,
                        .key = h.key,
                        .is_recent = (h.flags & IS_RECENT) != 0,
                        .is_for_read = (h.flags & IS_FOR_READ) != 0,
                        .rows_bytes_max = ASK_ROWS_BYTES_MAX};
    if (h.flags & HAS_CLAIM) {
        out->claim.who = cur_be64(&c);
        out->claim.since_us = cur_zigzag(&c);
        out->claim.holds_us = cur_varint(&c);
        out->claim.finishes = cur_u8(&c) != 0;
    }
    if (h.flags & IS_JOINT)
        TRY(get_joint(&c, out));
    if (out->what == ROUND_PREPARE || (out->what == ROUND_LOOK && !cur_at_end(&c))) {
        out->ballot = ballot_decode(&c);
        if (h.flags & HAS_MORE) {
            out->wants_pin = cur_u8(&c) != 0;
            out->receipts = cur_lstr(&c);
            c.bad |= out->receipts.n % sizeof(struct uuid) ||
                     out->receipts.n > ASK_RECEIPTS_MAX * sizeof(struct uuid);
        }
        out->command = cur_take(&c, cur_left(&c));
    }
    if (ask_is_release(out->what))
        out->ballot = ballot_decode(&c);
    if (out->what == ROUND_ACCEPT || out->what == ROUND_COMMIT) {
        TRY(get_lstr_of(&c, &out->proposal));
        TRY(check_mutation(out, out->proposal.mutation));
        if (ballot_is_none(out->proposal.ballot))
            return ERR_CORRUPT;
    }
    if (out->what == ROUND_ACCEPT) {
        TRY(get_lstr_of(&c, &out->base));
        TRY(check_mutation(out, out->base.mutation));
    }
    return cur_ok(&c) && cur_at_end(&c) && out->ballot.us >= 0 ? OK : ERR_CORRUPT;
}

void ask_put_reply(struct buf *out, const struct round_reply *r, struct bytes rows)
{
    buf_reserve(out,
                REST_BYTES + proposal_bytes(&r->accepted) + proposal_bytes(&r->committed) + rows.n);
    buf_u8(out, (uint8_t)((r->refused ? IS_REFUSED : 0) | (r->is_claimed ? IS_CLAIMED : 0) |
                          (r->is_witnessed ? IS_WITNESSED : 0) | (r->earliest_us ? IS_PINNED : 0) |
                          (r->has_older_pins ? HAS_OLDER_PINS : 0) |
                          (r->receipts.n ? HAS_RECEIPTS : 0)));
    ballot_encode(out, r->bound);
    ballot_encode(out, r->promised);
    put_lstr_of(out, &r->accepted);
    put_lstr_of(out, &r->committed);
    if (r->earliest_us)
        buf_be64(out, (uint64_t)r->earliest_us);
    if (r->receipts.n)
        buf_lstr(out, r->receipts);
    buf_put_bytes(out, rows);
}

err_t ask_get_reply(struct bytes b, struct round_reply *out, struct bytes *rows)
{
    struct cur c = cur_of(b);
    uint8_t flags = cur_u8(&c);
    *out = (struct round_reply){.refused = (flags & IS_REFUSED) != 0,
                                .is_claimed = (flags & IS_CLAIMED) != 0,
                                .is_witnessed = (flags & IS_WITNESSED) != 0,
                                .has_older_pins = (flags & HAS_OLDER_PINS) != 0};
    out->bound = ballot_decode(&c);
    out->promised = ballot_decode(&c);
    TRY(get_lstr_of(&c, &out->accepted));
    TRY(get_lstr_of(&c, &out->committed));
    if (flags & IS_PINNED)
        out->earliest_us = (int64_t)cur_be64(&c);
    if (flags & HAS_RECEIPTS)
        out->receipts = cur_lstr(&c);
    *rows = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && out->bound.us >= 0 && out->promised.us >= 0 ? OK : ERR_CORRUPT;
}
