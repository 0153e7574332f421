/* The client half of the codec against the server half, in every version: what request_put_*()
 * writes request_decode_*() reads, what response_put_*() writes response_decode() reads; the rest
 * of the bodies by hand after native_protocol_v5.spec. */
#include "cql/wire/request.h"
#include "cql/wire/response.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

struct fixture {
    struct arena a;
    struct buf b;
    struct fail fail;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    arena_init(&f->a, 0);
    f->fail.arena = &f->a;
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    arena_free(&f->a);
    buf_free(&f->b);
    free(f);
    return 0;
}

static void assert_bytes(struct bytes got, const char *want)
{
    assert_int_equal(got.n, strlen(want));
    assert_memory_equal(got.p, want, got.n);
}

/* --- requests --------------------------------------------------------------------------------- */

static struct query_params full_params(uint8_t version, const struct bytes *values,
                                       const struct bytes *names)
{
    struct query_params p = query_params_of(6);
    p.flags = QUERY_SKIP_METADATA;
    p.values = values;
    p.names = names;
    p.values_count = 3;
    p.page_size = 100;
    p.paging_state = bytes_str("state");
    p.serial_consistency = 9;
    p.has_timestamp = true;
    p.timestamp_us = -5;
    if (version >= 5) {
        p.keyspace = bytes_str("ks");
        p.has_now = true;
        p.now_s = 77;
    }
    return p;
}

static void assert_params(const struct query_params *got, const struct query_params *want)
{
    assert_int_equal(got->consistency, want->consistency);
    assert_int_equal(got->values_count, want->values_count);
    for (uint16_t i = 0; i < want->values_count; i++) {
        assert_true(bytes_is_unset(got->values[i]) ? bytes_is_unset(want->values[i])
                                                   : bytes_equal(got->values[i], want->values[i]));
        assert_int_equal(bytes_is_null(got->values[i]), bytes_is_null(want->values[i]));
        if (want->names)
            assert_true(bytes_equal(got->names[i], want->names[i]));
    }
    assert_int_equal(got->names != NULL, want->names != NULL && want->values_count);
    assert_int_equal(got->page_size, want->page_size);
    assert_true(bytes_equal(got->paging_state, want->paging_state));
    assert_int_equal(got->serial_consistency, want->serial_consistency);
    assert_int_equal(got->has_timestamp, want->has_timestamp);
    assert_int_equal(got->timestamp_us, want->timestamp_us);
    assert_true(bytes_equal(got->keyspace, want->keyspace));
    assert_int_equal(got->has_now, want->has_now);
    assert_int_equal(got->now_s, want->now_s);
}

static void test_queries_arrive_as_they_were_sent(void **state)
{
    struct fixture *f = *state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct bytes values[] = {bytes_str("one"), BYTES_NULL,
                                 version >= 4 ? bytes_unset() : bytes_str("")};
        struct bytes names[] = {bytes_str("a"), bytes_str("b"), bytes_str("c")};
        struct query_params all = full_params(version, values, names), few = query_params_of(1);
        struct request_query q;
        f->b.n = 0;
        request_put_query(&f->b, bytes_str("SELECT 1"), &all, version);
        assert_int_equal(request_decode_query(buf_bytes(&f->b), version, &f->a, &q, &f->fail), OK);
        assert_bytes(q.text, "SELECT 1");
        assert_params(&q.params, &all);
        assert_int_equal(q.params.flags & QUERY_SKIP_METADATA, QUERY_SKIP_METADATA);

        f->b.n = 0;
        request_put_query(&f->b, bytes_str(""), &few, version);
        assert_int_equal(f->b.n, 4 + 2 + (version >= 5 ? 4 : 1));
        assert_int_equal(request_decode_query(buf_bytes(&f->b), version, &f->a, &q, &f->fail), OK);
        assert_params(&q.params, &few);
    }
}

