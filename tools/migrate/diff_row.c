/* Gathers the facts about a row and its columns, and carries out the decisions: see diff.h.
 *
 * A row's value in the baseline has an entry for the row, and one for each column that is not null:
 *
 *   entry = tag be32, from varint, (from XOR to) varint, expires_s varint */
#include "tools/migrate/diff_priv.h"

#include "cql/base/hash.h"
#include "tools/migrate/decide.h"

#include <xxhash.h>

/* Hashes with a meaning. DIVERGED equals no value, so a change at TO stays known even if a client
 * later restores the old value. */
enum { ABSENT = 0, PRESENT = 1, DIVERGED = 2 };
/* TTLs are rounded to seconds, so the two sides do not expire a cell at quite the same time. */
enum { EXPIRY_SLACK_S = 3 };

struct entry {
    uint32_t tag;       /* the CRC32C of the column's name; 0 for the row */
    uint64_t from, to;  /* hashes of the value on each side */
    uint64_t expires_s; /* when FROM's last cell expires; 0: never */
};

/* A column, or the row. */
struct item {
    struct entry old, now;
    uint64_t copied; /* now.to after a copy */
    struct facts facts;
    enum decision decision;
    unsigned found;
};

struct comparison {
    struct pair p;
    enum column_kind kind;
    uint16_t first, count; /* of the columns */
    struct item row, *columns;
    struct cur entries; /* those after the one that was found last */
    struct cell oldest; /* of FROM's cells */
    int64_t newest_us;  /* of TO's cells */
    bool has_cells[SIDES];
    bool has_expired; /* a value of FROM has expired since it was read */
    bool has_lasting; /* a cell of FROM has no TTL */
};

/* --- Entries ---------------------------------------------------------------------------------- */

/* Write times count too, so that a client's write of the same value is seen. Those of a counter do
 * not, because TO chooses them. */
static uint64_t hash_cells(const struct table *t, const struct column *c, enum side side,
                           struct cells cells)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < cells.count; i++) {
        const struct cell *one = &cells.p[i];
        uint8_t rest[10];
        store_be64(rest, t->counters || c->timeless[side] ? 0 : (uint64_t)one->time_us);
        store_be16(rest + 8, one->index);
        hash = XXH64(one->key.p, one->key.n, hash);
        hash = XXH64(one->value.p, one->value.n, hash);
        hash = XXH64(rest, sizeof rest, hash);
    }
    return cells.count ? hash >> 8 | UINT64_C(1) << 55 : ABSENT;
}

/* Entries are usually asked for in their order, so the search begins after the last one found. */
static struct entry find_entry(struct comparison *x, uint32_t tag)
{
    struct cur c = x->entries;
    for (int turn = 0; turn < 2; turn++, c = cur_of(x->p.rules->baseline))
        while (cur_ok(&c) && !cur_at_end(&c)) {
            struct entry e = {.tag = cur_be32(&c)};
            e.from = cur_varint(&c);
            e.to = cur_varint(&c) ^ e.from;
            e.expires_s = cur_varint(&c);
            if (e.tag == tag) {
                x->entries = c;
                return e;
            }
        }
    return (struct entry){.tag = tag};
}

static void put_entry(const struct item *it, bool is_written, struct buf *out)
{
    struct entry e = it->old;
    if (it->decision == COPY && (is_written || it->facts.is_equal)) {
        e = it->now;
        e.to = is_written ? it->copied : e.to;
    } else if (it->facts.to_changed || (it->decision == UNDECIDED && it->facts.is_unknown)) {
        e.to = DIVERGED;
    }
    if (e.from == ABSENT && e.to == ABSENT)
        return;
    buf_be32(out, e.tag);
    buf_varint(out, e.from);
    buf_varint(out, e.from ^ e.to);
    buf_varint(out, e.expires_s);
}

/* --- Facts ------------------------------------------------------------------------------------ */

/* Sets the facts that follow from the baseline. The expiry of a value is not a change. */
static void compare_with_baseline(struct comparison *x, struct item *it)
{
    const struct diff_rules *rules = x->p.rules;
    struct facts *f = &it->facts;
    struct entry old = it->old = find_entry(x, it->now.tag);
    f->is_at_from = it->now.from != ABSENT;
    f->is_at_to = it->now.to != ABSENT;
    if (old.expires_s && old.expires_s <= (uint64_t)rules->now_s + EXPIRY_SLACK_S) {
        /* A key that stays at TO long after its cells will not expire by itself. */
        bool expires_at_to =
            x->has_cells[TO] || (uint64_t)rules->now_s <= old.expires_s + EXPIRY_SLACK_S;
        if (!f->is_at_to)
            old.from = old.to = ABSENT;
        else if (!f->is_at_from && expires_at_to)
            old.from = ABSENT;
    }
    f->from_changed |= it->now.from != old.from;
    f->to_changed = it->now.to != old.to;
    f->is_unknown = rules->is_partial && rules->baseline.n == 0;
    f->repeats = rules->repeats;
}

