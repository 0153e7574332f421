/* See seal.h. */
#include "server/execute/seal.h"

void seal_merge(struct seal *into, struct seal other)
{
    if (other.sealed_us < into->sealed_us)
        into->sealed_us = other.sealed_us;
    if (other.complete_us < into->complete_us)
        into->complete_us = other.complete_us;
    if (other.scattered_us > into->scattered_us)
        into->scattered_us = other.scattered_us;
}

void seal_put_request(struct buf *out, const struct seal_request *r)
{
    buf_be64(out, (uint64_t)r->first.value);
    buf_be64(out, (uint64_t)r->last.value);
    buf_put(out, r->table_id.b, sizeof r->table_id.b);
    buf_be64(out, (uint64_t)r->until_us);
}

err_t seal_get_request(struct bytes b, struct seal_request *out)
{
    struct cur c = cur_of(b);
    out->first.value = (int64_t)cur_be64(&c);
    out->last.value = (int64_t)cur_be64(&c);
    struct bytes id = cur_take(&c, sizeof out->table_id.b);
    out->until_us = (int64_t)cur_be64(&c);
    if (!cur_ok(&c) || !cur_at_end(&c) || out->until_us < 0)
        return ERR_CORRUPT;
    memcpy(out->table_id.b, id.p, id.n);
    return OK;
}

void seal_put(struct buf *out, struct seal s)
{
    buf_be64(out, (uint64_t)s.sealed_us);
    buf_be64(out, (uint64_t)s.complete_us);
    buf_be64(out, (uint64_t)s.scattered_us);
}

err_t seal_get(struct bytes b, struct seal *out)
{
    struct cur c = cur_of(b);
    out->sealed_us = (int64_t)cur_be64(&c);
    out->complete_us = (int64_t)cur_be64(&c);
    out->scattered_us = (int64_t)cur_be64(&c);
    return cur_ok(&c) && cur_at_end(&c) && out->complete_us >= 0 &&
                   out->complete_us <= out->sealed_us
               ? OK
               : ERR_CORRUPT;
}
