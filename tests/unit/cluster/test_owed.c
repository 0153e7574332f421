/* Members leave one after another while another one is down: it gets no range of theirs until it is
 * back, and keeps those that it had. */
#include "cql/schema/change.h"
#include "cql/schema/patch.h"
#include "cql/types/type.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES = 8, TOKENS = 4, ABSENT = 3, SAMPLES = 300 };

static struct arena arena;

static struct schema *make_schema(void)
{
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("3")}};
    struct schema_property p = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 2}};
    struct schema_properties with = {&p, 1};
    struct schema_env env = {.nodes_count = NODES, .new_table_id = {{0xAB, 1}}};
    struct schema_column_def column = {bytes_str("p"), type_native(TYPE_INT), false};
    struct bytes pk = bytes_str("p"), ks = bytes_str("ks");
    struct schema_table_def def = {.keyspace = ks,
                                   .name = bytes_str("t"),
                                   .columns = &column,
                                   .columns_count = 1,
                                   .pk = &pk,
                                   .pk_count = 1};
    struct schema_change keyspace = {0}, table = {0};
    struct fail fail = {.arena = &arena};
    struct schema *s = schema_initial();
    assert_int_equal(schema_create_keyspace(s, ks, false, &with, &env, &keyspace, &fail), OK);
    assert_int_equal(schema_create_table(keyspace.schema, &def, &env, &table, &fail), OK);
    schema_unref(s);
    schema_unref(keyspace.schema);
    return table.schema;
}

