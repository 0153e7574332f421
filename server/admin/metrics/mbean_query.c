/* See mbean_query.h. */
#include "server/admin/metrics/mbean_query.h"

static const char *const keys[PROPERTIES] = {"type", "path", "keyspace", "scope", "name"};

static bool add_property(struct mbean_query *q, struct bytes text)
{
    if (bytes_equal_str(text, "*")) {
        q->allows_more_keys = true;
        return true;
    }
    const uint8_t *equals = memchr(text.p, '=', text.n);
    if (equals == NULL || equals == text.p)
        return false;
    struct bytes key = bytes_of(text.p, (size_t)(equals - text.p));
    for (int i = 0; i < PROPERTIES; i++)
        if (bytes_equal_str(key, keys[i])) {
            bool is_new = bytes_is_null(q->wanted[i]);
            q->wanted[i] = bytes_skip(text, key.n + 1);
            return is_new;
        }
    q->has_unknown_key = true;
    return true;
}

bool mbean_query_begin(struct mbean_query *q, const struct mbeans *all, const char *name,
                       int64_t *steps_left)
{
    const char *at = strchr(name, ':');
    if (at == NULL)
        return false;
    *q = (struct mbean_query){.domain = bytes_of(name, (size_t)(at - name)),
                              .is_pattern = name[strcspn(name, "*?")] != 0,
                              .all = all,
                              .steps_left = steps_left};
    while (*at++) {
        size_t n = strcspn(at, ",");
        if (!add_property(q, bytes_of(at, n)))
            return false;
        at += n;
    }
    return true;
}

/* After a mismatch, only the last star needs to take another character. */
static bool matches(const struct mbean_query *q, struct bytes pattern, const char *text)
{
    const char *retry = NULL;
    for (size_t at = 0, after_star = 0; --*q->steps_left >= 0;) {
        if (at < pattern.n && pattern.p[at] == '*') {
            after_star = ++at;
            retry = text;
        } else if (*text == 0) {
            return at == pattern.n;
        } else if (at < pattern.n && (pattern.p[at] == '?' || pattern.p[at] == (uint8_t)*text)) {
            at++;
            text++;
        } else if (retry) {
            at = after_star;
            text = ++retry;
        } else {
            break;
        }
    }
    return false;
}

static bool take_property(struct mbean_query *q, int property, const char *value)
{
    q->properties[property] = value;
    if (bytes_is_null(q->wanted[property]))
        return *value == 0 || q->allows_more_keys;
    return *value && matches(q, q->wanted[property], value);
}

static bool take_owner(struct mbean_query *q, const struct mbean_owner *o, bool is_old_type)
{
    q->values = mbean_values(o, q->row);
    return q->values && (!is_old_type || o->key.owner & (OF_TABLE | OF_ALL_TABLES)) &&
           take_property(q, PROPERTY_SCOPE, o->key.scope) &&
           take_property(q, PROPERTY_KEYSPACE, o->key.keyspace) &&
           take_property(q, PROPERTY_PATH, o->key.path) &&
           take_property(q, PROPERTY_TYPE,
                         is_old_type ? "ColumnFamily" : mbean_type(q->row, o->key.owner));
}

bool mbean_query_next(struct mbean_query *q)
{
    for (; !q->has_unknown_key && q->pass / 2 < MBEAN_ROWS; q->pass++, q->next_owner = 0) {
        q->row = &mbean_rows[q->pass / 2];
        if (q->row->kind == MBEAN_ESTIMATES)
            continue;
        if (q->next_owner == 0 && !(take_property(q, PROPERTY_NAME, q->row->name) &&
                                    matches(q, q->domain, mbean_domain(q->row))))
            continue;
        while (q->next_owner < q->all->count && --*q->steps_left >= 0)
            if (take_owner(q, q->all->owners[q->next_owner++], q->pass % 2))
                return true;
    }
    return false;
}

void mbean_query_put_keys(const struct mbean_query *q, bool is_canonical, struct buf *out)
{
    static const int canonical[PROPERTIES] = {PROPERTY_KEYSPACE, PROPERTY_NAME, PROPERTY_PATH,
                                              PROPERTY_SCOPE, PROPERTY_TYPE};
    for (int i = 0; i < PROPERTIES; i++) {
        int k = is_canonical ? canonical[i] : i;
        if (*q->properties[k] == 0)
            continue;
        buf_put_str(out, keys[k]);
        buf_u8(out, '=');
        buf_put_str(out, q->properties[k]);
        buf_u8(out, ',');
    }
    out->n--;
}
