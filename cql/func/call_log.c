/* See call_log.h. */
#include "cql/func/call_log.h"

static void put_nullable(struct buf *out, struct bytes v)
{
    buf_varint(out, bytes_is_null(v) ? 0 : v.n + 1);
    buf_put_bytes(out, v);
}

static struct bytes get_nullable(struct cur *c)
{
    uint64_t length = cur_varint(c);
    return length ? cur_take(c, length - 1) : BYTES_NULL;
}

void call_log_add(struct call_log *l, const struct logged_call *call)
{
    if (!l->is_recording)
        return;
    struct buf entry = {0};
    buf_lstr(&entry, call->function);
    for (uint16_t i = 0; i < call->args_count; i++)
        put_nullable(&entry, call->args[i]);
    put_nullable(&entry, call->result);
    buf_varint(&entry, call->steps);
    l->is_recording = l->bytes.n + entry.n <= CALL_LOG_BYTES_MAX;
    if (l->is_recording)
        buf_lstr(&l->bytes, buf_bytes(&entry));
    l->at = l->bytes.n;
    buf_free(&entry);
}

bool call_log_replay(struct call_log *l, struct logged_call *call)
{
    if (l->at >= l->bytes.n)
        return false;
    struct cur rest = cur_of(bytes_skip(buf_bytes(&l->bytes), l->at));
    struct cur entry = cur_of(cur_lstr(&rest));
    l->at = l->bytes.n - (cur_ok(&rest) ? cur_left(&rest) : 0);
    if (!bytes_equal(cur_lstr(&entry), call->function))
        return false;
    for (uint16_t i = 0; i < call->args_count; i++) {
        struct bytes arg = get_nullable(&entry);
        if (bytes_is_null(arg) != bytes_is_null(call->args[i]) || !bytes_equal(arg, call->args[i]))
            return false;
    }
    call->result = get_nullable(&entry);
    call->steps = cur_varint(&entry);
    return cur_ok(&entry) && cur_at_end(&entry);
}
