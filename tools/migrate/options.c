/* One list of options (options.def) for the parser and --help: see options.h. */
#include "tools/migrate/options.h"

#include <stddef.h>

enum kind { TITLE, FLAG_KIND, NUMBER_KIND, TEXT_KIND, LOGIN_KIND };

struct option {
    enum kind kind;
    const char *field;
    char letter;
    size_t offset;
    int64_t least, most, fallback;
    const char *what, *help;
};
static const struct option options[] = {
#define SECTION(title) {.kind = TITLE, .help = title},
#define FLAG(field, letter, help) \
    {FLAG_KIND, #field, letter, offsetof(struct migrate_options, field), 0, 0, 0, NULL, help},
#define TEXT(field, letter, what, help) \
    {TEXT_KIND, #field, letter, offsetof(struct migrate_options, field), 0, 0, 0, what, help},
#define NUMBER(field, letter, least, most, fallback, what, help)                        \
    {NUMBER_KIND, #field, letter, offsetof(struct migrate_options, field), least, most, \
     fallback,    what,   help},
#define LOGIN(field, letter, what, help) \
    {LOGIN_KIND, #field, letter, offsetof(struct arguments, field), 0, 0, 0, what, help},
#include "tools/migrate/options.def"
};
enum { OPTIONS_COUNT = sizeof options / sizeof *options, HELP_COLUMN = 34 };

static bool name_equal(const char *field, const char *name, size_t n)
{
    if (strlen(field) != n)
        return false;
    for (size_t i = 0; i < n; i++)
        if (name[i] != (field[i] == '_' ? '-' : field[i]))
            return false;
    return true;
}

/* Where arg names an option: which; *value is what is attached to it or NULL, *sides a bit for each
 * server that it is for, *only that the name says which one. */
static const struct option *find(const char *arg, const char **value, unsigned *sides, bool *only)
{
    *value = NULL;
    *sides = 1 << FROM | 1 << TO;
    *only = false;
    if (arg[1] != '-') {
        for (int i = 0; i < OPTIONS_COUNT; i++)
            if (options[i].letter != 0 && options[i].letter == arg[1]) {
                *value = arg[2] ? arg + 2 : NULL;
                return &options[i];
            }
        return NULL;
    }
    const char *name = arg + 2;
    if (strncmp(name, "from-", 5) == 0 || strncmp(name, "to-", 3) == 0) {
        *sides = *name == 'f' ? 1 << FROM : 1 << TO;
        *only = true;
        name += *name == 'f' ? 5 : 3;
    }
    size_t n = strcspn(name, "=");
    if (name[n] == '=')
        *value = name + n + 1;
    for (int i = 0; i < OPTIONS_COUNT; i++)
        if (options[i].kind != TITLE && name_equal(options[i].field, name, n) &&
            (!*only || options[i].kind == LOGIN_KIND))
            return &options[i];
    return NULL;
}

static err_t take_option(const struct option *o, const char *value, unsigned sides, bool only,
                         struct migrate_options *out, struct migrate_options *specific,
                         struct fail *fail)
{
    void *field = (char *)out + o->offset;
    long number;
    switch (o->kind) {
    case FLAG_KIND: *(bool *)field = true; return OK;
    case TEXT_KIND: *(const char **)field = value; return OK;
    case NUMBER_KIND:
        if (!parse_int(value, o->least, o->most, &number))
            return fail_set(fail, ERR_CONFIG, "\"%s\" is no whole number from %lld to %lld", value,
                            (long long)o->least, (long long)o->most);
        *(int64_t *)field = number;
        return OK;
    case LOGIN_KIND:
        for (int side = FROM; side < SIDES; side++)
            if (sides & 1u << side)
                *(const char **)((char *)&(only ? specific : out)->login[side] + o->offset) = value;
        return OK;
    case TITLE: break;
    }
    return fail_set(fail, ERR_SERVER, "an option without kind");
}

/* An option of one server wins over the one for both. */
static void merge_logins(struct migrate_options *out, const struct migrate_options *specific)
{
    for (int i = 0; i < OPTIONS_COUNT; i++)
        for (int side = FROM; options[i].kind == LOGIN_KIND && side < SIDES; side++) {
            const char *v =
                *(const char *const *)((const char *)&specific->login[side] + options[i].offset);
            if (v)
                *(const char **)((char *)&out->login[side] + options[i].offset) = v;
        }
}

static bool asks_for_help(int args_count, const char *const *args)
{
    for (int i = 1; i < args_count; i++)
        if (strcmp(args[i], "--help") == 0 || strcmp(args[i], "-h") == 0)
            return true;
    return false;
}

/* The first of the names, which are all taken for keyspaces so far, are the servers. */
static err_t take_hosts(struct migrate_options *o, struct fail *fail)
{
    for (int side = o->sstables ? TO : FROM; side < SIDES; side++) {
        if (o->keyspaces_count == 0)
            return fail_set(fail, ERR_CONFIG, "%s; see --help",
                            o->sstables
                                ? "TO is missing: the server to copy to"
                                : "FROM and TO are missing: the servers to copy from and to");
        o->hosts[side] = *o->keyspaces++;
        o->keyspaces_count--;
    }
    if (o->sstables && (o->verify || o->mirror))
        return fail_set(fail, ERR_CONFIG, "%s compares two servers: it does not go with --sstables",
                        o->verify ? "--verify" : "--mirror");
    return o->tag && !o->sstables ? fail_set(fail, ERR_CONFIG, "--tag needs --sstables") : OK;
}

err_t migrate_options_parse(int args_count, const char *const *args, struct arena *a,
                            struct migrate_options *out, struct fail *fail)
{
    struct migrate_options specific = {0};
    *out = (struct migrate_options){.help = asks_for_help(args_count, args)};
    out->keyspaces = arena_array(a, const char *, (size_t)args_count + 1);
    for (int i = 0; i < OPTIONS_COUNT; i++)
        if (options[i].kind == NUMBER_KIND)
            *(int64_t *)((char *)out + options[i].offset) = options[i].fallback;
    bool only_names = false;
    for (int i = 1; i < args_count && !out->help; i++) {
        if (only_names || args[i][0] != '-') {
            out->keyspaces[out->keyspaces_count++] = args[i];
            continue;
        }
        if (strcmp(args[i], "--") == 0) {
            only_names = true;
            continue;
        }
        const char *value, *name = args[i];
        unsigned sides;
        bool only;
        const struct option *o = find(name, &value, &sides, &only);
        if (!o)
            return fail_set(fail, ERR_CONFIG, "%s is no option; --help lists them", name);
        if (o->what && !value && ++i < args_count)
            value = args[i];
        if (!o->what && value)
            return fail_set(fail, ERR_CONFIG, "%s: takes no value", name);
        if (o->what && !value)
            return fail_set(fail, ERR_CONFIG, "%s: a value is missing", name);
        struct fail why = {.arena = a};
        if (take_option(o, value ? value : "", sides, only, out, &specific, &why) != OK)
            return fail_set(fail, ERR_CONFIG, "%s: %.*s", name, BYTES_FMT(why.message));
    }
    merge_logins(out, &specific);
    return out->help ? OK : take_hosts(out, fail);
}

static void put_help(struct buf *out, const struct option *o)
{
    if (o->kind == TITLE) {
        buf_printf(out, "\n%s:\n", o->help);
        return;
    }
    size_t at = out->n;
    if (o->letter)
        buf_printf(out, "  -%c, --", o->letter);
    else
        buf_put_str(out, "      --");
    for (const char *p = o->field; *p; p++)
        buf_u8(out, *p == '_' ? '-' : (uint8_t)*p);
    if (o->what)
        buf_printf(out, " %s", o->what);
    size_t n = out->n - at;
    buf_printf(out, "%*s%s", n < HELP_COLUMN ? (int)(HELP_COLUMN - n) : 1, "", o->help);
    if (o->kind == NUMBER_KIND)
        buf_printf(out, " [%lld]", (long long)o->fallback);
    buf_u8(out, '\n');
}

void migrate_options_help(struct buf *out)
{
    buf_put_str(
        out, "helenus-migrate [OPTION]... FROM TO [KEYSPACE]...: copies schema and rows from a "
             "CQL server to another one while both serve\n"
             "helenus-migrate [OPTION]... --sstables DIRECTORY TO [KEYSPACE]...: copies them out "
             "of Cassandra's files to Helenus\n\n"
             "FROM and TO are HOST[:PORT], or several of one cluster with commas between them. "
             "Without a keyspace all are copied but the servers' own.\n\n"
             "A copy that was ended goes on where it was when it is started again. A run after "
             "it brings what was written meanwhile, and with --mirror what was deleted.\n");
    for (int i = 0; i < OPTIONS_COUNT; i++)
        put_help(out, &options[i]);
    buf_put_str(out, "\nAn option of \"Where\" is for both servers; --from-username, "
                     "--to-username and so on are for one.\n\n"
                     "Exit status: 0 all is copied, or equal; 1 something differs, was refused or "
                     "failed; 2 the command line.\n");
}
