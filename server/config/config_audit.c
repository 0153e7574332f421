/* audit_logging_options of helenus.yaml: what audit_file.h is to do. */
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

static enum audit_cycle cycle_of(const char *text)
{
    return strstr(text, "DAILY")    ? AUDIT_DAILY
           : strstr(text, "MINUTE") ? AUDIT_MINUTELY
                                    : AUDIT_HOURLY;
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
    a->directory = config_text(v, option(v, "audit_logs_dir"));
    a->cycle = cycle_of(config_text(v, option(v, "roll_cycle")));
    a->bytes_max = config_number(v, option(v, "max_log_size"));
    a->archive_command = config_text(v, option(v, "archive_command"));
    a->archive_retries_max = config_number(v, option(v, "max_archive_retries"));
    a->session = (struct execute_audit){
        .keyspaces = filter(v, "included_keyspaces", "excluded_keyspaces"),
        .categories = filter(v, "included_categories", "excluded_categories"),
        .users = filter(v, "included_users", "excluded_users"),
        .block = config_number(v, option(v, "block")) != 0,
        .waiting_bytes_max = (size_t)config_number(v, option(v, "max_queue_weight"))};
    a->has_one_name = c->log_format == LOG_FORMAT_CASSANDRA;
    a->session.put_head = a->has_one_name ? put_head : NULL;
    if (a->enabled)
        c->access.audit = &a->session;
}
