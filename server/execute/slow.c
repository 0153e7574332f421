/* The statements that took longer than slow_query_log_timeout, for the node's page. Those that
 * differ only in their values count as one, and no value is kept: who may see the page need not be
 * allowed to read the tables. A shard has room for SLOW_KEPT; the one that was slow longest ago
 * makes way. */
#include "cql/lang/redact.h"
#include "server/execute/execute_priv.h"
#include "server/execute/logged_text.h"

#include <stdlib.h>

enum { SLOW_KEPT = 16, SLOW_TEXT_BYTES = 400 };

struct slow_log {
    struct slow_entry {
        uint64_t serial; /* of the statement that was counted last: it need not be read again */
        bool in_batch;
        struct buf text, keyspace;
        uint64_t count;
        int64_t max_us;
        struct mono_us last;
    } entries[SLOW_KEPT];
};

static struct slow_entry *entry_of(struct slow_log *log, struct request *r,
                                   const struct statement *s, bool in_batch)
{
    struct slow_entry *const end = log->entries + SLOW_KEPT, *oldest = log->entries;
    for (struct slow_entry *e = log->entries; e < end; e++)
        if (e->count && e->serial == s->serial && e->in_batch == in_batch)
            return e;
    struct bytes text = cql_without_values(logged_text(s, s->ast->text, &r->arena).text,
                                           SLOW_TEXT_BYTES, &r->arena),
                 keyspace = s->table ? s->table->keyspace : bytes_str("");
    for (struct slow_entry *e = log->entries; e < end; e++) {
        if (e->count && e->in_batch == in_batch && bytes_equal(buf_bytes(&e->text), text) &&
            bytes_equal(buf_bytes(&e->keyspace), keyspace))
            return e;
        if (e->last.us < oldest->last.us)
            oldest = e;
    }
    *oldest = (struct slow_entry){
        .in_batch = in_batch, .text = oldest->text, .keyspace = oldest->keyspace};
    oldest->text.n = oldest->keyspace.n = 0;
    buf_put_bytes(&oldest->text, text);
    buf_put_bytes(&oldest->keyspace, keyspace);
    return oldest;
}

void slow_note(struct request *r)
{
    struct execute_host *h = r->host;
    bool in_batch = r->is_batch;
    const struct statement *s = in_batch && r->kept ? r->kept->statement : r->statement;
    if (s == NULL || (h->slow == NULL && (h->slow = calloc(1, sizeof *h->slow)) == NULL))
        return;
    struct slow_entry *e = entry_of(h->slow, r, s, in_batch);
    int64_t us = h->now.mono.us - r->started.us;
    e->serial = s->serial;
    e->count++;
    e->max_us = us > e->max_us ? us : e->max_us;
    e->last = h->now.mono;
}

void slow_log_free(struct execute_host *h)
{
    for (size_t i = 0; h->slow && i < SLOW_KEPT; i++) {
        buf_free(&h->slow->entries[i].text);
        buf_free(&h->slow->entries[i].keyspace);
    }
    free(h->slow);
}

void execute_list_slow(struct execute_host *h,
                       void (*row)(void *ctx, const struct slow_statement *i), void *ctx)
{
    for (size_t i = 0; h->slow && i < SLOW_KEPT; i++) {
        const struct slow_entry *e = &h->slow->entries[i];
        if (e->count)
            row(ctx, &(struct slow_statement){.text = buf_bytes(&e->text),
                                              .keyspace = buf_bytes(&e->keyspace),
                                              .in_batch = e->in_batch,
                                              .count = e->count,
                                              .max_us = e->max_us,
                                              .ago_us = h->now.mono.us - e->last.us});
    }
}
