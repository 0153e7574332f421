/* A damaged branch or leaf page costs only the rows below it, in each kind of tree. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/storage/index_fixture.h"

#include "storage/jobs/copy_job.h"
#include "storage/kv/kv_priv.h"
#include "storage/store_priv.h"
#include "tests/tree_pages.h"
#include "tests/wrap.h"

#include <errno.h>
#include <sys/wait.h>

enum { PAGE = 4096, ROWS = 480, WIDE_ROWS = 60, CK_BYTES = 400, TABLE_SLOT = 1 };
/* A leaf has at most 9 of the long keys, and a few short ones. A block has at most 4 rows. */
enum { LEAF_ROWS_MAX = 48 };

/* Long clustering keys make deep trees of few rows. */
struct world {
    struct node node;
    uint32_t rows, partition_rows;
    size_t value_bytes;
    /* Texts get a compression dictionary. */
    bool has_texts;
    /* The files before any damage. */
    struct buf image[3];
    struct tree_pages pages;
};

static const struct table *table_of(struct world *w)
{
    return node_find(&w->node, "t");
}

static struct level_table *record_of(struct world *w)
{
    return catalogue_record(&w->node.store->tables, table_of(w));
}

struct key {
    uint8_t pk[4], ck[CK_BYTES + 1];
};

static struct key key_of(const struct world *w, uint32_t i)
{
    struct key k;
    store_be32(k.pk, i / w->partition_rows);
    store_be32((uint8_t *)memset(k.ck, 'c', sizeof k.ck) + CK_BYTES - 4, i);
    return k;
}

static void put_row(struct world *w, uint32_t i, int64_t timestamp)
{
    struct key k = key_of(w, i);
    struct buf value = {0};
    struct prng r;
    prng_init(&r, i);
    while (value.n < w->value_bytes)
        buf_be64(&value, w->has_texts ? prng_below(&r, 600) * 0x9E3779B97F4A7C15 : prng_u64(&r));
    put_simple(&w->node, table_of(w), bytes_of(k.pk, 4), bytes_of(k.ck, CK_BYTES), timestamp,
               buf_bytes(&value));
    buf_free(&value);
}

static void put_rows(struct world *w, int64_t timestamp)
{
    for (uint32_t i = 0; i < w->rows; i++)
        put_row(w, i, timestamp);
    node_flush(&w->node);
}

enum { NO_ROW = 0, UNREADABLE = -1 };
/* Returns the timestamp of a row, or one of these. */
static int64_t row_at(struct world *w, uint32_t i)
{
    struct key k = key_of(w, i);
    struct bytes pk = bytes_of(k.pk, 4);
    struct slice slice = {bytes_of(k.ck, CK_BYTES), bytes_of(k.ck, CK_BYTES + 1)};
    struct read_command cmd = {
        .table = table_of(w), .keys = &pk, .keys_count = 1, .slices = &slice, .slices_count = 1};
    struct buf out = {0};
    struct row row = {.marker.timestamp = NO_ROW};
    err_t err = node_read(&w->node, &cmd, 10, &out);
    struct result_ops it = result_ops(buf_bytes(&out));
    if (err == OK && result_next_row(&it))
        assert_int_equal(row_decode(it.op.body, &row), OK);
    assert_true(err == OK || err == ERR_CORRUPT);
    buf_free(&out);
    return err == OK ? row.marker.timestamp : UNREADABLE;
}

/* Each row is as `usual` or as `other`. Returns how many are the latter. */
static uint32_t count_others(struct world *w, int64_t usual, int64_t other)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->rows; i++) {
        int64_t found = row_at(w, i);
        if (found != usual)
            assert_int_equal(found, other);
        count += found != usual;
    }
    return count;
}

/* --- Files ------------------------------------------------------------------------------------ */

static int open_file(const struct world *w, size_t which, int flags)
{
    static const char *const names[] = {"data.mdb", KV_SUMS_FILE, KV_SUMS_LOG_FILE};
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, w->node.directory, names[which]);
    int fd = open(path, flags);
    assert_true(fd >= 0);
    return fd;
}

