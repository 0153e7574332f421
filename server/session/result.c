/* The responses to requests that were executed (native_protocol_v5.spec, section 4.2.5). */
#include "server/execute/columns.h"
#include "server/session/session_priv.h"

enum { COMPRESSED_BYTES_MIN = 64, SCRATCH_BYTES_KEEP = 256 * 1024 };

/* Appends the metadata of rows, as far as r's client lacks it. */
static void put_metadata(const struct request *r, const struct request_result *x, struct buf *out)
{
    const uint8_t *new_shape = x->has_own_columns ? r->new_shape : NULL;
    uint32_t flags = (bytes_is_null(x->paging_state) ? 0 : METADATA_HAS_MORE_PAGES) |
                     (new_shape ? METADATA_CHANGED : 0);
    if (x->has_own_columns && r->knows_columns && new_shape == NULL)
        flags |= METADATA_NO_METADATA;
    else if (!bytes_is_null(x->encoded_columns) ||
             columns_share_table(x->columns, x->columns_count))
        flags |= METADATA_GLOBAL_SPEC;
    buf_be32(out, flags);
    buf_be32(out, x->columns_count);
    if (!bytes_is_null(x->paging_state))
        wire_put_bytes(out, x->paging_state);
    if (new_shape)
        wire_put_short_bytes(out, bytes_of(new_shape, 16));
    if (!bytes_is_null(x->encoded_columns))
        buf_put_bytes(out, x->encoded_columns);
    else if (!(flags & METADATA_NO_METADATA))
        columns_put(out, x->columns, x->columns_count, r->caller->version);
}

static void put_prepared(const struct prepared_form *f, uint8_t version, struct buf *out)
{
    const struct statement *s = f->statement;
    wire_put_short_bytes(out, bytes_of(f->id, 16));
    if (version >= 5)
        wire_put_short_bytes(out, bytes_of(f->metadata_id, 16));
    buf_be32(out, columns_share_table(s->binds, s->binds_count) ? METADATA_GLOBAL_SPEC : 0);
    buf_be32(out, s->binds_count);
    if (version >= 4) {
        buf_be32(out, s->pk_bind_count);
        for (uint16_t i = 0; i < s->pk_bind_count; i++)
            buf_be16(out, s->pk_bind_indexes[i]);
    }
    columns_put(out, s->binds, s->binds_count, version);
    buf_be32(out, s->result_count == 0                              ? METADATA_NO_METADATA
                  : columns_share_table(s->result, s->result_count) ? METADATA_GLOBAL_SPEC
                                                                    : 0);
    buf_be32(out, s->result_count);
    columns_put(out, s->result, s->result_count, version);
}

/* Appends the body, but for its rows. */
static void put_body(const struct request *r, const struct request_result *x, struct buf *out)
{
    switch (x->kind) {
    case ANSWER_VOID: buf_be32(out, RESULT_VOID); return;
    case ANSWER_ROWS:
        buf_be32(out, RESULT_ROWS);
        put_metadata(r, x, out);
        buf_be32(out, x->rows_count);
        return;
    case ANSWER_KEYSPACE:
        buf_be32(out, RESULT_SET_KEYSPACE);
        wire_put_string(out, r->caller->keyspace);
        return;
    case ANSWER_PREPARED:
        buf_be32(out, RESULT_PREPARED);
        put_prepared(x->prepared, r->caller->version, out);
        return;
    case ANSWER_SCHEMA_CHANGE:
        buf_be32(out, RESULT_SCHEMA_CHANGE);
        session_put_schema_change(out, x->event);
        return;
    case ANSWER_LOGGED_IN: buf_be32(out, UINT32_MAX); return; /* no token */
    case ANSWER_ERROR: response_put_error(out, &r->fail, r->caller->version); return;
    }
}

static void put_warnings(struct bytes warnings, struct buf *out)
{
    uint16_t count = 0;
    size_t count_at = out->n;
    buf_be16(out, 0);
    for (struct cur c = cur_of(warnings); !cur_at_end(&c) && count < UINT16_MAX; count++)
        wire_put_string(out, wire_bytes(&c));
    store_be16(out->p + count_at, count);
}

/* Starts the envelope, with what stands before the body, and returns its offset. */
static size_t begin_response(const struct request *r, enum answer_kind kind, struct buf *out)
{
    uint8_t version = r->caller->version, flags = r->told_trace.n ? ENVELOPE_TRACING : 0;
    if (r->warnings.n && version >= 4)
        flags |= ENVELOPE_WARNING;
    if ((r->told_id.n | r->told_report.n) && version >= 4)
        flags |= ENVELOPE_PAYLOAD;
    uint8_t opcode = kind == ANSWER_ERROR       ? OPCODE_ERROR
                     : kind == ANSWER_LOGGED_IN ? OPCODE_AUTH_SUCCESS
                                                : OPCODE_RESULT;
    size_t at = envelope_begin(out, version, flags, (int16_t)r->tag, opcode, true);
    if (flags & ENVELOPE_TRACING)
        buf_put_bytes(out, r->told_trace);
    if (flags & ENVELOPE_WARNING)
        put_warnings(buf_bytes(&r->warnings), out);
    if (flags & ENVELOPE_PAYLOAD)
        payload_put(r, out);
    return at;
}

/* v3 and v4 compress the body of each envelope on its own; v5 compresses frames. */
static void compress_body(struct session *s, struct buf *out, size_t at)
{
    size_t body_at = at + ENVELOPE_HEADER_BYTES;
    if (out->n - body_at <= COMPRESSED_BYTES_MIN)
        return;
    s->scratch.n = 0;
    compression_deflate(s->compression, bytes_of(out->p + body_at, out->n - body_at), &s->scratch);
    if (s->scratch.n < out->n - body_at) {
        out->n = body_at;
        buf_put_bytes(out, buf_bytes(&s->scratch));
        out->p[at + 1] |= ENVELOPE_COMPRESSED;
    }
    if (s->scratch.cap > SCRATCH_BYTES_KEEP)
        buf_free(&s->scratch);
}

void session_answer(struct caller *c, struct request *r, const struct request_result *result)
{
    struct session *s = container_of(c, struct session, caller);
    struct buf *out = session_envelopes(s);
    size_t at = begin_response(r, result->kind, out), rows_bytes = result->rows.n;
    bool compresses = s->compression != COMPRESSION_NONE;
    put_body(r, result, out);
    if (rows_bytes > SPARE_ROWS_BYTES_MAX && result->buffer && !s->framing && !compresses) {
        /* Large rows are not copied where they go out as they are. */
        session_answered(s, rows_bytes, false);
        envelope_end_with(out, at, rows_bytes);
        output_take(&s->output, result->buffer);
    } else {
        if (rows_bytes)
            buf_put_bytes(out, result->rows);
        if (compresses && !s->framing)
            compress_body(s, out, at);
        size_t read_bytes = r->rows.n + r->dropped_bytes;
        session_answered(s, read_bytes > out->n - at ? read_bytes : out->n - at,
                         result->kind == ANSWER_ERROR && r->kind == REQUEST_SELECT);
        envelope_end(out, at);
    }
    session_touch_output(s);
    if (result->kind == ANSWER_ERROR && r->kind == REQUEST_LOGIN)
        login_failed(s);
}
