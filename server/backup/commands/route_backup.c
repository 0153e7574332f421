/* nodetool backup. Each table is divided into one task for each node: the token ranges of which
 * that node is the first replica. The pieces therefore do not depend on which node was asked, or on
 * which nodes are up. A task of a large table is split further (share.h). Ranges that
 * the last backup has recorded as sections get tasks of their own (sections.h).
 *
 * The job keeps a record, which becomes the manifest in the end (server/backup/FORMAT.md). Its
 * schema is that of the end. Ids of columns are never given again, so it describes all that was
 * read, also of a table that was altered meanwhile. */
#include "cql/schema/purged.h"
#include "cql/types/calendar.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/continuous.h"
#include "server/backup/commands/permissions.h"
#include "server/backup/commands/route_continuous.h"
#include "server/backup/commands/sections.h"
#include "server/backup/commands/statements.h"
#include "server/coord/replicas.h"

enum {
    /* The names of a table's pieces move into a list when there are this many, and when the table
     * is complete and has more than the manifest should name itself. */
    LIST_PIECES = 1024,
    INLINE_PIECES_MAX = 32,
    COMMIT_PAUSE_US = 1000 * 1000,
    EPOCH_WAITS_MAX = 60,
};

/* A section whose list is still to be stored. */
struct read_section {
    size_t table;
    struct backup_section section;
    struct names pieces;
};

struct backing {
    struct manifest record;
    struct catalog catalog;        /* for continuous_turn_on() */
    size_t next;                   /* the first table that has no tasks yet */
    size_t unlisted;               /* the first table that may still need a list */
    struct manifest_files *listed; /* whose list is being written */
    /* The ranges of each member in the keyspace that was divided last. Its tables share them. */
    struct division {
        struct bytes keyspace;
        uint64_t epoch;
        struct buf *ranges;
        uint32_t count;
    } division;
    bool has_sections;
    struct manifest earlier;
    struct map earlier_tables; /* by id */
    /* The earlier sections of table next - 1 that have no tasks yet, as pointers. */
    struct buf claimed;
    struct buf read;   /* of struct read_section */
    struct buf shares; /* see note_shares() */
    struct mono_us record_due;
    uint32_t epoch_waits;
    /* NULL, or a reference to a schema whose forced purges precede the reads of their
     * partitions. */
    struct schema *followed;
    uint64_t written, written_bytes, unread_bytes;
};

static bool takes_keyspace(const struct manifest *record, struct bytes keyspace)
{
    return (record->run.asked.count == 0 || names_have(&record->run.asked, keyspace)) &&
           !names_have(&record->head.left_out, keyspace);
}

/* Returns NULL if the table has been dropped, or its keyspace has been left out. */
static const struct table *find_table(const struct job *j, const struct manifest_table *entry)
{
    const struct backing *x = j->state;
    const struct table *t =
        backup_find_table(control_view(j->admin->control)->schema, &entry->table);
    return t && takes_keyspace(&x->record, t->keyspace) ? t : NULL;
}

/* A base goes on without the keyspaces that are unavailable, unless no table would be left. */
static void leave_out_unavailable(struct job *j)
{
    struct manifest *m = &((struct backing *)j->state)->record;
    const struct schema *s = control_view(j->admin->control)->schema;
    struct names left_out = names_copy(&m->head.left_out, j->arena);
    const struct keyspace *ks;
    bool has_tables = false;
    for (size_t i = 0; m->head.is_base && (ks = schema_next_keyspace(s, &i));) {
        if (ks->is_system || ks->is_virtual || !takes_keyspace(m, ks->name))
            continue;
        if (continuous_is_unavailable(j->admin, ks->name, j->cl))
            names_add(&left_out, ks->name);
        else
            has_tables |= schema_next_table(s, ks, &(size_t){0}) != NULL;
    }
    if (has_tables)
        m->head.left_out = left_out;
}