static void begin(struct world *w, struct form form)
{
    w->rows = w->rows ? w->rows : ROWS;
    w->partition_rows = w->partition_rows ? w->partition_rows : WIDE_ROWS;
    w->value_bytes = w->value_bytes ? w->value_bytes : 900;
    node_init_as(&w->node, 64 << 20, form);
    node_table(&w->node, "t", NULL, NULL);
}

static void fill(struct world *w)
{
    put_rows(w, 1);
    node_purge(&w->node);
    store_make_old(w->node.store, w->node.form.leaves);
    w->pages = tree_pages_of(w->node.directory);
    for (size_t i = 0; i < 3; i++) {
        int fd = open_file(w, i, O_RDONLY);
        size_t n = (size_t)lseek(fd, 0, SEEK_END);
        assert_int_equal(pread(fd, buf_extend(&w->image[i], n), n, 0), n);
        close(fd);
    }
}

static void restart(struct world *w)
{
    node_close(&w->node);
    node_open(&w->node);
}

static void restore_image(struct world *w)
{
    node_close(&w->node);
    while (w->node.log_count)
        buf_free(&w->node.log[--w->node.log_count].mutation);
    for (size_t i = 0; i < 3; i++) {
        int fd = open_file(w, i, O_WRONLY | O_TRUNC);
        assert_int_equal(write(fd, w->image[i].p, w->image[i].n), w->image[i].n);
        close(fd);
    }
    node_open(&w->node);
}

static void end(struct world *w)
{
    for (size_t i = 0; i < 3; i++)
        buf_free(&w->image[i]);
    free(w->pages.items);
    node_free(&w->node);
}

static void damage(struct world *w, const struct tree_page *p)
{
    static const uint8_t zeros[PAGE];
    int fd = open_file(w, 0, O_WRONLY);
    store_reader_reset(w->node.store);
    assert_int_equal(pwrite(fd, zeros, PAGE, (off_t)p->number * PAGE), PAGE);
    close(fd);
}

/* Returns the nth page of that slot and height (0: any), or NULL. */
static const struct tree_page *page_at(const struct world *w, int slot, uint32_t height, size_t n)
{
    for (const struct tree_page *p = w->pages.items; p < w->pages.items + w->pages.count; p++)
        if (p->slot == slot && (height == 0 || p->height == height) && n-- == 0)
            return p;
    return NULL;
}

/* --- Jobs ------------------------------------------------------------------------------------- */

static err_t walk_once(struct world *w, bool *done)
{
    struct purge_job *j = store_purge_begin(w->node.store, w->node.now, 0);
    err_t err;
    do
        err = purge_job_step(j, 4000, done, &(struct fail){.arena = &w->node.arena});
    while (err == OK && purge_job_keeps_turn(j));
    (void)!store_purge_end(w->node.store, j);
    return err;
}

/* Like a shard, it goes on after a step that has met a damaged page. */
static void walk(struct world *w)
{
    bool done = false;
    for (int failures = 0; !done; assert_true(failures < 100))
        if (walk_once(w, &done) != OK) {
            assert_true(store_has_damaged_page(w->node.store));
            failures++;
        }
}

static void close_holes(struct world *w)
{
    check_ok(store_close_holes(w->node.store, table_of(w)), NULL, "close");
}

static void assert_sound(struct world *w, uint64_t entries)
{
    struct kv_env *e = w->node.store->env;
    struct kv_walk all = {.file = &e->file, .enters_slots = true};
    struct check_result r = node_check(&w->node, table_of(w));
    assert_int_equal(r.entries, entries);
    assert_int_equal(r.damaged + r.leaves_wrong, 0);
    assert_int_equal(kv_walk(&all, kv_sealed_names(e)), OK);
    assert_false(store_is_damaged(w->node.store));
}

/* Lets a walk find the damage, gives up the lost rows, and writes them again. Returns their
 * number. */
