/* See query_log.h. */
#include "server/execute/query_log.h"

#include "cql/wire/query_record.h"
#include "server/execute/execute_priv.h"
#include "server/execute/logged_text.h"

static struct recorded_statement *begin(struct request *r, enum query_record_kind kind,
                                        const struct query_params *p, uint16_t count)
{
    r->logged = arena_new(&r->arena, struct query_record);
    *r->logged = (struct query_record){
        .kind = kind,
        .params = *p,
        .count = count,
        .statements = arena_array(&r->arena, struct recorded_statement, count)};
    r->logged->params.timestamp_us = r->env.timestamp_us;
    return r->logged->statements;
}

void query_log_begin(struct request *r, const struct query_params *p, bool is_prepared)
{
    enum query_record_kind kind = QUERY_RECORD_WRITE;
    switch (r->statement->kind) {
    case STATEMENT_USE: /* each line has its own keyspace */
    case STATEMENT_ACCESS:
    case STATEMENT_ACCESS_LIST: return;
    case STATEMENT_SELECT:
    case STATEMENT_DESCRIBE:
        kind = p->paging_state.n ? QUERY_RECORD_NEXT_PAGE : QUERY_RECORD_READ;
        break;
    case STATEMENT_TRUNCATE:
    case STATEMENT_DDL: kind = QUERY_RECORD_DDL; break;
    case STATEMENT_MODIFY:
    case STATEMENT_BATCH:
    case STATEMENT_TRANSACTION: break;
    }
    *begin(r, kind, p, 1) = (struct recorded_statement){
        is_prepared, .values_count = r->env.values_count, .values = r->env.values};
}

void query_log_begin_batch(struct request *r, const struct request_batch *b)
{
    struct recorded_statement *all = begin(r, b->type, &b->params, b->count);
    for (uint16_t i = 0; i < b->count; i++)
        all[i] = (struct recorded_statement){b->items[i].prepared,
                                             .values_count = b->items[i].values_count,
                                             .values = b->items[i].values};
}

/* Returns false if the statement may contain the hash of a password. */
static bool set_text(struct request *r, struct recorded_statement *out, const struct statement *s)
{
    struct logged_text logged = logged_text(s, s->ast->text, &r->arena);
    out->text = logged.text;
    out->keyspace = s->is_qualified ? BYTES_NULL : s->keyspace;
    return logged.is_replayable;
}

static bool set_texts(struct request *r, struct query_record *record)
{
    if (!r->is_batch)
        return set_text(r, record->statements, r->statement);
    const struct kept_statement *k = r->kept; /* the last statement comes first */
    size_t bytes = 0;
    for (uint16_t i = record->count; i-- > 0; k = k->next) {
        record->statements[i].text = k->statement->ast->text;
        bytes += record->statements[i].text.n;
    }
    /* set_text() may copy each text. A record that is too large is dropped anyway. */
    k = r->kept;
    for (uint16_t i = record->count; bytes <= QUERY_RECORD_BYTES_MAX && i-- > 0; k = k->next)
        if (!set_text(r, &record->statements[i], k->statement))
            return false;
    return true;
}

/* A small batch can name a long prepared statement many times. */
static size_t bytes_in(const struct query_record *record)
{
    size_t bytes = 0;
    for (uint16_t i = 0; i < record->count; i++) {
        const struct recorded_statement *s = &record->statements[i];
        bytes += s->keyspace.n + s->text.n;
        for (uint16_t k = 0; k < s->values_count; k++)
            bytes += 1 + (bytes_is_unset(s->values[k]) ? 0 : s->values[k].n);
    }
    return bytes;
}

void query_log_succeeded(struct request *r)
{
    struct execute_host *h = r->host;
    size_t bytes_max = h->limits->query_log_bytes_max;
    if (!query_log_is_on(h) || !set_texts(r, r->logged))
        return;
    if (h->queries.n >= bytes_max && h->limits->query_log_blocks)
        h->write_queries(h);
    if (h->queries.n >= bytes_max || bytes_in(r->logged) > QUERY_RECORD_BYTES_MAX) {
        h->queries_lost++;
        return;
    }
    r->logged->answered_us = h->now.wall.us;
    r->logged->duration_us =
        h->now.wall.us > r->env.now.wall.us ? h->now.wall.us - r->env.now.wall.us : 0;
    query_record_put(&h->queries, r->logged);
}
