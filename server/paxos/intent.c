/* See intent.h. */
#include "server/paxos/intent.h"

void intent_begin_parts(struct buf *out, uint64_t epoch, uint32_t count)
{
    buf_varint(out, epoch);
    buf_u8(out, (uint8_t)count);
}

void intent_put_part(struct buf *out, const struct intent_part *p)
{
    buf_put(out, p->rounds_id.b, sizeof p->rounds_id.b);
    buf_put(out, p->table_id.b, sizeof p->table_id.b);
    buf_lstr(out, p->key);
}

uint32_t intent_open_parts(struct cur *c, uint64_t *epoch)
{
    *epoch = cur_varint(c);
    return cur_u8(c);
}

struct intent_part intent_next_part(struct cur *c)
{
    struct intent_part p = {0};
    struct bytes ids = cur_take(c, 2 * sizeof(struct uuid));
    p.key = cur_lstr(c);
    if (!cur_ok(c))
        return p;
    memcpy(p.rounds_id.b, ids.p, sizeof p.rounds_id.b);
    memcpy(p.table_id.b, ids.p + sizeof p.rounds_id.b, sizeof p.table_id.b);
    return p;
}

err_t intent_check_parts(struct bytes parts)
{
    struct cur c = cur_of(parts);
    uint64_t epoch;
    uint32_t count = intent_open_parts(&c, &epoch);
    if (count == 0 || count > INTENT_PARTS_MAX)
        return ERR_CORRUPT;
    for (uint32_t i = 0; i < count; i++) {
        size_t bytes = intent_next_part(&c).key.n;
        if (bytes == 0 || bytes > MUTATION_PK_MAX)
            return ERR_CORRUPT;
    }
    return cur_ok(&c) && cur_at_end(&c) ? OK : ERR_CORRUPT;
}