static size_t claimed_count(const struct backing *x)
{
    return x->claimed.n / sizeof(struct backup_section *);
}

static const struct backup_section *claimed_at(const struct backing *x, size_t i)
{
    return ((const struct backup_section *const *)(const void *)x->claimed.p)[i];
}

static struct backup_share share_of_section(const struct backup_section *s)
{
    return (struct backup_share){.ranges = s->ranges, .ranges_count = s->ranges_count};
}

/* Puts what the tasks have left to do into the record. At other times a table that has tasks keeps
 * only their number, in shares_count. */
static void note_shares(struct job *j)
{
    struct backing *x = j->state;
    x->shares.n = 0;
    struct backup_share *next =
        (void *)buf_extend(&x->shares, (j->tasks_count + claimed_count(x)) * sizeof *next);
    for (size_t i = x->unlisted; i < x->next; i++) {
        x->record.tables[i].shares = next;
        next += x->record.tables[i].shares_count;
        x->record.tables[i].shares_count = 0;
    }
    list_for_each(it, &j->tasks)
    {
        const struct job_task *t = container_of(it, struct job_task, item);
        struct manifest_table *table = &x->record.tables[t->index];
        table->shares[table->shares_count++] = t->share->left;
    }
    for (size_t i = 0; i < claimed_count(x); i++) {
        struct manifest_table *table = &x->record.tables[x->next - 1];
        table->shares[table->shares_count++] = share_of_section(claimed_at(x, i));
    }
}

static void do_with_record(struct job *j, enum backup_task task, const char *phase,
                           job_function *then)
{
    if (j->tasks_count || claimed_count(j->state))
        note_shares(j);
    j->io.manifest = &((struct backing *)j->state)->record;
    job_do(j, task, phase, then);
}

/* --- Tasks ------------------------------------------------------------------------------------ */

/* Returns the index of the member that is to read the range which ends at a token. */
static uint32_t owner_of(const struct job *j, const struct view *v, const struct placement *p,
                         struct token to)
{
    uint16_t count;
    const uint16_t *replicas = placement_replicas(p, to, &count);
    for (uint16_t i = 0; i < count; i++)
        if (v->members[replicas[i]].is_local_dc || !level_is_local(j->cl))
            return replicas[i];
    return 0;
}

static void add_range(struct buf *ranges, struct backup_range range)
{
    struct backup_range *last = ranges->n ? (void *)(ranges->p + ranges->n - sizeof range) : NULL;
    if (last && last->to.value == range.after.value)
        last->to = range.to;
    else
        buf_put(ranges, &range, sizeof range);
}

static const struct division *divide_keyspace(struct job *j, struct bytes keyspace)
{
    struct division *d = &((struct backing *)j->state)->division;
    const struct view *v = control_view(j->admin->control);
    const struct placement *p = view_keyspace(v, keyspace)->placement;
    struct backup_range range;
    if (d->ranges && d->epoch == v->epoch && bytes_equal(d->keyspace, keyspace))
        return d;
    *d = (struct division){arena_dup(j->arena, keyspace), v->epoch,
                           arena_array(j->arena, struct buf, v->members_count + 1),
                           v->members_count + 1};
    for (uint32_t i = 0; i < d->count; i++)
        d->ranges[i] = buf_in(j->arena);
    for (uint32_t i = 0; p && i <= p->ring->tokens_count; i++)
        if (ring_piece(p->ring, i, &range.after, &range.to))
            add_range(&d->ranges[owner_of(j, v, p, range.to)], range);
    return d;
}

/* Claims the earlier sections that lie within the ranges of one member, and returns the ranges
 * that each member has left. */