static void test_prepare_and_execute(void **state)
{
    struct fixture *f = *state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct request_prepare p;
        f->b.n = 0;
        struct bytes keyspace = version >= 5 ? bytes_str("ks") : BYTES_NULL;
        request_put_prepare(&f->b, bytes_str("text"), keyspace, version);
        assert_int_equal(request_decode_prepare(buf_bytes(&f->b), version, &p, &f->fail), OK);
        assert_bytes(p.text, "text");
        assert_true(bytes_equal(p.keyspace, keyspace));

        struct bytes values[] = {bytes_str("one"), BYTES_NULL, bytes_str("")};
        struct query_params all = full_params(version, values, NULL);
        struct request_execute x;
        f->b.n = 0;
        request_put_execute(&f->b, bytes_str("id"), bytes_str("metadata"), &all, version);
        assert_int_equal(request_decode_execute(buf_bytes(&f->b), version, &f->a, &x, &f->fail),
                         OK);
        assert_bytes(x.id, "id");
        assert_bytes(x.result_metadata_id, version >= 5 ? "metadata" : "");
        assert_params(&x.params, &all);
    }
}

static void test_batches(void **state)
{
    struct fixture *f = *state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct bytes values[] = {bytes_str("one"), BYTES_NULL};
        struct batch_item items[] = {
            {.prepared = true, .text_or_id = bytes_str("id"), .values_count = 2, .values = values},
            {.text_or_id = bytes_str("INSERT")}};
        struct request_batch b = {.type = 1,
                                  .count = 2,
                                  .items = items,
                                  .params = full_params(version, values, NULL)},
                             got;
        f->b.n = 0;
        request_put_batch(&f->b, &b, version);
        assert_int_equal(request_decode_batch(buf_bytes(&f->b), version, &f->a, &got, &f->fail),
                         OK);
        assert_int_equal(got.type, 1);
        assert_int_equal(got.count, 2);
        assert_true(got.items[0].prepared && !got.items[1].prepared);
        assert_bytes(got.items[0].text_or_id, "id");
        assert_bytes(got.items[1].text_or_id, "INSERT");
        assert_int_equal(got.items[0].values_count, 2);
        assert_bytes(got.items[0].values[0], "one");
        assert_true(bytes_is_null(got.items[0].values[1]));
        /* What only queries have is not written. */
        b.params.values_count = 0;
        b.params.values = NULL;
        b.params.page_size = -1;
        b.params.paging_state = BYTES_NULL;
        assert_params(&got.params, &b.params);
    }
}

static void test_maps_and_lists(void **state)
{
    struct fixture *f = *state;
    struct string_pair pairs[] = {{bytes_str("CQL_VERSION"), bytes_str("3.4.7")},
                                  {bytes_str("K"), bytes_str("")}};
    struct string_map m = {.items = pairs, .count = 2}, got;
    request_put_string_map(&f->b, &m);
    assert_int_equal(request_decode_string_map(buf_bytes(&f->b), &f->a, &got, &f->fail), OK);
    assert_int_equal(got.count, 2);
    assert_bytes(string_map_get(&got, "CQL_VERSION"), "3.4.7");
    const char *const items[] = {"A", "BC"};
    struct bytes *list;
    uint16_t count;
    f->b.n = 0;
    request_put_string_list(&f->b, items, 2);
    assert_int_equal(request_decode_string_list(buf_bytes(&f->b), &f->a, &list, &count, &f->fail),
                     OK);
    assert_int_equal(count, 2);
    assert_bytes(list[1], "BC");
}

/* --- responses -------------------------------------------------------------------------------- */

static err_t decode(struct fixture *f, uint8_t opcode, uint8_t flags, uint8_t version,
                    struct response *r)
{
    struct envelope e = {.version = version,
                         .response = true,
                         .opcode = opcode,
                         .flags = flags,
                         .length = (uint32_t)f->b.n};
    return response_decode(&e, buf_bytes(&f->b), &f->a, r, &f->fail);
}

