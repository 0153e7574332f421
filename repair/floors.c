/* See floors.h. */
#include "repair/floors.h"

/* As microseconds, this is still far from an overflow. */
#define FENCE_S_MAX (UINT64_C(1) << 40)

void floors_put(struct buf *out, const struct floors *f)
{
    buf_varint(out, (uint64_t)f->fence_s);
    for (size_t i = 0; i < f->times.count; i++) {
        buf_be64(out, (uint64_t)f->times.items[i].after.value);
        buf_be64(out, (uint64_t)f->times.items[i].to.value);
        buf_varint(out, (uint64_t)f->times.items[i].time_s);
    }
}

static err_t decode(struct bytes b, struct floors *out)
{
    struct cur c = cur_of(b);
    uint64_t fence_s = b.n ? cur_varint(&c) : 0;
    struct token_time x = {.to = TOKEN_MIN};
    out->fence_s = (int64_t)fence_s;
    while (cur_ok(&c) && !cur_at_end(&c)) {
        struct token end = x.to;
        x.after.value = (int64_t)cur_be64(&c);
        x.to.value = (int64_t)cur_be64(&c);
        x.time_s = (int64_t)cur_varint(&c);
        if (x.after.value < end.value || x.to.value <= x.after.value || x.time_s <= 0 ||
            x.time_s > out->fence_s || out->times.count == FLOORS_MAX)
            return ERR_CORRUPT;
        token_times_append(&out->times, x);
    }
    return cur_ok(&c) && fence_s <= FENCE_S_MAX ? OK : ERR_CORRUPT;
}

err_t floors_merge(struct floors *f, struct bytes b, bool *has_changed)
{
    struct floors other = {0};
    err_t err = decode(b, &other);
    if (err == OK) {
        bool rises = token_times_raise(&f->times, other.times.items, other.times.count);
        if (has_changed)
            *has_changed |= rises || other.fence_s > f->fence_s;
        f->fence_s = other.fence_s > f->fence_s ? other.fence_s : f->fence_s;
    }
    token_times_free(&other.times);
    return err == OK && f->times.count > FLOORS_MAX ? ERR_FULL : err;
}
