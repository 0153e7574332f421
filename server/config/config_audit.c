/* The options of the audit log and of the full query log. */
#include "server/config/config.h"
#include "server/config/config_values.h"

#include <string.h>

static const char *option(struct config_values *v, const char *name)
{
    return arena_cstr(v->a, arena_printf(v->a, "audit_logging_options.%s", name));
}

/* Words set apart by commas. */
static const struct bytes *words(struct config_values *v, const char *name, size_t *count)
{
    const char *text = config_text(v, option(v, name));
    struct bytes rest = bytes_str(text ? text : "");
    struct bytes *out = arena_array(v->a, struct bytes, rest.n + 1);
    *count = 0;
    while (rest.n) {
        const uint8_t *comma = memchr(rest.p, ',', rest.n);
        struct bytes word = bytes_of(rest.p, comma ? (size_t)(comma - rest.p) : rest.n);
        rest = bytes_skip(rest, word.n + (comma != NULL));
        while (word.n && word.p[0] == ' ')
            word = bytes_skip(word, 1);
        while (word.n && word.p[word.n - 1] == ' ')
            word.n--;
        if (word.n)
            out[(*count)++] = word;
    }
    return out;
}

static struct audit_filter filter(struct config_values *v, const char *included,
                                  const char *excluded)
{
    struct audit_filter f;
    f.included = words(v, included, &f.included_count);
    f.excluded = words(v, excluded, &f.excluded_count);
    return f;
}

static struct log_files files_of(struct config_values *v, const char *group, const char *directory)
{
#define NAME(name) arena_cstr(v->a, arena_printf(v->a, "%s.%s", group, name))
#define TEXT(name) (config_text(v, NAME(name)) ? config_text(v, NAME(name)) : "")
    const char *cycle = TEXT("roll_cycle");
    return (struct log_files){.directory = TEXT(directory),
                              .cycle = strstr(cycle, "DAILY")    ? ROLL_DAILY
                                       : strstr(cycle, "MINUTE") ? ROLL_MINUTELY
                                                                 : ROLL_HOURLY,
                              .bytes_max = config_number(v, NAME("max_log_size")),
                              .archive_command = TEXT("archive_command"),
                              .archive_retries_max = config_number(v, NAME("max_archive_retries")),
                              .block = config_number(v, NAME("block")) != 0,
                              .waiting_bytes_max = config_number(v, NAME("max_queue_weight"))};
#undef TEXT
#undef NAME
}

static void put_head(struct buf *out, struct wall_us at)
{
    char head[LOG_HEAD_BYTES];
    buf_put(out, head, (size_t)log_cassandra_head(LOG_LEVEL_INFO, at.us, "FileAuditLogger", head));
}

void config_set_audit(struct config_values *v, struct config *c)
{
    const char *class = config_text(v, option(v, "logger.class_name")),
               *dot = class ? strrchr(class, '.') : NULL;
    struct audit_options *a = &c->audit;
    a->enabled = config_number(v, option(v, "enabled")) != 0 && strcmp(dot     ? dot + 1
                                                                       : class ? class
                                                                               : "",
                                                                       "NoOpAuditLogger") != 0;
    a->files = files_of(v, "audit_logging_options", "audit_logs_dir");
    a->session = (struct execute_audit){
        .keyspaces = filter(v, "included_keyspaces", "excluded_keyspaces"),
        .categories = filter(v, "included_categories", "excluded_categories"),
        .users = filter(v, "included_users", "excluded_users"),
        .waiting_bytes_max = (size_t)a->files.waiting_bytes_max};
    a->has_one_name = c->log_format == LOG_FORMAT_CASSANDRA;
    a->session.put_head = a->has_one_name ? put_head : NULL;
    if (a->enabled)
        c->access.audit = &a->session;
    c->query_log = files_of(v, "full_query_logging_options", "log_dir");
}