static void assert_error(struct fixture *f, const struct fail *want, uint8_t version, err_t err)
{
    struct response r;
    f->b.n = 0;
    response_put_error(&f->b, want, version);
    assert_int_equal(decode(f, OPCODE_ERROR, 0, version, &r), OK);
    assert_int_equal(r.error.err, err);
    assert_int_equal(r.error_code, err_protocol_code(err));
    assert_true(bytes_equal(r.error.message, want->message));
    if (err == ERR_UNAVAILABLE || err == ERR_READ_TIMEOUT || err == ERR_WRITE_TIMEOUT ||
        err == ERR_READ_FAILURE || err == ERR_WRITE_FAILURE || err == ERR_CAS_WRITE_UNKNOWN) {
        assert_int_equal(r.error.consistency, want->consistency);
        assert_int_equal(r.error.required, want->required);
        assert_int_equal(err == ERR_UNAVAILABLE ? r.error.alive : r.error.received,
                         err == ERR_UNAVAILABLE ? want->alive : want->received);
    }
    if (err == ERR_READ_TIMEOUT || err == ERR_READ_FAILURE)
        assert_int_equal(r.error.data_present, want->data_present);
    if (err == ERR_WRITE_FAILURE || err == ERR_WRITE_TIMEOUT)
        assert_string_equal(r.error.write_type,
                            want->err == ERR_CAS_WRITE_UNKNOWN ? "CAS" : want->write_type);
    if (err == ERR_WRITE_TIMEOUT && version == 5)
        assert_int_equal(r.contentions, want->failures_count);
    if (err == ERR_READ_FAILURE || err == ERR_WRITE_FAILURE) {
        assert_int_equal(r.error.failures_count, want->failures_count);
        assert_int_equal(r.failures != NULL, version >= 5);
        if (version >= 5)
            assert_int_equal(r.failures[1].address.n, 4);
    }
    if (err == ERR_ALREADY_EXISTS || err == ERR_FUNCTION_FAILURE) {
        assert_true(bytes_equal(r.error.keyspace, want->keyspace));
        assert_true(bytes_equal(r.error.name, want->name));
    }
    if (err == ERR_FUNCTION_FAILURE) {
        assert_int_equal(r.error.args_count, 2);
        assert_bytes(r.error.args[1], "text");
    }
    if (err == ERR_UNPREPARED)
        assert_true(bytes_equal(r.error.id, want->id));
}

/* What an error of kind err becomes in an older version, as response.c sends it. */
static err_t in_version(err_t err, uint8_t version)
{
    if (version < 4 && err == ERR_READ_FAILURE)
        return ERR_READ_TIMEOUT;
    if (version < 4 && err == ERR_WRITE_FAILURE)
        return ERR_WRITE_TIMEOUT;
    if (version < 4 && (err == ERR_FUNCTION_FAILURE || err == ERR_CDC_WRITE_FAILURE))
        return ERR_INVALID;
    if (version < 5 && err == ERR_CAS_WRITE_UNKNOWN)
        return ERR_WRITE_TIMEOUT;
    return err;
}

static void test_every_error_with_its_fields(void **state)
{
    struct fixture *f = *state;
    struct bytes args[] = {bytes_str("int"), bytes_str("text")};
    for (uint8_t version = 3; version <= 5; version++)
        for (err_t err = ERR_SERVER; err < ERR_COUNT; err++) {
            struct fail want = {.err = err,
                                .message = bytes_str("it failed"),
                                .keyspace = bytes_str("ks"),
                                .name = bytes_str("thing"),
                                .args = args,
                                .args_count = 2,
                                .consistency = 4,
                                .received = 1,
                                .required = 2,
                                .alive = 1,
                                .failures_count = 2,
                                .data_present = true,
                                .write_type = version == 5 ? "CAS" : "BATCH_LOG",
                                .id = bytes_str("0123456789abcdef")};
            assert_error(f, &want, version,
                         err_protocol_code(err) ? in_version(err, version) : ERR_SERVER);
        }
}