static const struct buf *claim_sections(struct job *j, const struct table *t,
                                        const struct manifest_table *earlier)
{
    struct backing *x = j->state;
    const struct division *d = &x->division;
    const struct view *v = control_view(j->admin->control);
    const struct placement *p = view_keyspace(v, t->keyspace)->placement;
    struct token_set *left = arena_array(j->arena, struct token_set, d->count);
    struct buf *ranges = arena_array(j->arena, struct buf, d->count);
    for (uint32_t i = 0; i < d->count; i++) {
        const struct backup_range *own = (const void *)d->ranges[i].p;
        for (size_t k = 0; k < d->ranges[i].n / sizeof *own; k++)
            token_set_add(&left[i], own[k].after, own[k].to);
    }
    for (size_t i = earlier->sections_count; p && i--;) {
        const struct backup_section *s = &earlier->sections[i];
        if (section_claim(s, t, &left[owner_of(j, v, p, s->ranges->to)]))
            buf_put(&x->claimed, &s, sizeof s);
    }
    for (uint32_t i = 0; i < d->count; i++) {
        ranges[i] = buf_in(j->arena);
        for (struct token_span s = {.to = TOKEN_MIN}; token_set_next(&left[i], s.to, &s);)
            add_range(&ranges[i], (struct backup_range){s.after, s.to});
        token_set_free(&left[i]);
    }
    return ranges;
}

/* Gives the table a share for each node that owns some ranges outside the claimed sections. */
static void divide(struct job *j, struct manifest_table *table, const struct table *t)
{
    const struct backing *x = j->state;
    const struct division *d = divide_keyspace(j, t->keyspace);
    const struct manifest_table *earlier =
        map_get(&x->earlier_tables, bytes_of(t->id.b, sizeof t->id.b));
    const struct buf *ranges = earlier && earlier->incarnation == t->incarnation
                                   ? claim_sections(j, t, earlier)
                                   : d->ranges;
    table->shares = arena_array(j->arena, struct backup_share, d->count);
    for (uint32_t i = 0; i < d->count; i++)
        if (ranges[i].n)
            table->shares[table->shares_count++] =
                (struct backup_share){.ranges = (const void *)ranges[i].p,
                                      .ranges_count = ranges[i].n / sizeof(struct backup_range)};
}

/* A share that was resumed inside a range cannot become a section. */
static void begin_section(struct job *j, struct job_task *t)
{
    const struct backing *x = j->state;
    const struct table *table = find_table(j, &x->record.tables[t->index]);
    if (x->has_sections && table && !t->share->left.at.begun)
        section_begin_read(t, table, wall_s(j->admin->now.wall));
}

static struct job_task *add_task(struct job *j, size_t index, struct share *s)
{
    struct manifest *m = &((struct backing *)j->state)->record;
    struct step_work work = {
        .kind = STEP_BACKUP,
        .table = m->tables[index].table,
        .backup = {.share = &s->left, .keeps_tombstones = m->head.is_base, .check = m->run.check}};
    struct job_task *t = job_add_task(j, work, index);
    t->share = s;
    begin_section(j, t);
    m->tables[index].shares_count++;
    return t;
}

/* The table's shares_count includes the section already. */
static void add_claimed_task(struct job *j)
{
    struct backing *x = j->state;
    const struct backup_section *s = claimed_at(x, claimed_count(x) - 1);
    struct backup_share share = share_of_section(s);
    x->claimed.n -= sizeof s;
    x->record.tables[x->next - 1].shares_count--;
    section_begin_check(add_task(j, x->next - 1, share_new(&share)), s);
}

static void add_tasks(struct job *j, size_t index)
{
    struct backing *x = j->state;
    struct manifest_table *table = &x->record.tables[index];
    const struct table *t = find_table(j, table);
    if (t && !table->is_divided)
        divide(j, table, t);
    size_t count = t ? table->shares_count : 0;
    table->is_divided = true;
    table->shares_count = claimed_count(x);
    j->done++;
    for (size_t i = 0; i < claimed_count(x); i++)
        j->done -= share_part_left(&(struct share){.left = share_of_section(claimed_at(x, i))});
    for (size_t i = 0; i < count; i++) {
        if (table->shares[i].ranges_count == 0)
            continue;
        struct share *s = share_new(&table->shares[i]);
        j->done -= share_part_left(s);
        add_task(j, index, s);
    }
}

