/* length() and octet_length(); format_bytes() and format_time(), which write amounts in units. */
#include "cql/func/func_priv.h"
#include "cql/types/number.h"

/* --- Lengths ---------------------------------------------------------------------------------- */

size_t func_text_length(struct bytes text)
{
    size_t units = 0;
    for (size_t i = 0; i < text.n; i++)
        units += (text.p[i] & 0xC0) == 0x80 ? 0 : text.p[i] >= 0xF0 ? 2 : 1;
    return units;
}

/* f->data is set where characters are counted. */
static err_t call_length(const struct func *f, struct func_env *env, const struct bytes *args,
                         struct bytes *out)
{
    size_t n = f->data ? func_text_length(args[0]) : args[0].n;
    *out = bytes_is_null(args[0]) ? BYTES_NULL : value_of_i32(env->arena, (int32_t)n);
    return OK;
}

static err_t find_length(const struct func_call *call, bool of_text, struct arena *a,
                         const struct func **out, struct fail *fail)
{
    const struct type *type = type_native(of_text ? TYPE_TEXT : TYPE_BLOB);
    /* A literal in hex is taken for a number where nothing says otherwise. */
    if (!of_text && call->args_count == 1 && call->args[0].type &&
        !bytes_starts_with(call->args[0].text, bytes_str("0x")))
        type = call->args[0].type;
    struct func *f = new_func(a, call->name, type_native(TYPE_INT), 1, &type);
    f->call = call_length;
    f->data = of_text;
    TRY(check_call(call, f, a, fail));
    *out = f;
    return OK;
}

/* --- Amounts ---------------------------------------------------------------------------------- */

struct unit {
    const char *name;
    double size;
};
/* Units are in the order of their sizes, and end with one without a name. */
static const struct scale {
    const char *what;
    size_t usual;     /* the unit of an amount that names none */
    bool must_exceed; /* an amount of exactly one unit is written in the one before */
    struct unit units[8];
} scales[] = {
    {"data storage", 0, true, {{"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}}},
    {"time",
     2,
     false,
     {{"ns", 1}, {"us", 1e3}, {"ms", 1e6}, {"s", 1e9}, {"m", 60e9}, {"h", 3600e9}, {"d", 86400e9}}},
};

static bool is_text(const struct type *t)
{
    return t->id == TYPE_TEXT || t->id == TYPE_ASCII;
}

static err_t read_unit(const struct scale *s, struct bytes name, struct func_env *env,
                       const struct unit **out)
{
    struct buf all = buf_in(env->arena);
    if (bytes_is_null(name))
        return fail_set(env->fail, ERR_INVALID, "none of the arguments may be null");
    for (*out = s->units; (*out)->name; (*out)++)
        if (bytes_equal_nocase(name, bytes_str((*out)->name)))
            return OK;
    for (const struct unit *u = s->units; u->name; u++)
        buf_printf(&all, "%s%s", all.n ? ", " : "", u->name);
    return fail_set(env->fail, ERR_INVALID, "Unsupported %s unit: %.*s. Supported units are: %.*s",
                    s->what, BYTES_FMT(name), BYTES_FMT(buf_bytes(&all)));
}

static err_t read_amount(const struct type *t, struct bytes v, struct func_env *env, double *out)
{
    struct bytes varint;
    int64_t n;
    if (!is_text(t))
        *out = number_double(t->id, v);
    else if (v.n <= 20 && varint_parse(v, env->arena, &varint) && varint_fits_i64(varint, &n))
        *out = (double)n;
    else
        return fail_set(env->fail, ERR_INVALID,
                        "unable to convert string '%.*s' to a value of type long", BYTES_FMT(v));
    if (*out > (double)INT64_MAX)
        return fail_set(env->fail, ERR_INVALID, "value must be of type long");
    return *out < 0 ? fail_set(env->fail, ERR_INVALID, "value must be non-negative") : OK;
}

static err_t call_format(const struct func *f, struct func_env *env, const struct bytes *args,
                         struct bytes *out)
{
    const struct scale *s = &scales[f->data];
    const struct unit *from = &s->units[s->usual], *to = s->units;
    double amount = 0;
    *out = BYTES_NULL;
    if (is_nothing(args[0]))
        return OK;
    TRY(read_amount(f->args[0], args[0], env, &amount));
    if (f->args_count == 3)
        TRY(read_unit(s, args[1], env, &from));
    amount *= from->size;
    if (f->args_count > 1)
        TRY(read_unit(s, args[f->args_count - 1], env, &to));
    else
        for (to = from;
             to[1].name && (s->must_exceed ? amount > to[1].size : amount >= to[1].size);)
            to++;
    struct bytes number = arena_printf(env->arena, "%.2f", amount / to->size);
    while (number.p[number.n - 1] == '0')
        number.n--;
    number.n -= number.p[number.n - 1] == '.';
    *out = arena_printf(env->arena, "%.*s %s", BYTES_FMT(number), to->name);
    return OK;
}

static err_t find_format(const struct func_call *call, bool of_time, struct arena *a,
                         const struct func **out, struct fail *fail)
{
    const struct type *types[] = {type_native(TYPE_BIGINT), type_native(TYPE_TEXT),
                                  type_native(TYPE_TEXT)};
    if (call->args_count < 1 || call->args_count > 3)
        return check_family_count(call, 1, "amount, [[from], to]", fail);
    const struct type *t = call->args[0].type;
    if (t && (is_text(t) || t->id == TYPE_TINYINT || t->id == TYPE_SMALLINT || t->id == TYPE_INT ||
              t->id == TYPE_VARINT))
        types[0] = t;
    struct func *f = new_func(a, call->name, type_native(TYPE_TEXT), call->args_count, types);
    f->call = call_format;
    f->data = of_time;
    TRY(check_call(call, f, a, fail));
    *out = f;
    return OK;
}

err_t find_measure_function(const struct func_call *call, struct arena *a, const struct func **out,
                            struct fail *fail)
{
    bool of_text = bytes_equal_str(call->name, "length"),
         of_time = bytes_equal_str(call->name, "format_time");
    if (of_text || bytes_equal_str(call->name, "octet_length"))
        return find_length(call, of_text, a, out, fail);
    if (of_time || bytes_equal_str(call->name, "format_bytes"))
        return find_format(call, of_time, a, out, fail);
    return OK;
}