/* Notes what the row needs to know of FROM's cells in a column, and returns their expires_s. */
static uint64_t note_cells(struct comparison *x, struct cells from)
{
    int32_t ttl_s = 0;
    bool lasts = false;
    for (uint32_t i = 0; i < from.count; i++) {
        if (!x->has_cells[FROM] || from.p[i].time_us < x->oldest.time_us)
            x->oldest = from.p[i];
        x->has_cells[FROM] = true;
        lasts |= from.p[i].ttl_s == 0;
        ttl_s = from.p[i].ttl_s > ttl_s ? from.p[i].ttl_s : ttl_s;
    }
    x->has_lasting |= lasts;
    return lasts || ttl_s == 0 ? 0 : (uint64_t)(x->p.rules->now_s + ttl_s);
}

/* Decides about column i, and leaves its changes in the diff if it is to be copied. */
static void compare_column(struct comparison *x, uint16_t i, struct item *it)
{
    const struct pair *p = &x->p;
    const struct column *c = &p->t->columns[i];
    struct facts *f = &it->facts;
    struct cells from = diff_read(p, FROM, c), to = diff_read(p, TO, c);
    int64_t newest_us = diff_newest_us(&to);
    x->newest_us = newest_us > x->newest_us ? newest_us : x->newest_us;
    x->has_cells[TO] |= to.count > 0;
    x->has_expired |= from.count == 0 && diff_value(p, FROM, c);
    it->now = (struct entry){crc32c(0, c->name.p, c->name.n), hash_cells(p->t, c, FROM, from),
                             hash_cells(p->t, c, TO, to), note_cells(x, from)};
    compare_with_baseline(x, it);

    uint32_t changes = p->out->count, plain = p->plain->count;
    it->found = diff_column(p, i, from, to);
    it->copied = hash_cells(p->t, c, TO, from);
    bool has_times = !p->t->counters && !c->timeless[FROM];
    f->subject = p->t->counters               ? SUBJECT_COUNTER
                 : has_times && !c->multicell ? SUBJECT_CELL
                                              : SUBJECT_OTHER;
    f->is_equal = diff_cells_equal(&from, &to);
    /* A deletion of single elements does not hide the others, nor the new ids in a list. */
    f->yields_to_deletion = has_times && (!c->multicell || !p->to);
    f->is_blocked =
        (it->found & FOUND_BLOCKED) || (c->timeless[FROM] && newest_us > p->rules->timeless_us);
    f->mirrors =
        p->rules->mirror_us != INT64_MIN && (!f->to_changed || newest_us <= p->rules->mirror_us);
    it->decision = decide(f);
    if (it->decision != COPY) {
        p->out->count = changes;
        p->plain->count = plain;
    }
}

/* Decides whether the row is to exist. For static columns, the partition stands for the row. */
static void compare_row(struct comparison *x)
{
    const struct pair *p = &x->p;
    struct item *it = &x->row;
    it->now = (struct entry){.from = p->from ? PRESENT : ABSENT, .to = p->to ? PRESENT : ABSENT};
    it->copied = it->now.from;
    it->found = !p->to ? FOUND_MISSING : !p->from ? FOUND_EXTRA : 0;
    it->facts = (struct facts){.subject = SUBJECT_ROW,
                               .is_equal = p->from && p->to,
                               .yields_to_deletion = x->has_cells[FROM],
                               .mirrors = p->rules->mirror_us != INT64_MIN};
    for (const struct item *c = x->columns; c < x->columns + x->count; c++) {
        it->facts.from_changed |= c->facts.from_changed;
        it->facts.mirrors &= c->facts.mirrors;
        if (!x->has_lasting && c->now.expires_s > it->now.expires_s)
            it->now.expires_s = c->now.expires_s;
    }
    compare_with_baseline(x, it);
    /* A row that is only a key gets the table's TTL when it is written. */
    if (!x->has_cells[FROM] && p->t->default_ttl_s)
        it->now.expires_s =
            p->to ? it->old.expires_s : (uint64_t)(p->rules->now_s + p->t->default_ttl_s);
    it->decision = decide(&it->facts);
}

/* --- Results ---------------------------------------------------------------------------------- */

static void put_note(struct diff *d, const struct column *c, const char *words)
{
    if (d->text == NULL)
        return;
    buf_put_str(d->text, d->text->n ? ", " : "");
    if (c)
        identifier_print(c->name, d->text);
    buf_put_str(d->text, words);
}

