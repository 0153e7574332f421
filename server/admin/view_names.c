/* See view_names.h. */
#include "server/admin/view_names.h"

#include "server/admin/route_tools.h"

enum treatment { USE_BASE, REFUSE, LEAVE_OUT };

/* The first rule that matches a request applies. getendpoints has none because it needs the view's
 * key, and restorebackup has none because its names refer to the schema of the backup. */
static const struct rule {
    const char *command;
    /* The argument with the names: "keyspace.table", or tables of the argument "keyspace". */
    const char *argument;
    enum treatment treatment;
    /* The rule matches only if this flag is set. NULL: it always matches. */
    const char *flag;
} rules[] = {
    {"autorepair", "table", USE_BASE, NULL},
    {"cleanup", "tables", USE_BASE, NULL},
    {"compact", "tables", USE_BASE, NULL},
    {"compactionoptions", "tables", USE_BASE, NULL},
    {"datapaths", "name", USE_BASE, NULL},
    {"disableautocompaction", "tables", USE_BASE, NULL},
    {"enableautocompaction", "tables", USE_BASE, NULL},
    {"flush", "tables", USE_BASE, NULL},
    {"forcecompact", "table", REFUSE, NULL},
    {"garbagecollect", "tables", USE_BASE, NULL},
    {"import", "table", REFUSE, NULL},
    {"repair", "tables", USE_BASE, NULL},
    {"restoresnapshot", "tables", REFUSE, NULL},
    {"scrub", "tables", REFUSE, "drop_damaged"},
    {"scrub", "tables", USE_BASE, NULL},
    {"snapshot", "tables", USE_BASE, NULL},
    {"sstables", "table", REFUSE, NULL},
    {"statusautocompaction", "tables", USE_BASE, NULL},
    {"tablehistograms", "table", USE_BASE, NULL},
    {"tablestats", "name", LEAVE_OUT, "not"}, /* excluding a view must not exclude its table */
    {"tablestats", "name", USE_BASE, NULL},
    {"toppartitions", "tables", USE_BASE, NULL},
    {"upgradesstables", "tables", USE_BASE, NULL},
    {"verify", "tables", USE_BASE, NULL},
};

static const struct rule *find_rule(struct admin_request *r, const char *command)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (strcmp(rules[i].command, command) == 0 &&
            (rules[i].flag == NULL || admin_flag(r, rules[i].flag)))
            return &rules[i];
    return NULL;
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

static void replace_views(struct admin_request *r, const struct rule *rule,
                          const char *const *names, size_t count)
{
    json_t *tables = json_array();
    for (size_t i = 0; i < count; i++) {
        const struct mview *v = find_view(r, names[i]);
        if (v == NULL || rule->treatment == USE_BASE)
            append_once(tables, v ? use_base(r, v, names[i]) : json_string(names[i]));
    }
    bool is_single =
        !json_is_array(json_object_get(r->args, rule->argument)) && json_array_size(tables) == 1;
    json_object_set(r->args, rule->argument, is_single ? json_array_get(tables, 0) : tables);
    json_decref(tables);
}

bool view_names_resolve(struct admin_request *r, const char *command)
{
    const struct rule *rule = find_rule(r, command);
    const struct mview *v = NULL;
    const char *const *names = NULL;
    size_t count = rule ? admin_list(r, rule->argument, &names) : 0;
    for (size_t i = 0; v == NULL && i < count; i++)
        v = find_view(r, names[i]);
    if (v == NULL)
        return true;
    if (rule->treatment == REFUSE) {
        admin_refuse(r, 400, "%s", view_names_refusal(v, &r->arena));
        return false;
    }
    replace_views(r, rule, names, count);
    return true;
}
