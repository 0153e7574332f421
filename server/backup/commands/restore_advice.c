/* Names the DROP and TRUNCATE statements that a restore may be meant to undo, each with a command
 * that gets the rows from before it. See restore_source.h. */
#include "server/backup/commands/restore_plan.h"
#include "server/backup/commands/restore_source.h"

enum {
    STATEMENTS_MAX = 5,
    /* The name of a copy begins with so much of the original's, which leaves room for a suffix. */
    STEM_BYTES_MAX = 32,
};

static struct bytes keyspace_of(const struct table_change *c)
{
    return bytes_of(c->table, strcspn(c->table, "."));
}

const char *restore_advice_describe(struct job *j, const struct table_change *c)
{
    static const char *const verbs[] = {[TABLE_TRUNCATED] = "truncated (TRUNCATE)",
                                        [TABLE_DROPPED] = "dropped (DROP TABLE)",
                                        [TABLE_KEYSPACE_DROPPED] = "dropped (DROP KEYSPACE)"};
    struct bytes name = c->kind == TABLE_KEYSPACE_DROPPED ? keyspace_of(c) : bytes_str(c->table);
    return (const char *)arena_printf(j->arena, "%.*s was %s at %s", BYTES_FMT(name),
                                      verbs[c->kind], backup_time_text(j->arena, c->ms))
        .p;
}

/* Appends a space and the word, which is quoted if a shell needs that. */
static void put_word(struct buf *out, const char *word)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/";
    const char *quote = word[strspn(word, plain)] ? "'" : "";
    buf_printf(out, " %s", quote);
    for (; *word; word++)
        buf_put_bytes(out, *word == '\'' ? bytes_str("'\\''") : bytes_of(word, 1));
    buf_put_str(out, quote);
}

/* Appends nothing if the value is NULL. */
static void put_option(struct buf *out, const char *option, const char *value)
{
    if (value) {
        put_word(out, option);
        put_word(out, value);
    }
}

/* Returns a name for the copy of a keyspace or table that neither exists nor is in `taken`, and
 * adds it there. */
static const char *choose_name(struct job *j, const char *source, struct names *taken)
{
    const struct schema *is = control_view(j->admin->control)->schema;
    const char *dot = strchr(source, '.');
    int stem_bytes = (dot ? (int)(dot + 1 - source) : 0) + STEM_BYTES_MAX;
    struct bytes name = arena_printf(j->arena, "%.*s_before", stem_bytes, source);
    for (unsigned n = 2; names_have(taken, name) || schema_keyspace(is, name) ||
                         admin_find_table(is, (const char *)name.p);
         n++)
        name = arena_printf(j->arena, "%.*s_before%u", stem_bytes, source, n);
    names_add(taken, name);
    return (const char *)name.p;
}

/* The command restores a copy, so it works whatever has been written to the source since. */
static struct bytes advise(const struct restore_source *s, struct job *j,
                           const struct table_change *c, const char *source, struct names *taken)
{
    struct restore_scope before =
        restorable_narrow(&s->scope, arena_cstr(j->arena, keyspace_of(c)), j->arena);
    before.tag = NULL;
    before.until_ms = c->ms;
    const struct catalog_entry *backup = restorable_newest_backup(&before);
    struct backup_cluster *clusters;
    struct buf text = buf_in(j->arena);
    buf_put_str(&text, restore_advice_describe(j, c));
    if (backup == NULL) {
        buf_put_str(&text, ", before the oldest backup had ended");
        return buf_bytes(&text);
    }
    bool has_moment = restorable_base_for(&before, c->ms) != NULL;
    buf_printf(&text, ". For a copy of the %s before that, run: nodetool restorebackup",
               has_moment ? "moment" : "last backup");
    put_option(&text, has_moment ? "--time" : "-t",
               has_moment ? backup_time_text(j->arena, c->ms) : backup->tag);
    put_option(&text, "--into", choose_name(j, source, taken));
    if (restorable_clusters(&s->catalog, j->arena, &clusters) > 1)
        put_option(&text, "--cluster", s->scope.cluster.id);
    put_option(&text, "--key-file", admin_text(j->request, "key_file"));
    put_option(&text, "--replication", admin_text(j->request, "replication"));
    put_option(&text, "-cl", admin_text(j->request, "consistency"));
    put_word(&text, j->io.place.location);
    put_word(&text, source);
    return buf_bytes(&text);
}

/* Returns the dropped keyspace if all of it is wanted, and otherwise the table. */
static const char *source_of(struct job *j, const struct table_change *c)
{
    bool is_whole = j->asked.count == 0 || names_have(&j->asked, keyspace_of(c));
    return is_whole && c->kind == TABLE_KEYSPACE_DROPPED ? arena_cstr(j->arena, keyspace_of(c))
                                                         : c->table;
}

void restore_advice_make(struct restore_source *s, struct job *j)
{
    const char *into = admin_text(j->request, "into");
    const struct table_change *last = NULL;
    struct names taken = names_in(j->arena);
    size_t count = 0;
    s->advice = names_in(j->arena);
    if (into)
        names_add(&taken, bytes_str(into));
    for (size_t i = s->survey.changes_count; i-- > 0;) {
        const struct table_change *c = &s->survey.changes[i];
        if (restore_target_name(j, c->table) == NULL ||
            (last && last->ms == c->ms && strcmp(source_of(j, last), source_of(j, c)) == 0))
            continue;
        last = c;
        if (++count <= STATEMENTS_MAX)
            names_add(&s->advice, advise(s, j, c, source_of(j, c), &taken));
    }
    if (count > STATEMENTS_MAX)
        names_add(&s->advice,
                  arena_printf(j->arena, "%zu earlier DROP or TRUNCATE statements are not shown",
                               count - STATEMENTS_MAX));
}

void restore_advice_add_to_failure(const struct restore_source *s, struct job *j)
{
    if (j->err == OK || j->err == ERR_UNAUTHORIZED)
        return;
    names_for_each (text, &s->advice)
        j->why = arena_printf(j->arena, "%.*s\n%s", BYTES_FMT(j->why), text);
}