static void name_differences(const struct comparison *x)
{
    static const char *const words[] = {" is missing", " is older",
                                        " has a different value with the same timestamp",
                                        " is only at TO", " is newer"};
    struct diff *d = x->p.out;
    if (x->kind == COLUMN_REGULAR && x->row.found) {
        d->found = x->row.found;
        put_note(d, NULL, x->p.from ? "missing at TO" : "only at TO");
        return;
    }
    for (uint16_t i = 0; i < x->count; i++)
        for (unsigned k = 0; k < sizeof words / sizeof *words; k++)
            if (x->columns[i].found & 1u << k) {
                d->found |= 1u << k;
                put_note(d, &x->p.t->columns[x->first + i], words[k]);
            }
}

static void name_undecided(const struct comparison *x)
{
    struct diff *d = x->p.out;
    d->is_undecided = x->row.decision == UNDECIDED;
    if (d->is_undecided)
        put_note(d, NULL,
                 !x->p.from                ? "deleted at FROM"
                 : x->row.facts.is_unknown ? "missing at TO, where it may have been deleted"
                                           : "changed at FROM and deleted at TO");
    for (uint16_t i = 0; i < x->count && x->row.decision == COPY; i++) {
        const struct facts *f = &x->columns[i].facts;
        if (x->columns[i].decision != UNDECIDED)
            continue;
        d->is_undecided = true;
        put_note(d, &x->p.t->columns[x->first + i],
                 f->is_blocked && !f->to_changed ? " is newer at TO"
                 : f->is_unknown ? " differs, and it is not known which side changed it"
                                 : " was changed at both FROM and TO");
    }
}

static void note_outcome(const struct item *it, struct diff *d)
{
    if (it->decision == KEEP) {
        d->keeps = true;
        d->found |= it->found == FOUND_EXTRA ? FOUND_EXTRA : FOUND_NEWER;
        return;
    }
    unsigned as_found = FOUND_MISSING | FOUND_OTHER | (it->facts.mirrors ? FOUND_EXTRA : 0);
    d->found |= (it->found & as_found) | (it->found & ~as_found ? FOUND_OLDER : 0);
    d->overrides |= !it->facts.is_equal && (it->facts.to_changed || it->facts.is_unknown);
}

static void carry_out(struct comparison *x)
{
    const struct pair *p = &x->p;
    struct diff *d = p->out;
    name_undecided(x);
    bool writes = x->row.decision == COPY && !d->is_undecided;
    /* A row of counters goes with its last counter. */
    bool deletes = writes && !p->from && x->kind == COLUMN_REGULAR && !p->t->counters;
    if (!writes || deletes)
        d->count = 0;
    if (deletes)
        diff_delete(p, x->newest_us);
    else if (writes)
        diff_write(p, x->kind, x->has_cells[FROM] ? &x->oldest : NULL);
    if (!d->is_undecided)
        note_outcome(&x->row, d);
    for (uint16_t i = 0; writes && i < x->count; i++)
        note_outcome(&x->columns[i], d);
    if (!p->from && p->rules->baseline.n == 0) /* a row of TO's clients */
        return;
    struct buf entries = buf_in(d->arena);
    for (uint16_t i = 0; i < x->count; i++)
        put_entry(&x->columns[i], writes, &entries);
    put_entry(&x->row, writes, &entries);
    d->baseline = buf_bytes(&entries);
}

static void compare(struct pair p, enum column_kind kind)
{
    struct comparison x = {
        .p = p, .kind = kind, .entries = cur_of(p.rules->baseline), .newest_us = INT64_MIN};
    table_columns(p.t, kind, &x.first, &x.count);
    struct cells plain = {.p = arena_array(p.out->arena, struct cell, x.count)};
    x.p.plain = &plain;
    x.columns = arena_array(p.out->arena, struct item, x.count);
    for (uint16_t i = 0; i < x.count; i++)
        compare_column(&x, x.first + i, &x.columns[i]);
    /* If all values of a new row have expired since it was read, a key that outlives them comes
     * with a later run. Written now, it would stay even if it has expired too. */
    if (!x.has_cells[FROM] && !x.has_cells[TO] &&
        (kind == COLUMN_STATIC || (x.has_expired && !p.to)))
        return;
    /* The rows of a compact table have no life apart from their values. */
    p.out->has_unknown_expiry = kind == COLUMN_REGULAR && p.from && !x.has_lasting &&
                                !(p.t->is_compact && (x.has_cells[FROM] || x.has_expired));
    compare_row(&x);
    if (p.rules->verifies)
        name_differences(&x);
    else
        carry_out(&x);
}

void diff_statics(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
                  const struct bytes *to, struct diff *out)
{
    compare((struct pair){t, rules, from, to, .out = out}, COLUMN_STATIC);
}

void diff_row(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
              const struct bytes *to, struct diff *out)
{
    compare((struct pair){t, rules, from, to, .out = out}, COLUMN_REGULAR);
}
