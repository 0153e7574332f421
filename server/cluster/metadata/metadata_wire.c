/* Requests and answers of the metadata log as bytes.
 *
 *     request = version(1) kind cluster_id(16) from(be16) body          from: of JOIN the number of
 *                                                                       features that the new node
 *                                                                       knows
 *       PREPARE = epoch ballot               ACCEPT = epoch ballot value           LEARN = news          FETCH, SURVEY, MARK = epoch
 *       LEND    = epoch value
 *       JOIN    = cluster_name host_id(16) address dc rack local_factor num_tokens has_initial(u8)
 *               { token(be64) }              has_initial 2: address of whom it replaces instead
 *     answer  = version(1) status body
 *       PROMISED = has_value(u8) [ ballot value ]   REJECTED = ballot   BEHIND, AT, KNOWS = epoch   NEWS = news   REFUSED, LATER = text
 *       STANDS   = epoch has_value(u8) [ ballot value ]
 *     news    = 1 first count { entry }  |  2 state
 *     ballot  = round member               address = port(be16) length(u8) ip
 *
 * Numbers are varints and strings have their lengths in front where nothing else is said. */
#include "server/cluster/metadata/metadata_priv.h"

#include <stdlib.h>

#define FORMAT_VERSION 1

enum { NEWS_ENTRIES = 1, NEWS_STATE = 2 };
enum { REPLACES = 2, REPLACES_HOST = 3 };

void ballot_put(struct buf *b, struct ballot v)
{
    buf_varint(b, v.round);
    buf_varint(b, v.member);
}

struct ballot ballot_read(struct cur *c)
{
    uint64_t round = cur_varint(c), member = cur_varint(c);
    if (round > ROUND_MAX || member > UINT16_MAX)
        c->bad = true;
    return (struct ballot){round, (member_number)member};
}

static void put_address(struct buf *b, struct address a)
{
    buf_be16(b, a.port);
    buf_lstr(b, bytes_of(a.ip, a.ip_bytes));
}

static struct address read_address(struct cur *c)
{
    struct address a = {.port = cur_be16(c)};
    struct bytes ip = cur_lstr(c);
    if (ip.n != 0 && ip.n != 4 && ip.n != 16) {
        c->bad = true;
        return a;
    }
    a.ip_bytes = (uint8_t)ip.n;
    if (ip.n)
        memcpy(a.ip, ip.p, ip.n);
    return a;
}

static void put_news(struct buf *b, const struct news *n)
{
    buf_u8(b, n->is_snapshot ? NEWS_STATE : NEWS_ENTRIES);
    if (!n->is_snapshot) {
        buf_varint(b, n->first);
        buf_varint(b, n->count);
    }
    buf_put_bytes(b, n->body);
}

static struct news read_news(struct cur *c)
{
    struct news n = {0};
    uint8_t form = cur_u8(c);
    if (form != NEWS_STATE && form != NEWS_ENTRIES)
        c->bad = true;
    n.is_snapshot = form == NEWS_STATE;
    if (!n.is_snapshot) {
        n.first = cur_varint(c);
        n.count = cur_varint(c);
        if (n.first == 0 || n.first > UINT64_MAX / 2 || n.count > cur_left(c))
            c->bad = true;
    }
    n.body = cur_take(c, cur_left(c));
    struct cur entries = cur_of(n.body);
    for (uint64_t i = 0; !c->bad && !n.is_snapshot && i < n.count; i++)
        cur_lstr(&entries);
    if (!cur_ok(&entries) || (!n.is_snapshot && !cur_at_end(&entries)))
        c->bad = true;
    return n;
}

static void put_join(struct buf *b, const struct metadata_request *r)
{
    buf_lstr(b, r->cluster_name);
    buf_put(b, r->host_id.b, sizeof r->host_id.b);
    put_address(b, r->address);
    buf_lstr(b, r->dc);
    buf_lstr(b, r->rack);
    buf_varint(b, r->local_factor);
    buf_varint(b, r->num_tokens);
    if (!address_is_none(r->replaces.address)) {
        buf_u8(b, REPLACES);
        put_address(b, r->replaces.address);
        return;
    }
    if (replaced_is_any(&r->replaces)) {
        buf_u8(b, REPLACES_HOST);
        buf_put(b, r->replaces.host_id.b, sizeof r->replaces.host_id.b);
        return;
    }
    buf_u8(b, r->has_initial);
    for (uint32_t i = 0; r->has_initial && i < r->num_tokens; i++)
        buf_be64(b, (uint64_t)r->initial[i].value);
}

static void read_join(struct cur *c, struct arena *a, struct metadata_request *r)
{
    r->features = r->from;
    r->from = MEMBER_NONE;
    r->cluster_name = cur_lstr(c);
    struct bytes id = cur_take(c, sizeof r->host_id.b);
    r->address = read_address(c);
    r->dc = cur_lstr(c);
    r->rack = cur_lstr(c);
    uint64_t factor = cur_varint(c), count = cur_varint(c);
    uint8_t has_initial = cur_u8(c);
    if (has_initial == REPLACES)
        r->replaces.address = read_address(c);
    if (has_initial == REPLACES_HOST && cur_left(c) >= sizeof r->replaces.host_id.b)
        memcpy(r->replaces.host_id.b, cur_take(c, sizeof r->replaces.host_id.b).p,
               sizeof r->replaces.host_id.b);
    if (replaced_is_any(&r->replaces))
        has_initial = 0;
    if (!cur_ok(c) || has_initial > 1 || factor > MEMBERS_MAX || count == 0 ||
        count > METADATA_TOKENS_MAX || (has_initial && cur_left(c) / 8 < count)) {
        c->bad = true;
        return;
    }
    memcpy(r->host_id.b, id.p, id.n);
    r->local_factor = (uint32_t)factor;
    r->num_tokens = (uint32_t)count;
    r->has_initial = has_initial;
    if (!has_initial)
        return;
    struct token *tokens = arena_array(a, struct token, (size_t)count);
    for (size_t i = 0; i < count; i++)
        tokens[i].value = (int64_t)cur_be64(c);
    r->initial = tokens;
}

