/* See notes.h. A key of the map is the kind in a byte, and the part as be32. */
#include "cql/schema/notes.h"

#include "cql/schema/change/change_priv.h"
#include "cql/schema/describe/describe.h"

#include <stdlib.h>

enum { KEY_BYTES = 5 };

static struct bytes key_of(enum note_kind kind, uint32_t part, uint8_t key[KEY_BYTES])
{
    key[0] = (uint8_t)kind;
    store_be32(key + 1, part);
    return bytes_of(key, KEY_BYTES);
}

static int compare_key(const void *key, const void *pair)
{
    return bytes_compare(*(const struct bytes *)key, ((const struct option_pair *)pair)->key);
}

struct bytes note_get(const struct option_map *notes, enum note_kind kind, uint32_t part)
{
    uint8_t room[KEY_BYTES];
    struct bytes key = key_of(kind, part, room);
    const struct option_pair *found =
        notes->count ? bsearch(&key, notes->items, notes->count, sizeof *found, compare_key) : NULL;
    return found ? found->value : BYTES_NULL;
}

void note_set(struct arena *a, struct option_map *notes, struct note n)
{
    uint8_t room[KEY_BYTES];
    struct bytes key = key_of(n.kind, n.part, room);
    if (n.text.n)
        option_map_put(a, notes, key, n.text);
    else
        option_map_del(notes, key);
}

/* --- Changes ---------------------------------------------------------------------------------- */

void schema_note_keyspace(const struct schema *s, const struct keyspace *ks, struct note n,
                          struct schema_change *change)
{
    struct schema *next = schema_clone(s);
    note_set(&next->arena, &schema_edit_keyspace(next, ks->name)->notes, n);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_KEYSPACE, ks->name, BYTES_NULL, change);
}

void schema_note_table(const struct schema *s, const struct table *t, const struct note *notes,
                       size_t count, struct schema_change *change)
{
    struct schema *next = schema_clone(s);
    struct table *copy = schema_edit_table(next, t);
    for (size_t i = 0; i < count; i++)
        note_set(&next->arena, &copy->notes, notes[i]);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, t->keyspace, t->name, change);
}

void schema_note_type(const struct schema *s, const struct user_type *ut, struct note n,
                      struct schema_change *change)
{
    struct schema *next = schema_clone(s);
    note_set(&next->arena, &schema_edit_type(next, ut)->notes, n);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TYPE, ut->keyspace, ut->name, change);
}

/* --- DESCRIBE --------------------------------------------------------------------------------- */

/* names: those of the keyspace, of the table or type, and of the part; null where there is none. */
static void describe_note(const struct option_map *notes, enum note_kind kind, uint32_t part,
                          const char *what, const struct bytes names[3], struct buf *out)
{
    struct bytes text = note_get(notes, kind, part);
    if (bytes_is_null(text))
        return;
    buf_printf(out, "\n%s ON %s", kind == NOTE_COMMENT ? "COMMENT" : "SECURITY LABEL", what);
    for (int i = 0; i < 3 && names[i].p; i++) {
        buf_u8(out, i ? '.' : ' ');
        identifier_print(names[i], out);
    }
    buf_put_str(out, " IS ");
    describe_string(text, out);
    buf_u8(out, ';');
}

void describe_keyspace_notes(const struct keyspace *ks, struct buf *out)
{
    for (enum note_kind kind = NOTE_COMMENT; kind <= NOTE_LABEL; kind++)
        describe_note(&ks->notes, kind, NOTE_ITSELF, "KEYSPACE", (struct bytes[3]){ks->name}, out);
}

void describe_table_notes(const struct table *t, struct buf *out)
{
    describe_note(&t->notes, NOTE_LABEL, NOTE_ITSELF, "TABLE",
                  (struct bytes[3]){t->keyspace, t->name}, out);
    for (enum note_kind kind = NOTE_COMMENT; kind <= NOTE_LABEL; kind++)
        for (uint16_t i = 0; i < t->columns_count; i++)
            describe_note(&t->notes, kind, t->columns[i].id, "COLUMN",
                          (struct bytes[3]){t->keyspace, t->name, t->columns[i].name}, out);
}

void describe_type_notes(const struct user_type *ut, struct buf *out)
{
    for (enum note_kind kind = NOTE_COMMENT; kind <= NOTE_LABEL; kind++) {
        describe_note(&ut->notes, kind, NOTE_ITSELF, "TYPE",
                      (struct bytes[3]){ut->keyspace, ut->name}, out);
        for (uint16_t i = 0; i < ut->type->params_count; i++)
            describe_note(&ut->notes, kind, i + 1u, "FIELD",
                          (struct bytes[3]){ut->keyspace, ut->name, ut->type->field_names[i]}, out);
    }
}

/* --- Constraints ------------------------------------------------------------------------------ */

void constraint_put(const struct constraint *c, struct buf *out)
{
    buf_u8(out, (uint8_t)c->kind);
    buf_u8(out, c->op);
    buf_lstr(out, c->literal);
    buf_lstr(out, c->value);
}

bool constraint_next(struct cur *from, struct constraint *out)
{
    if (cur_at_end(from))
        return false;
    uint8_t kind = cur_u8(from);
    out->kind = (enum constraint_kind)kind;
    out->op = cur_u8(from);
    out->literal = cur_lstr(from);
    out->value = cur_lstr(from);
    from->bad |= kind >= CONSTRAINT_KINDS || out->op > (CONSTRAINT_EQUAL | CONSTRAINT_GREATER);
    return cur_ok(from);
}

const char *constraint_name(enum constraint_kind kind)
{
    static const char *const names[] = {"NOT NULL", "", "LENGTH", "OCTET_LENGTH", "REGEXP", "JSON"};
    return names[kind];
}

const char *constraint_op_text(uint8_t op)
{
    static const char *const texts[] = {"", "<", "=", "<=", ">", "!=", ">="};
    return texts[op];
}

void constraint_print(const struct constraint *c, struct bytes column, struct buf *out)
{
    if (c->kind == CONSTRAINT_VALUE)
        identifier_print(column, out);
    else
        buf_printf(out, "%s%s", constraint_name(c->kind), c->op ? "()" : "");
    if (c->op)
        buf_printf(out, " %s %.*s", constraint_op_text(c->op), BYTES_FMT(c->literal));
}

void describe_constraints(const struct table *t, const struct column *c, struct buf *out)
{
    struct cur from = cur_of(note_get(&t->notes, NOTE_CONSTRAINTS, c->id));
    struct constraint one;
    for (const char *join = " CHECK "; constraint_next(&from, &one); join = " AND ") {
        buf_put_str(out, join);
        constraint_print(&one, c->name, out);
    }
}