static void test_an_error_that_is_not_known_keeps_its_code(void **state)
{
    struct fixture *f = *state;
    struct response r;
    buf_be32(&f->b, 0xF000);
    wire_put_cstring(&f->b, "rate limit");
    assert_int_equal(decode(f, OPCODE_ERROR, 0, 4, &r), OK);
    assert_int_equal(r.error.err, ERR_SERVER);
    assert_int_equal(r.error_code, 0xF000);
    assert_bytes(r.error.message, "rate limit");
}

static const struct type *take_type(struct fixture *f)
{
    struct cur c = cur_of(buf_bytes(&f->b));
    const struct type *t;
    assert_int_equal(response_decode_type(&c, &f->a, &t, &f->fail), OK);
    assert_true(cur_at_end(&c));
    return t;
}

static void test_types_come_back_in_every_version(void **state)
{
    struct fixture *f = *state;
    struct arena *a = &f->a;
    const struct type *text = type_native(TYPE_TEXT), *duration = type_native(TYPE_DURATION);
    const struct type *fields[] = {type_native(TYPE_INT), type_list(a, text, false)};
    struct bytes names[] = {bytes_str("x"), bytes_str("Y y")};
    const struct type *udt =
        type_udt(a, bytes_str("ks"), bytes_str("point"), names, fields, 2, false);
    const struct type *types[] = {
        type_vector(a, type_native(TYPE_FLOAT), 3),
        type_vector(a, type_tuple(a, (const struct type *[]){duration, text}, 2), 2),
        type_map(a, text, type_vector(a, type_freeze(a, udt), 1), false),
        type_set(a, type_tuple(a, fields, 2), false),
        udt,
    };
    for (uint8_t version = 3; version <= 5; version++) {
        for (enum type_id id = 0; id < TYPE_LIST; id++) {
            f->b.n = 0;
            wire_put_type(&f->b, type_native(id), version);
            assert_ptr_equal(take_type(f), type_native(id));
        }
        for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
            f->b.n = 0;
            wire_put_type(&f->b, types[i], version);
            assert_true(type_equal_ignoring_frozen(take_type(f), types[i]));
        }
    }
}

static const struct type *class_type(struct fixture *f, const char *name)
{
    f->b.n = 0;
    buf_be16(&f->b, 0);
    wire_put_cstring(&f->b, name);
    return take_type(f);
}

static void assert_class(struct fixture *f, const char *name, const char *cql)
{
    struct bytes got = type_name(class_type(f, name), &f->a);
    assert_bytes(got, cql);
}

static void test_class_names(void **state)
{
    struct fixture *f = *state;
    assert_class(f, "org.apache.cassandra.db.marshal.Int32Type", "int");
    assert_class(f, "DateType", "timestamp");
    assert_class(f, "ReversedType(org.apache.cassandra.db.marshal.TimestampType)", "timestamp");
    assert_class(f, "MapType(UTF8Type,ListType(Int32Type))", "map<text, list<int>>");
    assert_class(f, "FrozenType(MapType(UTF8Type , FrozenType(ListType(Int32Type))))",
                 "frozen<map<text, frozen<list<int>>>>");
    assert_class(f, "VectorType(FloatType , 1024)", "vector<float, 1024>");
    const struct type *u = class_type(f, "UserType(ks,706f696e74,78:Int32Type,59:UTF8Type)");
    assert_int_equal(u->id, TYPE_UDT);
    assert_bytes(u->name, "point");
    assert_bytes(u->field_names[1], "Y");
    static const char *const foreign[] = {
        "com.example.Mine",
        "CompositeType(UTF8Type,Int32Type)",
        "ListType(com.example.Mine)",
        "ListType(Int32Type",
        "ListType(Int32Type))",
        "ListType",
        "VectorType(FloatType , 0)",
        "VectorType(FloatType , 99999999999)",
        "VectorType(FloatType)",
        "UserType(ks,zz,78:Int32Type)",
        "UserType(ks,7,78:Int32Type)",
        "",
        "(",
        "TupleType()",
    };
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
        const struct type *t = class_type(f, foreign[i]);
        assert_int_equal(t->id, TYPE_CUSTOM);
        assert_bytes(t->name, foreign[i]);
    }
}