void metadata_wire_put_request(const struct metadata_request *r, struct buf *out)
{
    buf_u8(out, FORMAT_VERSION);
    buf_u8(out, (uint8_t)r->kind);
    buf_put(out, r->cluster_id.b, sizeof r->cluster_id.b);
    buf_be16(out, r->kind == REQ_JOIN ? r->features : r->from);
    switch (r->kind) {
    case REQ_PREPARE:
    case REQ_ACCEPT:
        buf_varint(out, r->epoch);
        ballot_put(out, r->ballot);
        if (r->kind == REQ_ACCEPT)
            buf_lstr(out, r->value);
        break;
    case REQ_LEND:
        buf_varint(out, r->epoch);
        buf_lstr(out, r->value);
        break;
    case REQ_LEARN: put_news(out, &r->news); break;
    case REQ_FETCH:
    case REQ_SURVEY:
    case REQ_MARK: buf_varint(out, r->epoch); break;
    case REQ_JOIN: put_join(out, r); break;
    }
}

err_t metadata_wire_read_request(struct bytes b, struct arena *a, struct metadata_request *out)
{
    struct cur c = cur_of(b);
    uint8_t version = cur_u8(&c), kind = cur_u8(&c);
    struct bytes id = cur_take(&c, sizeof out->cluster_id.b);
    *out = (struct metadata_request){.kind = (enum request_kind)kind, .from = cur_be16(&c)};
    if (!cur_ok(&c) || version != FORMAT_VERSION)
        return ERR_CORRUPT;
    memcpy(out->cluster_id.b, id.p, id.n);
    switch (kind) {
    case REQ_PREPARE:
    case REQ_ACCEPT:
        out->epoch = cur_varint(&c);
        out->ballot = ballot_read(&c);
        if (kind == REQ_ACCEPT)
            out->value = cur_lstr(&c);
        if (out->epoch == 0 || out->epoch > UINT64_MAX / 2 || out->ballot.round == 0)
            return ERR_CORRUPT;
        break;
    case REQ_LEND:
        out->epoch = cur_varint(&c);
        out->value = cur_lstr(&c);
        if (out->epoch == 0 || out->epoch > UINT64_MAX / 2)
            return ERR_CORRUPT;
        break;
    case REQ_LEARN: out->news = read_news(&c); break;
    case REQ_FETCH:
    case REQ_SURVEY:
    case REQ_MARK: out->epoch = cur_varint(&c); break;
    case REQ_JOIN: read_join(&c, a, out); break;
    default: return ERR_CORRUPT;
    }
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}

void metadata_wire_put_answer(const struct metadata_answer *w, struct buf *out)
{
    buf_u8(out, FORMAT_VERSION);
    buf_u8(out, (uint8_t)w->status);
    switch (w->status) {
    case ANS_STANDS: buf_varint(out, w->epoch); __attribute__((fallthrough));
    case ANS_PROMISED:
        buf_u8(out, w->has_value);
        if (w->has_value) {
            ballot_put(out, w->ballot);
            buf_lstr(out, w->value);
        }
        break;
    case ANS_ACCEPTED: break;
    case ANS_REJECTED: ballot_put(out, w->ballot); break;
    case ANS_BEHIND:
    case ANS_AT:
    case ANS_KNOWS: buf_varint(out, w->epoch); break;
    case ANS_NEWS: put_news(out, &w->news); break;
    case ANS_REFUSED:
    case ANS_LATER: buf_lstr(out, w->text); break;
    }
}

err_t metadata_wire_read_answer(struct bytes b, struct metadata_answer *out)
{
    struct cur c = cur_of(b);
    uint8_t version = cur_u8(&c), status = cur_u8(&c);
    *out = (struct metadata_answer){.status = (enum reply_status)status};
    if (!cur_ok(&c) || version != FORMAT_VERSION)
        return ERR_CORRUPT;
    switch (status) {
    case ANS_STANDS: out->epoch = cur_varint(&c); __attribute__((fallthrough));
    case ANS_PROMISED: {
        uint8_t has = cur_u8(&c);
        if (has > 1)
            return ERR_CORRUPT;
        out->has_value = has;
        if (has) {
            out->ballot = ballot_read(&c);
            out->value = cur_lstr(&c);
            if (out->ballot.round == 0)
                return ERR_CORRUPT;
        }
        break;
    }
    case ANS_ACCEPTED: break;
    case ANS_REJECTED: out->ballot = ballot_read(&c); break;
    case ANS_BEHIND:
    case ANS_AT:
    case ANS_KNOWS: out->epoch = cur_varint(&c); break;
    case ANS_NEWS: out->news = read_news(&c); break;
    case ANS_REFUSED:
    case ANS_LATER: out->text = cur_lstr(&c); break;
    default: return ERR_CORRUPT;
    }
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}