static void split(struct job *j, struct job_task *t, struct step_request *request)
{
    if (t->share->earlier)
        return;
    if (!t->share->is_measured)
        request->bytes_max = 1; /* one piece */
    struct share *rest = share_split(t->share);
    if (rest)
        add_task(j, t->index, rest);
}

/* Returns true if the earlier section has become part of this backup. */
static bool take_check(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    struct manifest_table *table = &((struct backing *)j->state)->record.tables[t->index];
    const struct backup_section *s = t->share->earlier;
    enum section_check outcome = section_take_check(t, reply);
    if (outcome == SECTION_CHANGED)
        begin_section(j, t);
    if (outcome != SECTION_REUSED)
        return false;
    section_add(table, s, j->arena);
    names_add(&table->files.lists, bytes_str(s->list));
    table->files.count += s->pieces_count;
    table->rows += s->rows;
    table->bytes += s->bytes;
    j->rows += s->rows;
    j->bytes += s->bytes;
    ((struct backing *)j->state)->unread_bytes += s->bytes;
    return true;
}

static void end_section(struct job *j, struct job_task *t)
{
    struct read_section read = {t->index, section_of_task(t, j->arena), t->share->pieces};
    if (!section_is_useful(&read.section))
        return;
    buf_put(&((struct backing *)j->state)->read, &read, sizeof read);
    t->share->pieces = (struct names){0};
}

static bool take_reply(struct job *j, struct job_task *t, const struct step_reply *reply)
{
    struct backing *x = j->state;
    struct manifest_table *table = &x->record.tables[t->index];
    j->done += share_part_left(t->share);
    bool is_reused = false;
    if (t->share->earlier) {
        is_reused = take_check(j, t, reply);
    } else if (reply->has_progress) {
        section_take_read(t, reply);
        share_advance(t->share, &reply->left, reply->bytes,
                      control_view(j->admin->control)->members_count);
        names_add_all(&table->files.pieces, &reply->pieces);
        table->files.count += reply->pieces.count;
        table->rows += reply->rows;
        table->bytes += reply->bytes;
        x->written += reply->written;
        x->written_bytes += reply->written_bytes;
    }
    if (t->share->left.ranges_count == 0 && t->work.backup.has_sum)
        end_section(j, t);
    if (is_reused || t->share->left.ranges_count == 0 || find_table(j, table) == NULL) {
        table->shares_count--;
        return true;
    }
    j->done -= share_part_left(t->share);
    return false;
}

static bool give_up(struct job *j, struct job_task *t)
{
    leave_out_unavailable(j);
    return take_reply(j, t, &(struct step_reply){0});
}

/* --- Lists and the record --------------------------------------------------------------------- */

/* No reply was taken meanwhile, so the list has all of the table's names. */
static void list_stored(struct job *j)
{
    struct backing *x = j->state;
    if (j->io.err == OK) {
        names_add(&x->listed->lists, bytes_str(j->io.put.name));
        names_drop(&x->listed->pieces, x->listed->pieces.count);
    }
    job_work(j);
}

static struct read_section *last_read(const struct backing *x)
{
    return (void *)(x->read.p + x->read.n - sizeof(struct read_section));
}

static void drop_last_read(struct backing *x)
{
    names_free(&last_read(x)->pieces);
    x->read.n -= sizeof(struct read_section);
}

static void section_stored(struct job *j)
{
    struct backing *x = j->state;
    struct read_section *read = last_read(x);
    if (j->io.err == OK) {
        read->section.list = arena_cstr(j->arena, bytes_str(j->io.put.name));
        section_add(&x->record.tables[read->table], &read->section, j->arena);
    }
    drop_last_read(x);
    job_work(j);
}