static void test_types_too_deep_are_refused(void **state)
{
    struct fixture *f = *state;
    const struct type *t;
    for (int i = 0; i < 10000; i++)
        buf_be16(&f->b, 0x0020);
    struct cur c = cur_of(buf_bytes(&f->b));
    assert_int_equal(response_decode_type(&c, &f->a, &t, &f->fail), ERR_PROTOCOL);
    struct buf name = {0};
    for (int i = 0; i < 5000; i++)
        buf_put_str(&name, "ListType(");
    f->b.n = 0;
    buf_be16(&f->b, 0);
    wire_put_string(&f->b, buf_bytes(&name));
    c = cur_of(buf_bytes(&f->b));
    assert_int_equal(response_decode_type(&c, &f->a, &t, &f->fail), ERR_PROTOCOL);
    buf_free(&name);
}

static void put_column(struct fixture *f, const char *name, const struct type *t, uint8_t version)
{
    wire_put_cstring(&f->b, name);
    wire_put_type(&f->b, t, version);
}

static void put_rows(struct fixture *f, uint8_t version)
{
    f->b.n = 0;
    buf_be32(&f->b, RESULT_ROWS);
    buf_be32(&f->b, METADATA_GLOBAL_SPEC | METADATA_HAS_MORE_PAGES |
                        (version >= 5 ? (uint32_t)METADATA_CHANGED : 0));
    buf_be32(&f->b, 2);
    wire_put_bytes(&f->b, bytes_str("more"));
    if (version >= 5)
        wire_put_short_bytes(&f->b, bytes_str("newid"));
    wire_put_cstring(&f->b, "ks");
    wire_put_cstring(&f->b, "t");
    put_column(f, "k", type_native(TYPE_INT), version);
    put_column(f, "v", type_native(TYPE_TEXT), version);
    buf_be32(&f->b, 2);
    wire_put_bytes(&f->b, bytes_str("1234"));
    wire_put_bytes(&f->b, BYTES_NULL);
    wire_put_bytes(&f->b, bytes_str("5678"));
    wire_put_bytes(&f->b, bytes_str(""));
}

static void test_rows(void **state)
{
    struct fixture *f = *state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct response r;
        put_rows(f, version);
        assert_int_equal(decode(f, OPCODE_RESULT, 0, version, &r), OK);
        assert_int_equal(r.kind, RESULT_ROWS);
        assert_int_equal(r.metadata.columns_count, 2);
        assert_bytes(r.metadata.columns[1].keyspace, "ks");
        assert_bytes(r.metadata.columns[1].name, "v");
        assert_int_equal(r.metadata.columns[1].type->id, TYPE_TEXT);
        assert_bytes(r.metadata.paging_state, "more");
        assert_bytes(r.metadata.new_metadata_id, version >= 5 ? "newid" : "");
        assert_int_equal(r.rows_count, 2);
        struct bytes v[2];
        assert_true(row_next(&r.rows, 2, v));
        assert_bytes(v[0], "1234");
        assert_true(bytes_is_null(v[1]));
        assert_true(row_next(&r.rows, 2, v));
        assert_true(!bytes_is_null(v[1]) && v[1].n == 0);
        assert_false(row_next(&r.rows, 2, v));
    }
}

/* Whatever the body is cut to, or a length in it is raised to, the decoder or row_next() says
 * so. */
static void test_rows_cut_anywhere(void **state)
{
    struct fixture *f = *state;
    put_rows(f, 5);
    size_t whole = f->b.n;
    for (size_t n = 0; n < whole; n++) {
        uint8_t *exact = malloc(n ? n : 1); /* so that ASan sees one byte too far */
        memcpy(exact, f->b.p, n);
        struct envelope e = {.version = 5, .response = true, .opcode = OPCODE_RESULT};
        struct response r;
        struct bytes v[2];
        if (response_decode(&e, bytes_of(exact, n), &f->a, &r, &f->fail) == OK) {
            uint32_t rows = 0;
            while (rows < r.rows_count && row_next(&r.rows, 2, v))
                rows++;
            assert_true(rows < r.rows_count);
        }
        free(exact);
    }
}