static uint32_t lose_and_refill(struct world *w)
{
    struct store_holes holes = {0};
    uint32_t lost = 0;
    count_others(w, 1, UNREADABLE);
    walk(w);
    restart(w);
    count_others(w, 1, UNREADABLE);
    if (store_has_holes(w->node.store, table_of(w)))
        holes = store_holes(w->node.store, table_of(w));
    close_holes(w);
    for (uint32_t i = 0; i < w->rows; i++) {
        struct key k = key_of(w, i);
        int64_t token = token_of_key(bytes_of(k.pk, 4)).value;
        if (row_at(w, i) == 1)
            continue;
        assert_true(holes.from.value <= token && token <= holes.to.value);
        put_row(w, i, 1);
        lost++;
    }
    node_flush(&w->node);
    assert_int_equal(count_others(w, 1, UNREADABLE), 0);
    assert_sound(w, w->rows);
    return lost;
}

/* --- Tests ------------------------------------------------------------------------------------ */

/* Each row lies below exactly one page of each height, so no page may cost a row too many. */
static void lose_each_page(struct world *w, uint32_t height)
{
    const struct tree_page *p;
    uint32_t lost = 0;
    for (size_t i = 0; (p = page_at(w, TABLE_SLOT, height, i)); i++) {
        restore_image(w);
        damage(w, p);
        lost += lose_and_refill(w);
    }
    assert_int_equal(lost, w->rows);
}

static void test_each_page_costs_exactly_its_rows(void **state)
{
    (void)state;
    struct world w = {0};
    begin(&w, FORM_PLAIN);
    fill(&w);
    for (uint32_t height = 1; height <= 3; height++)
        lose_each_page(&w, height);
    end(&w);
}

static void test_the_cost_does_not_grow_with_the_table(void **state)
{
    (void)state;
    for (uint32_t rows = ROWS; rows <= 10 * ROWS; rows *= 10) {
        struct world w = {.rows = rows};
        begin(&w, FORM_PLAIN);
        fill(&w);
        damage(&w, page_at(&w, TABLE_SLOT, 1, 5));
        assert_in_range(lose_and_refill(&w), 1, LEAF_ROWS_MAX);
        assert_in_range(kv_bytes(w.node.store->env) - w.image[0].n, 0, 64 * PAGE);
        end(&w);
    }
}

/* The first leaf has both copies of the dictionary. */
static void test_a_dictionary_is_salvaged(void **state)
{
    (void)state;
    struct world w = {.rows = 3 * ROWS, .has_texts = true};
    begin(&w, FORM_BLOCKS);
    fill(&w);
    assert_int_not_equal(record_of(&w)->blocks.dictionary, 0);
    for (size_t leaves = 1; leaves <= 2; leaves++) {
        restore_image(&w);
        for (size_t i = 0; i < leaves; i++)
            damage(&w, page_at(&w, TABLE_SLOT, 1, i));
        /* Until the patch, repair must not take the table for empty. */
        struct tree_position at = {0};
        struct buf out = {0};
        assert_int_equal(store_tree_entries(w.node.store, table_of(&w), (struct token){0},
                                            TOKEN_MAX, 0, ALL_ENTRIES, 7, 1000, &at, &out,
                                            &(bool){false}),
                         ERR_CORRUPT);
        tree_position_free(&at);
        buf_free(&out);
        assert_in_range(lose_and_refill(&w), 1, leaves * 2 * LEAF_ROWS_MAX);
    }
    end(&w);
}

/* The lost pieces of the filter must not hide the rows of other leaves. */
static void test_a_filter_and_its_rows(void **state)
{
    (void)state;
    struct world w = {.rows = 4 * ROWS, .partition_rows = 1};
    begin(&w, FORM_PLAIN);
    node_allow_runs(&w.node, (struct run_policy){.fan_in = 2, .shard_bytes_min = SIZE_MAX});
    fill(&w);
    assert_int_equal(record_of(&w)->filter.state, FILTER_BUILT);
    lose_each_page(&w, 1);
    end(&w);
}