static void put_list(struct job *j, struct names *pieces, job_function *then)
{
    j->io.bytes.n = 0;
    j->io.put = (struct io_put){0};
    /* Replies arrive in any order, but the same pieces should give the same list. */
    names_sort(pieces);
    codec_write(piece_list_members, pieces, &j->io.bytes);
    job_do(j, IO_PUT, NULL, then);
}

static bool store_list(struct job *j)
{
    struct backing *x = j->state;
    if (x->read.n) {
        put_list(j, &last_read(x)->pieces, section_stored);
        return true;
    }
    for (size_t i = x->unlisted; i < x->next; i++) {
        struct manifest_table *t = &x->record.tables[i];
        bool is_complete = t->shares_count == 0;
        if (t->files.pieces.count > (is_complete ? INLINE_PIECES_MAX : LIST_PIECES - 1)) {
            x->listed = &t->files;
            put_list(j, &t->files.pieces, list_stored);
            return true;
        }
        x->unlisted += is_complete && i == x->unlisted;
    }
    return false;
}

/* The record serves only for resuming, so the backup goes on while the store is away. */
static void recorded(struct job *j)
{
    struct backing *x = j->state;
    x->record_due.us = j->admin->now.mono.us + RECORD_PERIOD_MS * 1000ll;
    if (j->io.err == ERR_TIMED_OUT)
        j->io.err = OK;
    job_work(j);
}

static bool prepare(struct job *j)
{
    struct backing *x = j->state;
    while (job_wants_tasks(j) && (claimed_count(x) || x->next < x->record.tables_count)) {
        if (claimed_count(x))
            add_claimed_task(j);
        else
            add_tasks(j, x->next++);
    }
    if (store_list(j))
        return true;
    if (j->admin->now.mono.us < x->record_due.us)
        return false;
    do_with_record(j, IO_RECORD, NULL, recorded);
    return true;
}

/* --- The end ---------------------------------------------------------------------------------- */

static void stopped(struct job *j)
{
    if (admin_flag(j->request, "continuous") || admin_flag(j->request, "base")) {
        j->why =
            arena_printf(j->arena, "%.*s. The continuous backup is on, and the cluster tries again",
                         BYTES_FMT(j->why));
        job_end(j, NULL);
        return;
    }
    j->why = arena_printf(j->arena,
                          "%.*s. The backup %s is incomplete: nodetool backup --resume "
                          "continues it",
                          BYTES_FMT(j->why), j->io.tag);
    job_end(j, NULL);
}

static void stop(struct job *j)
{
    struct backing *x = j->state;
    x->record.run.is_stopped = true;
    do_with_record(j, IO_RECORD, "stopping", stopped);
}

static job_function end_work;

static void committed(struct job *j)
{
    const struct backing *x = j->state;
    struct manifest_totals sum = manifest_totals(&x->record);
    err_t err = j->io.err;
    if (err == OK && x->record.head.is_base)
        continuous_note_base(j->admin, j->io.place.location, &x->record.head);
    if (err == OK && x->record.head.left_out.count)
        job_fall_short(j,
                       "the base lacks the keyspaces that are unavailable: %s. The cluster takes "
                       "another when they are back",
                       names_text(&x->record.head.left_out, j->arena));
    if (err == ERR_BUSY) {
        j->io.err = OK;
        j->phase = "waiting for the removal of another backup";
        job_pause(j, COMMIT_PAUSE_US, end_work);
    } else if (err == ERR_CORRUPT) {
        job_fail(j, err, "%.*s: make a new backup", BYTES_FMT(j->io.fail.message));
        job_end(j, NULL);
    } else if (err == ERR_ALREADY_EXISTS && job_has_failed(j)) {
        job_end(j, NULL);
    } else if (err != OK && job_has_failed(j)) {
        stop(j);
    } else {
        job_end(j, json_pack("{s:s,s:I,s:I,s:I,s:I,s:I,s:I,s:I}", "tag", j->io.tag, "tables",
                             (json_int_t)sum.tables, "rows", (json_int_t)sum.rows, "bytes",
                             (json_int_t)sum.bytes, "pieces", (json_int_t)sum.files, "written",
                             (json_int_t)x->written, "written_bytes", (json_int_t)x->written_bytes,
                             "unread_bytes", (json_int_t)x->unread_bytes));
    }
}

