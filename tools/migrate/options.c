/* One list of options (options.def) for the parser and --help: see options.h. */
#include "tools/migrate/options.h"

#include "client/options/options.h"

#define AT(field) .offset = offsetof(struct migrate_options, field)
static const struct option_row options[] = {
#define SECTION(title)                  {.help = title},
#define FLAG(field, letter, help)       {#field, letter, OPTION_FLAG, NULL, help, AT(field)},
#define TEXT(field, letter, what, help) {#field, letter, OPTION_TEXT, what, help, AT(field)},
#define NUMBER(field, letter, least, most, fallback, what, help) \
    {#field, letter, OPTION_OWN, what, help, AT(field), #fallback, least, most},
#define LOGIN(field, letter, what, help)                               \
    {#field, letter, OPTION_TEXT, what, help, AT(both.field)},         \
        {"from_" #field, 0, OPTION_TEXT, what, AT(login[FROM].field)}, \
        {"to_" #field, 0, OPTION_TEXT, what, AT(login[TO].field)},
#include "tools/migrate/options.def"
};
enum { HELP_COLUMN = 34 };

static err_t take_number(struct options_parser *p, void *field)
{
    long number, least = (long)p->option->least, most = (long)p->option->most;
    if (!parse_int(p->value, least, most, &number))
        return fail_set(p->fail, ERR_CONFIG, "\"%s\" is no whole number from %ld to %ld", p->value,
                        least, most);
    *(int64_t *)field = number;
    return OK;
}

static const struct options_syntax syntax = {
    .rows = options,
    .rows_count = sizeof options / sizeof *options,
    .has_end = true,
    .take = take_number,
    .unknown = "$A is no option; --help lists them",
    .takes_none = "$A: takes no value",
    .missing = "$A: a value is missing",
    .wrong = "$A: $T",
};

/* An option of one server wins over the one for both. */
static void merge_login(struct arguments *login, const struct arguments *both)
{
#define X(field, ...) login->field = login->field ? login->field : both->field;
#include "client/shell/options.def"
#undef X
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
    *out =
        (struct migrate_options){.keyspaces = arena_array(a, const char *, (size_t)args_count + 1)};
    struct options_parser p = options_begin(&syntax, args_count - 1, args + 1, out, fail);
    out->help = options_mention(&p, "--help -h");
    if (out->help)
        return OK;
    while (options_remain(&p)) {
        TRY(options_next(&p));
        if (p.option == NULL)
            out->keyspaces[out->keyspaces_count++] = p.arg;
    }
    merge_login(&out->login[FROM], &out->both);
    merge_login(&out->login[TO], &out->both);
    return take_hosts(out, fail);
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
    options_put_help(out, &syntax, HELP_COLUMN);
    buf_put_str(out, "\nAn option of \"Where\" is for both servers; --from-username, "
                     "--to-username and so on are for one.\n\n"
                     "Exit status: 0 all is copied, or equal; 1 something differs, was refused or "
                     "failed; 2 the command line.\n");
}