static void test_lost_extents_damage_their_rows(void **state)
{
    (void)state;
    struct world w = {.rows = 40, .value_bytes = 70000};
    begin(&w, FORM_PLAIN);
    fill(&w);
    damage(&w, page_at(&w, TABLE_SLOT, 1, 1));
    walk(&w);
    uint32_t unreadable = count_others(&w, 1, UNREADABLE);
    assert_in_range(unreadable, 1, 9);
    assert_true(store_has_holes(w.node.store, table_of(&w)));
    assert_in_range(node_check(&w.node, table_of(&w)).damaged, unreadable, unreadable + 1);
    end(&w);
}

static void delete_partition(struct world *w, uint32_t row)
{
    struct key k = key_of(w, row);
    struct buf ops = {0};
    op_put_partition_deletion(&ops, (struct deletion){2, wall_s(w->node.now.wall)});
    check_ok(node_write(&w->node, table_of(w), bytes_of(k.pk, 4), &ops), NULL, "delete");
    buf_free(&ops);
}

/* It loses no write and leaves no deleted row behind, with up to four damaged pages at once. */
static void test_a_flush_patches_what_it_meets(void **state)
{
    (void)state;
    struct world w = {0};
    struct prng r;
    prng_init(&r, 1);
    begin(&w, FORM_PLAIN);
    fill(&w);
    for (uint32_t trial = 0; trial < 40; trial++) {
        bool deletes = trial / 4 % 2;
        restore_image(&w);
        for (uint32_t left = 1 + trial % 4; left > 0; left--) {
            const struct tree_page *p = &w.pages.items[prng_below(&r, w.pages.count)];
            if (p->slot != OF_NAMES_TREE && p->slot != LEVEL_META_SLOT)
                damage(&w, p);
        }
        for (uint32_t i = 0; deletes && i < ROWS; i += WIDE_ROWS)
            delete_partition(&w, i);
        if (deletes)
            node_flush(&w.node);
        else
            put_rows(&w, 2);
        restart(&w);
        close_holes(&w);
        assert_int_equal(count_others(&w, deletes ? NO_ROW : 2, UNREADABLE), 0);
        walk(&w); /* a flush does not meet the hash tree behind a hole */
        assert_sound(&w, deletes ? ROWS / WIDE_ROWS : ROWS);
    }
    end(&w);
}

static void test_a_sweep_goes_on_after_the_patch(void **state)
{
    (void)state;
    struct world w = {0};
    struct fail f = {.arena = &w.node.arena};
    begin(&w, FORM_PLAIN);
    fill(&w);
    node_allow_runs(&w.node, RUNS_ALWAYS);
    put_rows(&w, 2);
    damage(&w, page_at(&w, TABLE_SLOT, 1, 5));
    (void)store_sweep_ask(w.node.store, NULL, NULL);
    for (err_t err = OK; err == OK;) {
        bool waits, done = false;
        struct run_job *j = store_run_job_begin(w.node.store, w.node.now, true, &waits);
        assert_non_null(j);
        while (err == OK && !done)
            err = run_job_step(j, 0, &done, &f);
        store_run_job_end(w.node.store, j, err, w.node.now);
    }
    walk(&w);
    node_sweep(&w.node);
    close_holes(&w);
    assert_int_equal(count_others(&w, 2, UNREADABLE), 0);
    assert_sound(&w, ROWS);
    end(&w);
}

static void test_hash_trees_and_free_pages_cost_no_row(void **state)
{
    (void)state;
    struct world w = {.partition_rows = 1};
    begin(&w, FORM_PLAIN);
    put_rows(&w, 0);
    fill(&w);
    assert_true(page_at(&w, LEVEL_TREE_SLOT, 2, 0) && page_at(&w, OF_FREE_TREE, 0, 0));
    for (const struct tree_page *p = w.pages.items; p < w.pages.items + w.pages.count; p++) {
        if (p->slot != LEVEL_TREE_SLOT && p->slot != OF_FREE_TREE)
            continue;
        restore_image(&w);
        damage(&w, p);
        assert_int_equal(lose_and_refill(&w), 0);
    }
    end(&w);
}

