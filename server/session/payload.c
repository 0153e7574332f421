/* Custom payloads: what requests bring and answers repeat beside their bodies. The keys of ours are
 * `request-id` (cql/plan/write/request_id.h) and `report` (report.h); others are read over, as
 * Cassandra does. So is a `request-id` that is none of ours: applications send that key for their
 * tracing. */
#include "cql/plan/write/request_id.h"
#include "server/session/session_priv.h"

void payload_read(struct request *r, struct bytes payload)
{
    struct cur c = cur_of(payload);
    uint16_t count = cur_be16(&c);
    for (uint16_t i = 0; i < count && cur_ok(&c); i++) {
        struct bytes key = wire_string(&c), value = wire_bytes(&c);
        if (cur_ok(&c) && bytes_equal_str(key, "request-id") && request_id_is_one(value))
            r->request_id = arena_dup(&r->arena, value);
        else if (cur_ok(&c) && bytes_equal_str(key, "report") && r->report == NULL)
            report_begin(r);
    }
}

static void put_entry(const char *key, struct bytes value, struct buf *out)
{
    if (value.n == 0)
        return;
    wire_put_cstring(out, key);
    wire_put_bytes(out, value);
}

void payload_put(const struct request *r, struct buf *out)
{
    buf_be16(out, (r->told_id.n != 0) + (r->told_report.n != 0));
    put_entry("request-id", r->told_id, out);
    put_entry("report", r->told_report, out);
}
