/* See view_names.h. */
#include "server/admin/view_names.h"

#include "server/admin/route_tools.h"

static enum view_treatment treatment_of(struct admin_request *r)
{
    const struct admin_command *c = r->command;
    return c->view_if.flag && admin_flag(r, c->view_if.flag) ? c->view_if.treatment : c->view;
}

static const struct mview *find_view(struct admin_request *r, const char *name)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    const char *keyspace = admin_text(r, "keyspace"), *dot = strchr(name, '.');
    if (keyspace)
        return schema_view(s, bytes_str(keyspace), bytes_str(name));
    return dot ? schema_view(s, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1)) : NULL;
}

static const char *explain(const struct mview *v, const char *rest, struct arena *a)
{
    return (const char *)arena_printf(a, "%.*s.%.*s is a materialized view of %.*s.%.*s%s",
                                      BYTES_FMT(v->keyspace), BYTES_FMT(v->name),
                                      BYTES_FMT(v->keyspace), BYTES_FMT(v->base), rest)
        .p;
}

const char *view_names_refusal(const struct mview *v, struct arena *a)
{
    return explain(
        v, " and has no rows of its own. To change the rows of that table, name the table.", a);
}

void view_names_note(struct admin_request *r, const struct mview *v, const char *consequence)
{
    buf_printf(&r->note, "%s%s, so %s.", r->note.n ? " " : "",
               explain(v, " and is stored with it", &r->arena), consequence);
}

/* Returns the name of the base table in the form of the view's: with or without the keyspace. */
static json_t *use_base(struct admin_request *r, const struct mview *v, const char *name)
{
    view_names_note(r, v, "the command applies to that table");
    return json_sprintf("%.*s%.*s", (int)(strlen(name) - v->name.n), name, BYTES_FMT(v->base));
}

/* Takes over the reference to the name. */
static void append_once(json_t *list, json_t *name)
{
    bool is_new = true;
    for (size_t i = 0; is_new && i < json_array_size(list); i++)
        is_new = !json_equal(json_array_get(list, i), name);
    if (is_new)
        json_array_append(list, name);
    json_decref(name);
}

static void replace_views(struct admin_request *r, const char *const *names, size_t count)
{
    json_t *tables = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct mview *v = find_view(r, names[i]);
        if (v == NULL || treatment_of(r) == VIEW_USE_BASE)
            append_once(tables, v ? use_base(r, v, names[i]) : json_string(names[i]));
    }
    bool is_single = !json_is_array(json_object_get(r->args, r->command->tables)) &&
                     json_array_size(tables) == 1;
    json_object_set(r->args, r->command->tables, is_single ? json_array_get(tables, 0) : tables);
    json_decref(tables);
}

bool view_names_resolve(struct admin_request *r)
{
    const struct mview *v = NULL;
    const char *const *names = NULL;
    size_t count = r->command->tables ? admin_list(r, r->command->tables, &names) : 0;
    for (size_t i = 0; v == NULL && i < count; i++)
        v = find_view(r, names[i]);
    if (v == NULL)
        return true;
    if (treatment_of(r) == VIEW_REFUSE) {
        admin_refuse(r, 400, "%s", view_names_refusal(v, &r->arena));
        return false;
    }
    replace_views(r, names, count);
    return true;
}