static void test_an_index_is_built_again(void **state)
{
    (void)state;
    struct world w = {0};
    begin(&w, FORM_PLAIN);
    node_index(&w.node, "by_v", "v1", INDEX_VALUE);
    fill(&w);
    const struct table *entries = table_of(&w)->indexes[0].entries;
    struct read_command cmd = read_command_of_table(entries, 0);
    struct buf out = {0};
    damage(&w, page_at(&w, (int)catalogue_record(&w.node.store->tables, entries)->kv_slot, 1, 0));
    assert_int_equal(node_read(&w.node, &cmd, 1000, &out), ERR_CORRUPT);
    node_purge(&w.node);
    out.n = 0;
    assert_int_equal(node_read(&w.node, &cmd, 1000, &out), OK);
    assert_int_equal(count_rows(buf_bytes(&out)), ROWS);
    assert_sound(&w, ROWS);
    buf_free(&out);
    end(&w);
}

/* Cutting makes LMDB rebalance with pages to which no key has led yet. */
static void test_a_slot_is_cut_away(void **state)
{
    (void)state;
    struct world w = {0};
    const struct tree_page *p;
    begin(&w, FORM_PLAIN);
    fill(&w);
    for (size_t i = 0; (p = page_at(&w, TABLE_SLOT, 0, i)); i++) {
        struct kv_txn *txn;
        restore_image(&w);
        damage(&w, p);
        assert_int_equal(kv_write_begin(w.node.store->env, &txn), OK);
        assert_int_equal(kv_slot_cut(txn, TABLE_SLOT, SIZE_MAX), ERR_CORRUPT);
        assert_int_equal(kv_write_commit(txn), ERR_CORRUPT);
        walk(&w);
        assert_int_equal(kv_write_begin(w.node.store->env, &txn), OK);
        assert_int_equal(kv_slot_cut(txn, TABLE_SLOT, SIZE_MAX), OK);
        assert_int_equal(kv_slot_bytes(txn, TABLE_SLOT), 0);
        assert_int_equal(kv_write_commit(txn), OK);
    }
    end(&w);
}

/* It has copied blocks that the file no longer has. The next one keeps the hole. */
static void test_a_compaction_under_way_fails(void **state)
{
    (void)state;
    struct world w = {0};
    struct fail f = {.arena = &w.node.arena};
    bool done;
    begin(&w, FORM_PLAIN);
    fill(&w);
    struct copy_job *j = store_compact_begin(w.node.store, &f);
    assert_int_equal(copy_job_step(j, 1 << 24, &done, &f), OK);
    damage(&w, page_at(&w, TABLE_SLOT, 1, 5));
    walk(&w);
    assert_int_equal(store_copy_end(w.node.store, j, true, NULL, &f), ERR_CORRUPT);
    j = store_compact_begin(w.node.store, &f);
    assert_int_equal(copy_job_step(j, 1 << 24, &done, &f), OK);
    assert_int_equal(store_copy_end(w.node.store, j, true, NULL, &f), OK);
    assert_in_range(lose_and_refill(&w), 1, LEAF_ROWS_MAX);
    end(&w);
}

static void test_what_cannot_be_patched_condemns_the_file(void **state)
{
    (void)state;
    for (int slot = LEVEL_META_SLOT; slot <= TABLE_SLOT; slot++) {
        struct world w = {0};
        begin(&w, slot == TABLE_SLOT ? FORM_VALUES : FORM_PLAIN);
        fill(&w);
        damage(&w, page_at(&w, slot, 1, 0));
        put_row(&w, 0, 1);
        for (int i = 0; i < 2; i++)
            (void)walk_once(&w, &(bool){false});
        assert_true(store_is_damaged(w.node.store) && !store_has_damaged_page(w.node.store));
        assert_true(slot == LEVEL_META_SLOT || kv_fault_is_repeated(w.node.directory));
        end(&w);
    }
}

