/* Functions and aggregates of users as parts of the schema: copies, bytes, text. None of them runs
 * here, so they are kept as they were written. */
#include "cql/schema/describe/describe.h"
#include "cql/schema/schema_priv.h"

#include "cql/types/value.h"

#define ARGS_MAX 255

/* What stands for an argument in names: a tuple is always frozen, and not said to be. */
static void put_type_name(const struct type *t, struct buf *out)
{
    struct buf b = {0};
    type_print(t, &b);
    struct bytes text = buf_bytes(&b);
    if (t->id == TYPE_TUPLE && bytes_starts_with(text, bytes_str("frozen<")))
        text = bytes_of(text.p + 7, text.n - 8);
    buf_put_bytes(out, text);
    buf_free(&b);
}

/* "(int, text)" */
static void put_args(const struct user_function *f, struct buf *out)
{
    buf_u8(out, '(');
    for (uint16_t i = 0; i < f->args_count; i++) {
        if (i)
            buf_put_str(out, ", ");
        put_type_name(f->args[i], out);
    }
    buf_u8(out, ')');
}

static const struct type *type_or_null(struct arena *a, const struct type *t)
{
    return t ? type_copy(a, t) : NULL;
}

struct user_function *user_function_copy(struct arena *a, const struct user_function *from)
{
    struct user_function *f = arena_alloc(a, sizeof *f);
    *f = *from;
    f->keyspace = arena_dup(a, from->keyspace);
    f->name = arena_dup(a, from->name);
    f->args = arena_array(a, const struct type *, from->args_count);
    f->arg_texts = arena_array(a, struct bytes, from->args_count);
    f->arg_names = from->is_aggregate ? NULL : arena_array(a, struct bytes, from->args_count);
    for (uint16_t i = 0; i < from->args_count; i++) {
        f->args[i] = type_copy(a, from->args[i]);
        f->arg_texts[i] = type_name(f->args[i], a);
        if (f->arg_names)
            f->arg_names[i] = arena_dup(a, from->arg_names[i]);
    }
    f->returns = type_copy(a, from->returns);
    f->state = type_or_null(a, from->state);
    f->language = arena_dup(a, from->language);
    f->body = arena_dup(a, from->body);
    f->sfunc = arena_dup(a, from->sfunc);
    f->finalfunc = arena_dup(a, from->finalfunc);
    f->initcond = arena_dup(a, from->initcond);
    struct buf signature = buf_in(a);
    buf_put_bytes(&signature, f->name);
    put_args(f, &signature);
    f->signature = buf_bytes(&signature);
    return f;
}

/* --- Bytes ------------------------------------------------------------------------------------ */

/* Null, or the bytes. */
static void put_optional(struct buf *b, struct bytes v)
{
    buf_u8(b, v.p != NULL);
    if (v.p)
        buf_lstr(b, v);
}

static struct bytes read_optional(struct cur *c)
{
    uint8_t there = cur_u8(c);
    c->bad |= there > 1;
    struct bytes v = there == 1 ? cur_lstr(c) : BYTES_NULL;
    return there == 1 && v.p == NULL ? bytes_str("") : v;
}

void user_function_encode(const struct user_function *f, struct buf *out)
{
    buf_lstr(out, f->name);
    buf_varint(out, f->args_count);
    for (uint16_t i = 0; i < f->args_count; i++) {
        if (!f->is_aggregate)
            buf_lstr(out, f->arg_names[i]);
        schema_put_type(out, f->args[i]);
    }
    schema_put_type(out, f->returns);
    if (f->is_aggregate) {
        schema_put_type(out, f->state);
        buf_lstr(out, f->sfunc);
        put_optional(out, f->finalfunc);
        put_optional(out, f->initcond);
    } else {
        buf_u8(out, f->called_on_null_input);
        buf_lstr(out, f->language);
        buf_lstr(out, f->body);
    }
}

err_t user_function_decode(struct bytes body, bool is_aggregate, struct arena *a,
                           struct user_function *f, struct fail *fail)
{
    struct cur c = cur_of(body);
    *f = (struct user_function){.is_aggregate = is_aggregate, .name = cur_lstr(&c)};
    uint64_t count = cur_varint(&c);
    if (!cur_ok(&c) || f->name.n == 0 || count > ARGS_MAX)
        return fail_set(fail, ERR_CORRUPT, "The schema does not decode: bad function");
    f->args_count = (uint16_t)count;
    f->args = arena_array(a, const struct type *, count);
    f->arg_names = arena_array(a, struct bytes, count);
    for (uint16_t i = 0; i < f->args_count; i++) {
        if (!is_aggregate)
            f->arg_names[i] = cur_lstr(&c);
        TRY(schema_read_type(&c, a, &f->args[i], fail));
    }
    TRY(schema_read_type(&c, a, &f->returns, fail));
    if (is_aggregate) {
        TRY(schema_read_type(&c, a, &f->state, fail));
        f->sfunc = cur_lstr(&c);
        f->finalfunc = read_optional(&c);
        f->initcond = read_optional(&c);
    } else {
        f->called_on_null_input = cur_u8(&c);
        f->language = cur_lstr(&c);
        f->body = cur_lstr(&c);
    }
    if (!cur_ok(&c) || !cur_at_end(&c) ||
        (is_aggregate && type_validate(f->state, f->initcond, NULL) != OK))
        return fail_set(fail, ERR_CORRUPT, "The schema does not decode: bad function");
    return OK;
}

/* --- Text ------------------------------------------------------------------------------------- */

void describe_function_name(const struct user_function *f, struct buf *out)
{
    identifier_print(f->name, out);
    put_args(f, out);
}

static void describe_aggregate(const struct user_function *f, struct buf *out)
{
    put_args(f, out);
    buf_put_str(out, "\n    SFUNC ");
    identifier_print(f->sfunc, out);
    buf_put_str(out, "\n    STYPE ");
    put_type_name(f->state, out);
    if (f->finalfunc.p) {
        buf_put_str(out, "\n    FINALFUNC ");
        identifier_print(f->finalfunc, out);
    }
    if (f->initcond.p) {
        buf_put_str(out, "\n    INITCOND ");
        type_to_literal(f->state, f->initcond, out);
    }
}

void describe_function(const struct user_function *f, struct buf *out)
{
    buf_put_str(out, f->is_aggregate ? "CREATE AGGREGATE " : "CREATE FUNCTION ");
    identifier_print(f->keyspace, out);
    buf_u8(out, '.');
    identifier_print(f->name, out);
    if (f->is_aggregate) {
        describe_aggregate(f, out);
        buf_u8(out, ';');
        return;
    }
    buf_u8(out, '(');
    for (uint16_t i = 0; i < f->args_count; i++) {
        if (i)
            buf_put_str(out, ", ");
        identifier_print(f->arg_names[i], out);
        buf_u8(out, ' ');
        put_type_name(f->args[i], out);
    }
    buf_printf(out, ")\n    %s ON NULL INPUT\n    RETURNS ",
               f->called_on_null_input ? "CALLED" : "RETURNS NULL");
    put_type_name(f->returns, out);
    buf_printf(out, "\n    LANGUAGE %.*s\n    AS $$%.*s$$;", BYTES_FMT(f->language),
               BYTES_FMT(f->body));
}