static void test_promises_without_bytes_take_no_memory(void **state)
{
    struct fixture *f = *state;
    struct response r;
    /* columns × rows that cannot be there */
    static const uint32_t bodies[][6] = {
        {RESULT_ROWS, METADATA_NO_METADATA, 0x7fffffff, 0x7fffffff},
        {RESULT_ROWS, METADATA_NO_METADATA, 0, 0x7fffffff},
        {RESULT_ROWS, METADATA_NO_METADATA, 65535, 1},
        {RESULT_ROWS, 0, 0x7fffffff, 0, 0, 0},
    };
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        f->b.n = 0;
        for (int k = 0; k < 6; k++)
            buf_be32(&f->b, bodies[i][k]);
        assert_int_equal(decode(f, OPCODE_RESULT, 0, 4, &r), ERR_PROTOCOL);
    }
    f->b.n = 0;
    buf_be16(&f->b, 65535);
    assert_int_equal(decode(f, OPCODE_SUPPORTED, 0, 4, &r), ERR_PROTOCOL);
    assert_true(arena_bytes(&f->a) < 4096);
}

static void test_prepared(void **state)
{
    struct fixture *f = *state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct response r;
        f->b.n = 0;
        buf_be32(&f->b, RESULT_PREPARED);
        wire_put_short_bytes(&f->b, bytes_str("id"));
        if (version >= 5)
            wire_put_short_bytes(&f->b, bytes_str("rid"));
        buf_be32(&f->b, METADATA_GLOBAL_SPEC);
        buf_be32(&f->b, 1);
        if (version >= 4) {
            buf_be32(&f->b, 1);
            buf_be16(&f->b, 0);
        }
        wire_put_cstring(&f->b, "ks");
        wire_put_cstring(&f->b, "t");
        put_column(f, "k", type_native(TYPE_BIGINT), version);
        buf_be32(&f->b, 0);
        buf_be32(&f->b, 1);
        wire_put_cstring(&f->b, "ks2");
        wire_put_cstring(&f->b, "t2");
        put_column(f, "v", type_native(TYPE_BLOB), version);
        assert_int_equal(decode(f, OPCODE_RESULT, 0, version, &r), OK);
        assert_bytes(r.prepared_id, "id");
        assert_bytes(r.result_metadata_id, version >= 5 ? "rid" : "");
        assert_int_equal(r.pk_count, version >= 4);
        assert_int_equal(r.metadata.columns[0].type->id, TYPE_BIGINT);
        assert_bytes(r.result_metadata.columns[0].table, "t2");
    }
}

static void test_what_flags_put_before_a_body(void **state)
{
    struct fixture *f = *state;
    struct response r;
    buf_put_str(&f->b, "0123456789abcdef");
    buf_be16(&f->b, 2);
    wire_put_cstring(&f->b, "first");
    wire_put_cstring(&f->b, "second");
    buf_be16(&f->b, 1);
    wire_put_cstring(&f->b, "key");
    wire_put_bytes(&f->b, bytes_str("payload"));
    buf_be32(&f->b, RESULT_SET_KEYSPACE);
    wire_put_cstring(&f->b, "ks");
    assert_int_equal(
        decode(f, OPCODE_RESULT, ENVELOPE_TRACING | ENVELOPE_WARNING | ENVELOPE_PAYLOAD, 5, &r),
        OK);
    assert_bytes(r.tracing_id, "0123456789abcdef");
    assert_int_equal(r.warnings_count, 2);
    assert_bytes(r.warnings[1], "second");
    assert_int_equal(r.kind, RESULT_SET_KEYSPACE);
    assert_bytes(r.keyspace, "ks");
}