/* A start discards the rows of a node that was rolled back, and would meet the page if it read
 * them. The flush that removes them does meet it. */
static void test_discarding_reads_no_rows(void **state)
{
    (void)state;
    struct world w = {0};
    struct fail f = {.arena = &w.node.arena};
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("2")}};
    struct schema_property replication = {
        .name = bytes_str("replication"), .is_map = true, .map = {.items = pairs, .count = 2}};
    struct schema_change change = {0};
    begin(&w, FORM_PLAIN);
    check_ok(schema_alter_keyspace(w.node.schema, bytes_str("ks"), false,
                                   &(struct schema_properties){&replication, 1},
                                   &(struct schema_env){.nodes_count = 2}, &change, &f),
             &f, "alter");
    node_use_schema(&w.node, change.schema);
    fill(&w);
    damage(&w, page_at(&w, TABLE_SLOT, 1, 5));
    assert_int_equal(store_discard(w.node.store, 1), OK);
    restart(&w);
    assert_int_equal(store_rebuilt(w.node.store, NULL, 0), OK);
    put_row(&w, 0, 2);
    assert_int_equal(count_others(&w, NO_ROW, 2), 1);
    node_flush(&w.node);
    assert_sound(&w, 1);
    end(&w);
}

/* --- Crashes and a full disk ------------------------------------------------------------------ */

/* The write at which this reaches 0 finds the disk full, or ends the process. */
static int writes_left;
static bool crashes;

WRAPS(pwrite);
ssize_t __wrap_pwrite(int fd, const void *p, size_t n, off_t at)
{
    if (writes_left == 0 || --writes_left > 0)
        return __real_pwrite(fd, p, n, at);
    if (crashes)
        _exit(1);
    errno = ENOSPC;
    return -1;
}

static err_t patch_with_fault(struct world *w, int at_write)
{
    count_others(w, 1, UNREADABLE);
    assert_true(store_wants_walk(w->node.store, w->node.now));
    writes_left = at_write;
    return walk_once(w, &(bool){false});
}

static void test_a_full_disk_and_a_crash_at_each_write(void **state)
{
    (void)state;
    struct world w = {0};
    begin(&w, FORM_PLAIN);
    fill(&w);
    const struct tree_page *p = page_at(&w, TABLE_SLOT, 2, 1);
    damage(&w, p);
    assert_int_equal(patch_with_fault(&w, 1), ERR_DISK_FULL);
    uint32_t lost = lose_and_refill(&w);
    for (int at_write = 1, status = 1; status != 0; at_write++) {
        restore_image(&w);
        damage(&w, p);
        node_close(&w.node);
        pid_t child = fork();
        if (child == 0) {
            crashes = true;
            node_open(&w.node);
            _exit(patch_with_fault(&w, at_write) == OK ? 0 : 2);
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_true(WIFEXITED(status) && WEXITSTATUS(status) < 2);
        node_open(&w.node);
        assert_int_equal(lose_and_refill(&w), lost);
    }
    end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_page_costs_exactly_its_rows),
        cmocka_unit_test(test_the_cost_does_not_grow_with_the_table),
        cmocka_unit_test(test_a_dictionary_is_salvaged),
        cmocka_unit_test(test_a_filter_and_its_rows),
        cmocka_unit_test(test_lost_extents_damage_their_rows),
        cmocka_unit_test(test_a_flush_patches_what_it_meets),
        cmocka_unit_test(test_a_sweep_goes_on_after_the_patch),
        cmocka_unit_test(test_hash_trees_and_free_pages_cost_no_row),
        cmocka_unit_test(test_an_index_is_built_again),
        cmocka_unit_test(test_a_slot_is_cut_away),
        cmocka_unit_test(test_a_compaction_under_way_fails),
        cmocka_unit_test(test_what_cannot_be_patched_condemns_the_file),
        cmocka_unit_test(test_discarding_reads_no_rows),
        cmocka_unit_test(test_a_full_disk_and_a_crash_at_each_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