static void describe_schema(struct job *j, const struct view *v)
{
    struct backing *x = j->state;
    struct statements s = {.arena = j->arena, .was = v->schema, .created = json_object()};
    struct names keyspaces = names_in(j->arena);
    struct buf schema = buf_in(j->arena), roles = buf_in(j->arena);
    const struct keyspace *ks;
    const struct restore_statement *statement;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));) {
        if (ks->is_system || ks->is_virtual || !takes_keyspace(&x->record, ks->name))
            continue;
        names_add(&keyspaces, ks->name);
        statements_add_keyspace(&s, ks, ks->name);
    }
    x->record.head.keyspaces = keyspaces;
    json_decref(s.created);
    j->io.bytes.n = 0;
    for (size_t i = 0; (statement = statements_at(&s, i)); i++) {
        buf_put_bytes(&j->io.bytes, statement->change.statement);
        buf_put_str(&j->io.bytes, "\n\n");
    }
    schema_encode(v->schema, &schema);
    if (v->access)
        access_encode_without_secrets(v->access, &roles);
    x->record.schema = buf_bytes(&schema);
    x->record.roles = buf_bytes(&roles);
}

static void remove_stale_tables(struct job *j, bool also_truncated)
{
    struct manifest *m = &((struct backing *)j->state)->record;
    size_t count = 0;
    for (size_t i = 0; i < m->tables_count; i++) {
        const struct table *t = find_table(j, &m->tables[i]);
        if (t && (!also_truncated || t->incarnation == m->tables[i].incarnation))
            m->tables[count++] = m->tables[i];
    }
    m->tables_count = count;
}

static void add_purged_partitions(struct job *j, size_t index)
{
    const struct backing *x = j->state;
    const struct table *t = find_table(j, &x->record.tables[index]),
                       *was = x->followed ? schema_table_by_id(x->followed, &t->id) : NULL;
    struct buf ranges = buf_in(j->arena);
    for (size_t i = 0; i < table_forced_count(t); i++) {
        struct forced_purge p = table_forced_at(t, i);
        if (p.token != INT64_MIN &&
            (was == NULL || table_forced_purge(was, p.token).fence_s != p.fence_s))
            add_range(&ranges, (struct backup_range){{p.token - 1}, {p.token}});
    }
    struct backup_share share = {.ranges = (const void *)ranges.p,
                                 .ranges_count = ranges.n / sizeof *share.ranges};
    if (share.ranges_count)
        add_task(j, index, share_new(&share));
}

/* A base reads partitions again that were purged by force while it ran. It then has all their live
 * rows from before the purge, so a restore need not take any from the log, where they may lack
 * their tombstones. Returns true if it has added tasks for that. */
static bool follow_purges(struct job *j, struct schema *s)
{
    struct backing *x = j->state;
    x->next = x->record.tables_count;
    x->unlisted = 0;
    for (size_t i = 0; i < x->record.tables_count; i++)
        add_purged_partitions(j, i);
    if (x->followed)
        schema_unref(x->followed);
    x->followed = schema_ref(s);
    x->record.follows_purges = true;
    return j->tasks_count > 0;
}

