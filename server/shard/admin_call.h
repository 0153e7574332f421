/* VERB_ADMIN: what the admin interface (server/admin) asks of a shard, or a shard of another, in
 * the node. Arguments and results are JSON, so that a new call is one row of admin_calls.def and
 * one function. What a part of the shard answers has no function there. The reply may come at once
 * or later. Not for hot paths.
 *
 * Lent like every message: the sender makes args and owns everything; the receiver makes result,
 * which the sender frees (json_decref()). Only one side at a time touches the objects, so jansson's
 * plain reference counts serve. */
#ifndef SERVER_SHARD_ADMIN_CALL_H
#define SERVER_SHARD_ADMIN_CALL_H

#include "cql/base/utf8.h"
#include "cql/types/value.h"
#include "server/message/gather.h"

#include <jansson.h>

static inline int json_put_part(const char *p, size_t n, void *out)
{
    buf_put(out, p, n);
    return 0;
}
/* Appends an object or an array as text, with flags of jansson. False if it is NULL. */
static inline bool json_put(struct buf *out, const json_t *v, size_t flags)
{
    return json_dump_callback(v, json_put_part, out, flags) == 0;
}

/* These read a member of an object. What is missing or of another type is NULL or 0. */
static inline const char *text_at(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}
static inline json_int_t number_at(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

/* Adds to a number in an object. A missing one counts as 0, and an overflow wraps around. */
static inline void add_number(json_t *o, const char *key, json_int_t more)
{
    uint64_t sum = (uint64_t)number_at(o, key) + (uint64_t)more;
    json_object_set_new(o, key, json_integer((json_int_t)sum));
}

/* Returns a JSON string. A client's text need not be well-formed UTF-8, so it is repaired. */
static inline json_t *json_of_text(struct bytes text)
{
    struct buf repaired = {0};
    utf8_put_repaired(&repaired, text);
    json_t *s = json_stringn((const char *)buf_bytes(&repaired).p, repaired.n);
    buf_free(&repaired);
    return s;
}

static inline json_t *json_of_uuid(const struct uuid *u)
{
    struct buf text = {0};
    uuid_print(u->b, &text);
    json_t *s = json_of_text(buf_bytes(&text));
    buf_free(&text);
    return s;
}

/* Returns "127.0.0.1:7000", or null when there is no address. */
static inline json_t *json_of_address(struct address a)
{
    char text[ADDRESS_TEXT_MAX];
    if (address_is_none(a))
        return json_null();
    address_format(a, text);
    return json_string(text);
}

/* Returns a member of an object, which make() adds if it is missing. The reference is borrowed. */
json_t *json_member(json_t *o, const char *key, json_t *(*make)(void));
/* Does the same for the object under "keyspace.table". */
json_t *json_of_table_in(json_t *o, const struct table *t);

/* Returns the table "keyspace.table", or NULL. name may be NULL. */
static inline const struct table *admin_find_table(const struct schema *s, const char *name)
{
    const char *dot = name ? strchr(name, '.') : NULL;
    return dot ? schema_table(s, bytes_of(name, (size_t)(dot - name)), bytes_str(dot + 1)) : NULL;
}

enum admin_call_kind {
#define X(name, text, function) ADMIN_##name,
#define PART(name, text)        ADMIN_##name,
#include "server/shard/admin_calls.def"
#undef PART
#undef X
    ADMIN_CALLS
};

struct message_admin {
    struct message head;
    enum admin_call_kind call;
    /* The sender's own. */
    void *owner;
    /* An object, or NULL. */
    json_t *args;
    /* Reply: any value, or NULL. */
    json_t *result;
    /* Reply of calls that answer with a struct of their own, in the arena. Of others:
     * bytes that the asker lends with the question. */
    struct bytes data;
    /* The question or the reply of calls that need only one number. */
    uint64_t number;
    struct arena arena;
    /* Reply: what went wrong, if err is not OK. Its strings are in the arena. */
    struct fail fail;
};

/* Asks as gather_ask() does. Each copy gets its own arena and its own copy of question.args, whose
 * reference is taken over. */
void admin_gather(struct gather *g, struct message_admin question, const uint16_t *to,
                  uint32_t count, struct message_queue *out);
void admin_gather_free(struct gather *g);

struct shard;
/* A function of admin_calls.def answers now (message_reply(&s->out, &m->head, err)), or keeps m
 * until it can. */
typedef void admin_function(struct shard *s, struct message_admin *m);
#define X(name, text, function) admin_function function;
#define PART(name, text)
#include "server/shard/admin_calls.def"
#undef PART
#undef X
/* Has the question answered by its function, or by a part of the shard. */
void shard_admin(struct shard *s, struct message_admin *m);

#endif
