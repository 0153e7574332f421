/* SELECT JSON: the selected values of a row as one text, {"k": 1, "\"Val\"": null}. */
#include "cql/plan/read/select_priv.h"
#include "cql/plan/statement_priv.h"

/* A name that is not all lower case is quoted within the quotes. */
static struct bytes label(struct bytes name, bool first, struct arena *a)
{
    bool upper = false;
    for (size_t i = 0; i < name.n && !upper; i++)
        upper = name.p[i] >= 'A' && name.p[i] <= 'Z';
    if (upper)
        name = arena_printf(a, "\"%.*s\"", BYTES_FMT(name));
    struct buf b = buf_in(a);
    if (!first)
        buf_put_str(&b, ", ");
    type_to_json(type_native(TYPE_TEXT), name, &b);
    buf_put_str(&b, ": ");
    return buf_bytes(&b);
}

void select_as_json(struct compile *c, struct select *q, struct statement *s)
{
    struct selector *json = arena_new(c->arena, struct selector);
    struct selector **one = arena_array(c->arena, struct selector *, 1);
    struct bytes *labels = arena_array(c->arena, struct bytes, q->selectors_count + 1);
    for (size_t i = 0; i < q->selectors_count; i++) {
        labels[i] = label(s->result[i].name, i == 0, c->arena);
        json->has_aggregate |= q->selectors[i]->has_aggregate;
    }
    json->kind = SELECTOR_JSON;
    json->type = type_native(TYPE_TEXT);
    json->name = bytes_str("[json]");
    json->args = q->selectors;
    json->args_count = q->selectors_count;
    json->labels = labels;
    json->slot = json->slot2 = SLOT_NONE;
    one[0] = json;
    q->selectors = one;
    q->selectors_count = s->result_count = 1;
    s->result[0] = (struct column_spec){q->table->keyspace, q->table->name, json->name, json->type};
    s->result_wildcard = false;
}

err_t selector_eval_json(struct select_run *r, const struct selector *s, struct bytes *out)
{
    struct buf json = buf_in(&r->scratch);
    buf_u8(&json, '{');
    for (size_t i = 0; i < s->args_count; i++) {
        struct bytes v;
        TRY(selector_eval(r, s->args[i], &v));
        buf_put_bytes(&json, s->labels[i]);
        type_to_json(s->args[i]->type, v, &json);
    }
    buf_u8(&json, '}');
    *out = buf_bytes(&json);
    return OK;
}