static void test_schema_changes_and_events(void **state)
{
    struct fixture *f = *state;
    struct response r;
    buf_be32(&f->b, RESULT_SCHEMA_CHANGE);
    response_put_schema_change(&f->b, "CREATED", "TABLE", bytes_str("ks"), bytes_str("t"), NULL, 0);
    assert_int_equal(decode(f, OPCODE_RESULT, 0, 4, &r), OK);
    assert_bytes(r.schema_change.change, "CREATED");
    assert_bytes(r.schema_change.target, "TABLE");
    assert_bytes(r.schema_change.name, "t");
    f->b.n = 0;
    wire_put_cstring(&f->b, "SCHEMA_CHANGE");
    wire_put_cstring(&f->b, "DROPPED");
    wire_put_cstring(&f->b, "FUNCTION");
    wire_put_cstring(&f->b, "ks");
    wire_put_cstring(&f->b, "fn");
    const char *const args[] = {"int", "frozen<list<int>>"};
    request_put_string_list(&f->b, args, 2);
    assert_int_equal(decode(f, OPCODE_EVENT, 0, 4, &r), OK);
    assert_bytes(r.event_type, "SCHEMA_CHANGE");
    assert_int_equal(r.schema_change.args_count, 2);
    assert_bytes(r.schema_change.args[1], "frozen<list<int>>");
    f->b.n = 0;
    wire_put_cstring(&f->b, "STATUS_CHANGE");
    wire_put_cstring(&f->b, "UP");
    buf_put(&f->b, "\x04\x7f\x00\x00\x01\x00\x00\x23\x52", 9);
    assert_int_equal(decode(f, OPCODE_EVENT, 0, 4, &r), OK);
    assert_bytes(r.event_change, "UP");
    assert_int_equal(r.event_address.n, 4);
    assert_int_equal(r.event_port, 9042);
}

static void test_the_start_up_s_answers(void **state)
{
    struct fixture *f = *state;
    struct response r;
    const char *const versions[] = {"3/v3", "4/v4"};
    buf_be16(&f->b, 1);
    wire_put_cstring(&f->b, "PROTOCOL_VERSIONS");
    request_put_string_list(&f->b, versions, 2);
    assert_int_equal(decode(f, OPCODE_SUPPORTED, 0, 4, &r), OK);
    assert_int_equal(r.options_count, 1);
    assert_bytes(r.options[0].values[1], "4/v4");
    f->b.n = 0;
    wire_put_cstring(&f->b, "PasswordAuthenticator");
    assert_int_equal(decode(f, OPCODE_AUTHENTICATE, 0, 4, &r), OK);
    assert_bytes(r.token, "PasswordAuthenticator");
    f->b.n = 0;
    wire_put_bytes(&f->b, BYTES_NULL);
    assert_int_equal(decode(f, OPCODE_AUTH_SUCCESS, 0, 4, &r), OK);
    assert_true(bytes_is_null(r.token));
    f->b.n = 0;
    assert_int_equal(decode(f, OPCODE_READY, 0, 4, &r), OK);
    assert_int_equal(decode(f, OPCODE_QUERY, 0, 4, &r), ERR_PROTOCOL);
    assert_int_equal(decode(f, 0x77, 0, 4, &r), ERR_PROTOCOL);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_queries_arrive_as_they_were_sent),
        TEST(test_prepare_and_execute),
        TEST(test_batches),
        TEST(test_maps_and_lists),
        TEST(test_every_error_with_its_fields),
        TEST(test_an_error_that_is_not_known_keeps_its_code),
        TEST(test_types_come_back_in_every_version),
        TEST(test_class_names),
        TEST(test_types_too_deep_are_refused),
        TEST(test_rows),
        TEST(test_rows_cut_anywhere),
        TEST(test_promises_without_bytes_take_no_memory),
        TEST(test_prepared),
        TEST(test_what_flags_put_before_a_body),
        TEST(test_schema_changes_and_events),
        TEST(test_the_start_up_s_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
