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
        return fail_set(p->fail, ERR_CONFIG, "\"%s\" is not a whole number from %ld to %ld",
                        p->value, least, most);
    *(int64_t *)field = number;
    return OK;
}

static const struct options_syntax syntax = {
    .rows = options,
    .rows_count = sizeof options / sizeof *options,
    .has_end = true,
    .take = take_number,
    .unknown = "$A is not an option; --help lists the options",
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

/* Refuses an option that the source would ignore. */
static err_t check_export_options(const struct migrate_options *o, struct fail *fail)
{
    const struct {
        const char *name;
        bool is_given, is_for_exports;
    } rows[] = {{"--describe-table", o->describe_table != NULL, true},
                {"--table", o->table != NULL, true},
                {"--overwrite", o->overwrite, true},
                {"--allow-expiry", o->allow_expiry, true},
                {"--sstables", o->sstables != NULL, false},
                {"--verify", o->verify, false},
                {"--mirror", o->mirror, false},
                {"--allow-unmasked-values", o->allow_unmasked_values, false},
                {"--consistency", o->consistency != NULL, false},
                {"--latency", o->has_latency, false},
                {"a keyspace", o->keyspaces_count > 0, false}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].is_given && rows[i].is_for_exports != (o->dynamodb_export != NULL))
            return fail_set(fail, ERR_CONFIG, "%s %s --dynamodb-export", rows[i].name,
                            rows[i].is_for_exports ? "needs" : "cannot be given with");
    return OK;
}

/* The first of the names, which are all taken for keyspaces so far, are the servers. */
static err_t take_hosts(struct migrate_options *o, struct fail *fail)
{
    bool reads_files = o->sstables || o->dynamodb_export;
    for (int side = reads_files ? TO : FROM; side < SIDES; side++) {
        if (o->keyspaces_count == 0)
            return fail_set(fail, ERR_CONFIG, "%s; see --help",
                            reads_files
                                ? "TO is missing: the server to copy to"
                                : "FROM and TO are missing: the servers to copy from and to");
        o->hosts[side] = *o->keyspaces++;
        o->keyspaces_count--;
    }
    TRY(check_export_options(o, fail));
    if (o->allow_reappearing_rows && !o->sstables)
        return fail_set(fail, ERR_CONFIG, "--allow-reappearing-rows needs --sstables");
    if (o->allow_changed_expiry && reads_files)
        return fail_set(fail, ERR_CONFIG, "--allow-changed-expiry is for a copy between servers");
    if ((o->sstables || o->schema_only) && (o->verify || o->mirror))
        return fail_set(fail, ERR_CONFIG, "%s compares two servers and cannot be used with %s",
                        o->verify ? "--verify" : "--mirror",
                        o->sstables ? "--sstables" : "--schema-only");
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
        else
            out->has_latency |= p.option->offset == offsetof(struct migrate_options, latency);
    }
    merge_login(&out->login[FROM], &out->both);
    merge_login(&out->login[TO], &out->both);
    return take_hosts(out, fail);
}

void migrate_options_help(struct buf *out)
{
    buf_put_str(out, "helenus-migrate [OPTION]... FROM TO [KEYSPACE]...: copies the schema and "
                     "rows from one running CQL cluster to another\n"
                     "helenus-migrate [OPTION]... --sstables DIRECTORY TO [KEYSPACE]...: copies "
                     "them from Cassandra's SSTables to Helenus\n"
                     "helenus-migrate [OPTION]... --dynamodb-export LOCATION TO: imports the "
                     "exports of a DynamoDB table into Helenus\n\n"
                     "FROM is the source and TO is the target. Each is HOST[:PORT], or a "
                     "comma-separated list of nodes of\none cluster. If no keyspace is given, all "
                     "keyspaces except the system keyspaces are copied.\n\n"
                     "An interrupted copy resumes where it stopped when you run the same command "
                     "again. A further run\ncopies what was written in the meantime. With "
                     "--mirror, it also deletes rows. Rows that cannot be\ncopied safely are left "
                     "alone, and are listed on standard output. Rows that the target refuses are "
                     "listed in a file.\n");
    options_put_help(out, &syntax, HELP_COLUMN);
    buf_put_str(out,
                "\nThe login, TLS and timeout options apply to both clusters. To set one for a "
                "single cluster, prefix\nits name with from- or to-, as in --from-username.\n\n"
                "Exit status: 0 if everything was copied or is equal, 1 if something differs, was "
                "rejected or failed,\n2 for an invalid command line.\n");
}
