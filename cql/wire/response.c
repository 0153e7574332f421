/* Encoding of responses: see response.h. */
#include "cql/wire/response.h"

/* Section 9, and what Cassandra's ErrorMessage.getBackwardsCompatibleException does for old
 * versions. */
static err_t down_convert(err_t err, uint8_t version)
{
    if (version < 4) {
        if (err == ERR_READ_FAILURE)
            return ERR_READ_TIMEOUT;
        if (err == ERR_WRITE_FAILURE)
            return ERR_WRITE_TIMEOUT;
        if (err == ERR_FUNCTION_FAILURE || err == ERR_CDC_WRITE_FAILURE)
            return ERR_INVALID;
    }
    if (version < 5 && err == ERR_CAS_WRITE_UNKNOWN)
        return ERR_WRITE_TIMEOUT;
    return err;
}

static void put_failures(struct buf *out, const struct fail *f, uint8_t version)
{
    /* v5 lists endpoint and reason. */
    buf_be32(out, (uint32_t)f->failures_count);
    if (version < 5)
        return;
    static const struct fail_replica local = {.address = {127, 0, 0, 1}, .address_bytes = 4};
    for (int32_t i = 0; i < f->failures_count; i++) {
        const struct fail_replica *r = f->failures ? &f->failures[i] : &local;
        buf_u8(out, r->address_bytes);
        buf_put(out, r->address, r->address_bytes);
        buf_be16(out, r->reason);
    }
}

void response_put_error(struct buf *out, const struct fail *f, uint8_t version)
{
    err_t err = down_convert(f->err, version);
    buf_be32(out, err_protocol_code(err));
    wire_put_string(out, f->message);
    switch (err) {
    case ERR_UNAVAILABLE:
        buf_be16(out, f->consistency);
        buf_be32(out, (uint32_t)f->required);
        buf_be32(out, (uint32_t)f->alive);
        break;
    case ERR_WRITE_TIMEOUT:
    case ERR_READ_TIMEOUT:
        buf_be16(out, f->consistency);
        buf_be32(out, (uint32_t)f->received);
        buf_be32(out, (uint32_t)f->required);
        if (err == ERR_READ_TIMEOUT)
            buf_u8(out, f->data_present);
        else {
            const char *type = f->write_type ? f->write_type : "SIMPLE";
            wire_put_cstring(out, f->err == ERR_CAS_WRITE_UNKNOWN ? "CAS" : type);
            if (version >= 5 && strcmp(type, "CAS") == 0)
                buf_be16(out, (uint16_t)f->failures_count);
        }
        break;
    case ERR_READ_FAILURE:
    case ERR_WRITE_FAILURE:
        buf_be16(out, f->consistency);
        buf_be32(out, (uint32_t)f->received);
        buf_be32(out, (uint32_t)f->required);
        put_failures(out, f, version);
        if (err == ERR_READ_FAILURE)
            buf_u8(out, f->data_present);
        else
            wire_put_cstring(out, f->write_type ? f->write_type : "SIMPLE");
        break;
    case ERR_CAS_WRITE_UNKNOWN:
        buf_be16(out, f->consistency);
        buf_be32(out, (uint32_t)f->received);
        buf_be32(out, (uint32_t)f->required);
        break;
    case ERR_FUNCTION_FAILURE:
        wire_put_string(out, f->keyspace);
        wire_put_string(out, f->name);
        buf_be16(out, f->args_count);
        for (uint16_t i = 0; i < f->args_count; i++)
            wire_put_string(out, f->args[i]);
        break;
    case ERR_UNPREPARED: wire_put_short_bytes(out, f->id); break;
    case ERR_ALREADY_EXISTS:
        wire_put_string(out, f->keyspace);
        wire_put_string(out, f->name);
        break;
    default: break;
    }
}

void response_put_schema_change(struct buf *out, const char *change, const char *target,
                                struct bytes keyspace, struct bytes name, const struct bytes *args,
                                uint16_t args_count)
{
    wire_put_cstring(out, change);
    wire_put_cstring(out, target);
    wire_put_string(out, keyspace);
    if (strcmp(target, "KEYSPACE") != 0)
        wire_put_string(out, name);
    if (strcmp(target, "FUNCTION") != 0 && strcmp(target, "AGGREGATE") != 0)
        return;
    buf_be16(out, args_count);
    for (uint16_t i = 0; i < args_count; i++)
        wire_put_string(out, args[i]);
}