static void end_work(struct job *j)
{
    struct backing *x = j->state;
    const struct view *v = control_view(j->admin->control);
    /* Another node may have read columns of which this one has not heard yet. */
    if (v->epoch < j->epoch && ++x->epoch_waits > EPOCH_WAITS_MAX)
        job_fail(j, ERR_UNAVAILABLE, "this node has not caught up with the schema of the others");
    if (job_has_failed(j)) {
        stop(j);
        return;
    }
    if (v->epoch < j->epoch) {
        job_pause(j, COMMIT_PAUSE_US, end_work);
        return;
    }
    remove_stale_tables(j, false);
    if (x->record.head.is_base && follow_purges(j, v->schema)) {
        job_work(j);
        return;
    }
    describe_schema(j, v);
    x->record.head.finished_ms = j->admin->now.wall.us / 1000;
    do_with_record(j, IO_COMMIT, "checking that all files are there", committed);
}

/* --- The beginning ---------------------------------------------------------------------------- */

/* Without an earlier manifest, all rows are read. */
static void earlier_opened(struct job *j)
{
    struct backing *x = j->state;
    j->io.err = OK;
    for (size_t i = 0; i < x->earlier.tables_count; i++) {
        struct manifest_table *t = &x->earlier.tables[i];
        if (t->sections_count)
            map_put(&x->earlier_tables, bytes_of(t->table.id.b, sizeof t->table.id.b), t);
    }
    recorded(j);
}

static void begun(struct job *j)
{
    struct backing *x = j->state;
    if (j->io.err != OK && job_has_failed(j)) {
        job_end(j, NULL);
        return;
    }
    if (j->io.is_in_data_directory)
        job_warn(j,
                 "%s is inside the data directory, and would be lost with it: copy the backup to "
                 "another machine",
                 j->io.place.location);
    j->phase = "copying rows";
    j->total = (double)x->record.tables_count;
    /* The pieces of a base have tombstones, which a sum does not cover behind its cut-off. */
    x->has_sections = !x->record.head.is_base;
    if (!x->has_sections) {
        recorded(j);
        return;
    }
    j->io.latest = (struct io_latest){&x->record, &x->earlier};
    job_do(j, IO_OPEN_LATEST, NULL, earlier_opened);
}

/* Tables that were created since the backup began would be restored as empty, so they are added. */
static void add_new_tables(struct job *j)
{
    struct manifest *m = &((struct backing *)j->state)->record;
    struct buf tables = buf_in(&m->arena);
    struct map known = {0};
    const struct table *t;
    buf_put(&tables, m->tables, m->tables_count * sizeof *m->tables);
    for (size_t i = 0; i < m->tables_count; i++)
        map_put(&known, bytes_of(m->tables[i].table.id.b, sizeof(struct uuid)), m);
    for (size_t i = 0;
         (t = schema_next_table(control_view(j->admin->control)->schema, NULL, &i));) {
        if (!table_traits(t)->is_in_backups || !takes_keyspace(m, t->keyspace) ||
            map_get(&known, bytes_of(t->id.b, sizeof t->id.b)))
            continue;
        struct manifest_table added = {
            .table = backup_table_of(t, &m->arena),
            .incarnation = t->incarnation,
            .files = {.pieces = names_in(&m->arena), .lists = names_in(&m->arena)}};
        buf_put(&tables, &added, sizeof added);
    }
    map_free(&known);
    m->tables = (void *)tables.p;
    m->tables_count = tables.n / sizeof *m->tables;
}

static void resumed(struct job *j)
{
    const struct manifest *m = &((struct backing *)j->state)->record;
    if (job_end_if_failed(j))
        return;
    remove_stale_tables(j, true); /* a truncated table is read again from its beginning */
    struct manifest_totals sum = manifest_totals(m);
    j->cl = m->cl;
    j->io.tag = m->run.tag;
    j->rows = sum.rows;
    j->bytes = sum.bytes;
    add_new_tables(j);
    begun(j);
}

/* "2026-01-31T12.30.59.123Z" */
static const char *tag_of_now(struct job *j)
{
    struct buf b = buf_in(j->arena);
    timestamp_print(j->admin->now.wall.us / 1000, &b);
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] == ':' || b.p[i] == ' ')
            b.p[i] = '.';
    return arena_cstr(j->arena, buf_bytes(&b));
}