static int by_value(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

static struct metadata_state *make_state(void)
{
    struct metadata_state *s = metadata_state_new(NULL);
    s->epoch = 10;
    s->cluster_name = bytes_str("test");
    s->features = FEATURES_KNOWN;
    s->members = arena_array(&s->arena, struct metadata_member, NODES);
    s->members_count = NODES;
    s->next_number = NODES + 1;
    for (uint32_t i = 0; i < NODES; i++) {
        struct token *tokens = arena_array(&s->arena, struct token, TOKENS);
        for (int k = 0; k < TOKENS; k++)
            tokens[k].value = (int64_t)((uint64_t)rand() << 33) - rand();
        qsort(tokens, TOKENS, sizeof *tokens, by_value);
        s->members[i] = (struct metadata_member){.number = (member_number)(i + 1),
                                                 .host_id = {{(uint8_t)(i + 1)}},
                                                 .dc = bytes_str("dc1"),
                                                 .rack = bytes_str("r"),
                                                 .tokens = tokens,
                                                 .tokens_count = TOKENS};
    }
    s->schema = make_schema();
    metadata_state_finish_voters(s);
    return s;
}

static void apply(struct metadata_state **s, const struct buf *entry)
{
    struct metadata_state *next, *read;
    struct fail fail = {.arena = &arena};
    struct buf a = {0}, b = {0};
    assert_int_equal(metadata_state_apply(*s, buf_bytes(entry), &next, &fail), OK);
    metadata_state_unref(*s);
    *s = next;
    metadata_state_encode(next, &a);
    assert_int_equal(metadata_state_decode(buf_bytes(&a), &read, &fail), OK);
    metadata_state_encode(read, &b);
    assert_true(bytes_equal(buf_bytes(&a), buf_bytes(&b)));
    metadata_state_unref(read);
    buf_free(&a);
    buf_free(&b);
}

static void apply_step(struct metadata_state **s, enum change_step to, member_number passed)
{
    struct buf entry = {0};
    struct change_plan p = {.step = to, .changed_epoch = (*s)->changes.changed_epoch};
    for (uint8_t i = 0; i < (*s)->changes.count; i++)
        p.ids[p.count++] = (*s)->changes.items[i].id;
    if (passed && to == CHANGE_COPY)
        p.passed = (struct change_passed){.members = {passed}, .count = 1};
    metadata_entry_begin(&entry, METADATA_STEP, 1, 1);
    change_plan_put(&entry, &p);
    apply(s, &entry);
    buf_free(&entry);
}

static void carry_out(struct metadata_state **s, member_number passed)
{
    apply_step(s, CHANGE_COPY, passed);
    apply_step(s, CHANGE_BOTH, passed);
    apply_step(s, CHANGE_DONE, passed);
}

static void leave(struct metadata_state **s, member_number member, member_number passed)
{
    struct buf entry = {0};
    metadata_entry_begin(&entry, METADATA_CHANGE, 1, 1);
    metadata_entry_change(&entry, &(struct change){.kind = CHANGE_LEAVE, .member = member}, NULL);
    apply(s, &entry);
    buf_free(&entry);
    carry_out(s, passed);
}

/* The replicas by the ring, or those that count. */
static struct placement *place(const struct metadata_state *s, bool by_ring)
{
    struct ring_node nodes[NODES];
    struct ring *ring;
    const struct owed_list none = {0}, *missed = by_ring ? &none : &s->missed;
    for (uint32_t i = 0; i < s->members_count; i++)
        nodes[i] = (struct ring_node){.host_id = s->members[i].host_id,
                                      .dc = s->members[i].dc,
                                      .rack = s->members[i].rack,
                                      .tokens = s->members[i].tokens,
                                      .tokens_count = TOKENS};
    assert_int_equal(owed_ring(missed, NULL, nodes, s->members_count, &ring, NULL), OK);
    const struct keyspace *ks = schema_keyspace(s->schema, bytes_str("ks"));
    struct placement *p = owed_place(missed, ring, ks->name, &ks->replication);
    ring_unref(ring);
    return p;
}

/* Returns the host ids of the replicas, as bits. */
static uint32_t replicas(const struct placement *p, struct token t)
{
    uint16_t count;
    uint32_t set = 0;
    const uint16_t *nodes = placement_replicas(p, t, &count);
    for (uint16_t i = 0; i < count; i++)
        set |= UINT32_C(1) << p->ring->nodes[nodes[i]].host_id.b[0];
    return set;
}

static void test_one_is_down(void **state)
{
    (void)state;
    const uint32_t absent = UINT32_C(1) << ABSENT;
    uint32_t most = 0;
    srand(7);
    for (int round = 0; round < 30; round++) {
        struct metadata_state *s = make_state();
        struct placement *first = place(s, true);
        for (member_number gone = NODES; gone > NODES - 3; gone--) {
            leave(&s, gone, ABSENT);
            struct placement *ring = place(s, true), *now = place(s, false);
            uint32_t missed = 0;
            for (int i = 0; i < SAMPLES; i++) {
                struct token t = {(int64_t)((uint64_t)rand() << 33) - rand()};
                uint32_t all = replicas(ring, t), had = replicas(first, t) & absent;
                assert_int_equal(replicas(now, t), (all & ~absent) | had);
                missed += (all & absent) != had;
            }
            most = missed > most ? missed : most;
            assert_true(missed == 0 || s->missed.count > 0); /* system keyspaces are placed, too */
            assert_true((change_of_missed(&s->changes) != NULL) == (s->missed.count > 0));
            placement_unref(ring);
            placement_unref(now);
        }
        /* It is back. */
        if (s->changes.count)
            carry_out(&s, MEMBER_NONE);
        assert_true(s->missed.count == 0 && s->changes.count == 0);
        placement_unref(first);
        metadata_state_unref(s);
    }
    assert_true(most > SAMPLES / 20);
}

/* Who was passed over is removed, or what it missed is dropped: there is nothing to catch up. */
static void test_nothing_is_left(void **state)
{
    (void)state;
    struct metadata_state *s = make_state();
    struct buf entry = {0};
    for (member_number gone = NODES; s->missed.count == 0; gone--)
        leave(&s, gone, ABSENT);
    metadata_entry_begin(&entry, METADATA_CHANGE, 1, 1);
    metadata_entry_change(&entry, &(struct change){.kind = CHANGE_REMOVE, .member = ABSENT}, NULL);
    apply(&s, &entry);
    carry_out(&s, MEMBER_NONE);
    assert_true(s->missed.count == 0 && s->changes.count == 0);
    buf_free(&entry);
    metadata_state_unref(s);
}

/* What was missed of tables that are gone says nothing of later ones: the keyspace may have got
 * another replication between them. */
static void test_the_tables_are_dropped(void **state)
{
    (void)state;
    struct metadata_state *s = make_state();
    const struct bytes name = bytes_str("ks");
    const struct owed_list none = {0};
    struct buf entry = {0};
    struct schema_change change = {0};
    struct fail fail = {.arena = &arena};
    for (member_number gone = NODES; owed_is_same(&s->missed, name, &none, name); gone--)
        leave(&s, gone, ABSENT);
    const struct table *t = schema_table(s->schema, name, bytes_str("t"));
    assert_int_equal(schema_drop_table(s->schema, t, &change, &fail), OK);
    metadata_entry_begin(&entry, METADATA_SCHEMA, 1, 1);
    schema_patch_encode(s->schema, change.schema, &entry);
    apply(&s, &entry);
    assert_true(owed_is_same(&s->missed, name, &none, name));
    schema_unref(change.schema);
    buf_free(&entry);
    metadata_state_unref(s);
}

/* Others go on without one that is about to join, which then is given up. */
static void test_who_was_to_join_is_given_up(void **state)
{
    (void)state;
    struct metadata_state *s = make_state();
    struct token token = {77};
    struct metadata_member new = {.host_id = {{99}},
                                  .dc = bytes_str("dc1"),
                                  .rack = bytes_str("r"),
                                  .tokens = &token,
                                  .tokens_count = 1};
    struct buf entry = {0};
    metadata_entry_begin(&entry, METADATA_CHANGE, 1, 1);
    metadata_entry_change(&entry, &(struct change){.kind = CHANGE_JOIN}, &new);
    apply(&s, &entry);
    uint64_t joins = s->changes.items[0].id;
    member_number number = s->changes.items[0].member;
    entry.n = 0;
    metadata_entry_begin(&entry, METADATA_CHANGE, 1, 1);
    metadata_entry_change(&entry, &(struct change){.kind = CHANGE_LEAVE, .member = NODES}, NULL);
    apply(&s, &entry);
    struct change_plan p = {.step = CHANGE_COPY,
                            .changed_epoch = s->changes.changed_epoch,
                            .ids = {s->changes.items[1].id},
                            .count = 1,
                            .passed = {.members = {ABSENT, number}, .count = 2}};
    entry.n = 0;
    metadata_entry_begin(&entry, METADATA_STEP, 1, 1);
    change_plan_put(&entry, &p);
    apply(&s, &entry);
    entry.n = 0;
    metadata_entry_begin(&entry, METADATA_CANCEL, 1, 1);
    buf_varint(&entry, joins);
    apply(&s, &entry); /* its bytes can be read again */
    assert_true(s->changes.passed.count == 1 && s->changes.passed.members[0] == ABSENT);
    buf_free(&entry);
    metadata_state_unref(s);
}

/* Bytes of any origin. */
static void test_damaged(void **state)
{
    (void)state;
    struct owed_range ranges[] = {{{5}, {7}}, {{8}, {9}}};
    struct owed m = {.keyspace = bytes_str("ks"), .host_id = {{1}}, .ranges = ranges, .count = 2};
    struct owed_list l = {&m, 1};
    struct buf b = {0};
    owed_put(&b, &l);
    for (size_t n = 0; n < b.n; n++) {
        struct cur c = cur_of(bytes_of(b.p, n));
        owed_read(&c, &arena);
        assert_false(cur_ok(&c));
    }
    struct cur c = cur_of(buf_bytes(&b));
    struct owed_list back = owed_read(&c, &arena);
    assert_true(cur_ok(&c) && cur_at_end(&c));
    assert_true(owed_is_same(&l, m.keyspace, &back, m.keyspace));
    assert_false(owed_is_same(&l, m.keyspace, &back, bytes_str("other")));
    ranges[1].to.value = 7; /* not in order */
    b.n = 0;
    owed_put(&b, &l);
    c = cur_of(buf_bytes(&b));
    owed_read(&c, &arena);
    assert_false(cur_ok(&c));
    buf_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_is_down),
        cmocka_unit_test(test_nothing_is_left),
        cmocka_unit_test(test_the_tables_are_dropped),
        cmocka_unit_test(test_who_was_to_join_is_given_up),
        cmocka_unit_test(test_damaged),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