/* A base has tombstones, or else a write that reached a replica late would be replayed although it
 * had been deleted. */
static void begin_anew(struct job *j)
{
    bool is_base = admin_flag(j->request, "continuous") || admin_flag(j->request, "base");
    struct backing *x = j->state;
    const struct admin *a = j->admin;
    j->io.tag = j->io.tag ? j->io.tag : tag_of_now(j);
    x->record = (struct manifest){
        .version = MANIFEST_VERSION,
        .head = {.cluster = {arena_cstr(j->arena, a->node->cluster_name), job_cluster_id(j)},
                 .created_ms = a->now.wall.us / 1000,
                 .is_base = is_base},
        .product = arena_cstr(j->arena, a->node->product_version),
        .cl = j->cl,
        .run = {.tag = j->io.tag, .asked = j->asked}};
    x->followed = schema_ref(control_view(a->control)->schema);
    j->needs_all = is_base;
    j->io.run = job_new_id(j);
    leave_out_unavailable(j);
    add_new_tables(j);
    do_with_record(j, IO_BEGIN, "starting", begun);
}

static void free_backing(struct job *j)
{
    struct backing *x = j->state;
    manifest_free(&x->record);
    if (x->followed)
        schema_unref(x->followed);
    manifest_free(&x->earlier);
    map_free(&x->earlier_tables);
    while (x->read.n)
        drop_last_read(x);
    buf_free(&x->read);
    buf_free(&x->claimed);
    buf_free(&x->shares);
    arena_free(&x->catalog.arena);
}

static bool check_keyspaces(struct admin_request *r, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count && !r->answered; i++) {
        const struct keyspace *ks =
            schema_keyspace(control_view(r->admin->control)->schema, bytes_str(names[i]));
        if (ks == NULL)
            admin_refuse(r, 404, "Keyspace %s does not exist", names[i]);
        else if (ks->is_system || ks->is_virtual)
            admin_refuse(r, 400,
                         "Keyspace %s is a system keyspace: only user tables can be backed up",
                         names[i]);
    }
    return !r->answered;
}

/* POST {"directory", "tag": or the time, "keyspaces": […], "consistency": or QUORUM, "key_file",
 * "resume"; "continuous", "keep", "base_interval"; "base": it is one of a continuous
 * backup} → {"directory", "tag", "tables", "rows", "bytes", "pieces", "written": how many of these
 * were new, "written_bytes", "unread_bytes": of rows that were known to be unchanged, "nodes",
 * "warnings", "shortfalls"} */
void route_backup(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "backup",
                                           .prepare = prepare,
                                           .before_step = split,
                                           .take_reply = take_reply,
                                           .give_up = give_up,
                                           .end_work = end_work,
                                           .free = free_backing};
    const char *const *names;
    size_t count = admin_list(r, "keyspaces", &names);
    bool resumes = admin_flag(r, "resume");
    if (resumes && (count || admin_text(r, "consistency"))) {
        admin_refuse(r, 400, "a resumed backup keeps its keyspaces and its consistency level");
        return;
    }
    if (!continuous_check_arguments(r) || !permissions_allow_backup(r))
        return;
    struct job *j =
        check_keyspaces(r, names, count) ? job_new(r, &calls, sizeof(struct backing)) : NULL;
    if (j == NULL)
        return;
    struct backing *x = j->state;
    const struct admin_options *o = &r->admin->options;
    j->io.data_directory = o->driver->directory ? o->driver->directory(o->ctx) : NULL;
    if (resumes) {
        j->io.run = job_new_id(j);
        x->record.head.cluster.id = job_cluster_id(j);
        do_with_record(j, IO_RESUME, "starting", resumed);
    } else if (admin_flag(r, "continuous")) {
        continuous_turn_on(j, &x->catalog, begin_anew);
    } else {
        begin_anew(j);
    }
}
