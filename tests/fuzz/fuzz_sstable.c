/* Cassandra's SSTables. The input is
 *
 *   kind u8, length of the header be16, header, the rest
 *
 * and gets the checksums that it would hardly find. Bit 0 of the kind chooses between versions nb
 * and oa. Bits 1 to 3 are 0 if the rest is the data: then its pieces, however small, must write
 * just what the whole does in one, into a table that is made to fit the header. From 1 to 5 they
 * name the compressor of which the rest is a chunk, behind the length of its data; with 6 the rest
 * is CompressionInfo.db, and with 7 it is Statistics.db, schema.cql, TOC.txt and a transaction log.
 *
 * The three highest bits of the length are flags. OLD chooses the versions me and na instead, and
 * leaves CRC.db out of an input of even size. With FROZEN the table's user types are frozen,
 * whatever the header says. With DROPPED the table lacks the columns that have a user type. */
#include "cql/sstable/piece.h"
#include "cql/sstable/reader.h"
#include "cql/sstable/txn_log.h"
#include "cql/types/key_form.h"
#include "cql/wire/response.h"

#include <stdlib.h>
#include <zlib.h>

enum { COLUMNS_MAX = 200, BLOCK_BYTES = 64 };
enum { OLD = 0x8000, FROZEN = 0x4000, DROPPED = 0x2000 };

struct memory {
    struct components components;
    struct buf files[COMPONENTS];
    const struct sstable_version *version;
    unsigned flags;
};

static err_t read_memory(const struct components *files, enum component which, uint64_t at,
                         size_t n, uint8_t *to, struct fail *fail)
{
    (void)fail;
    ensure(at + n <= ((const struct memory *)files)->files[which].n);
    memcpy(to, ((const struct memory *)files)->files[which].p + at, n);
    return OK;
}

static void put_checked(struct buf *out, struct bytes b)
{
    buf_put_bytes(out, b);
    buf_be32(out, (uint32_t)crc32_z(0, b.p, b.n));
}

static void put_statistics(struct memory *m, struct bytes header)
{
    struct buf *out = &m->files[COMPONENT_STATISTICS];
    static const uint8_t validation[] = "\0\x14x.Murmur3Partitioner";
    static const uint8_t list[] = {0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 28, 0, 0, 0, 3, 0, 0, 0, 54};
    static const uint8_t old_list[] = {0, 0,  0, 2, 0, 0, 0, 0, 0, 0,
                                       0, 20, 0, 0, 0, 3, 0, 0, 0, 42};
    if (!m->version->has_statistics_checksums) {
        buf_put(out, old_list, sizeof old_list);
        buf_put(out, validation, sizeof validation - 1);
        buf_put_bytes(out, header);
        return;
    }
    put_checked(out, bytes_of(list, 4));
    buf_put(out, list + 4, sizeof list - 4);
    buf_be32(out, (uint32_t)crc32_z(0, list, sizeof list));
    put_checked(out, bytes_of(validation, sizeof validation - 1));
    put_checked(out, header);
}

static void put_plain(struct memory *m, struct bytes data)
{
    buf_put_bytes(&m->files[COMPONENT_DATA], data);
    buf_be32(&m->files[COMPONENT_CRC], BLOCK_BYTES);
    for (size_t i = 0; i < data.n; i += BLOCK_BYTES)
        buf_be32(
            &m->files[COMPONENT_CRC],
            (uint32_t)crc32_z(0, data.p + i, data.n - i < BLOCK_BYTES ? data.n - i : BLOCK_BYTES));
}

static void put_chunk(struct memory *m, unsigned compressor, struct bytes rest)
{
    static const char *const names[] = {"LZ4", "Snappy", "Deflate", "Zstd", "Noop"};
    struct buf *info = &m->files[COMPONENT_COMPRESSION];
    struct cur c = cur_of(rest);
    buf_be16(info, (uint16_t)(strlen(names[compressor]) + strlen("Compressor")));
    buf_printf(info, "%sCompressor", names[compressor]);
    buf_be32(info, 0);
    buf_be32(info, 1 << 16);
    if (m->version->has_raw_chunks)
        buf_be32(info, INT32_MAX);
    buf_be64(info, cur_be16(&c));
    buf_be32(info, 1);
    buf_be64(info, 0);
    put_checked(&m->files[COMPONENT_DATA], bytes_of(c.p, cur_left(&c)));
}

/* --- A table that fits ------------------------------------------------------------------------ */

static int compare_columns(const void *a, const void *b)
{
    return bytes_compare(((const struct column *)a)->name, ((const struct column *)b)->name);
}

static void add_columns(struct table *t, const struct layout_columns *from, enum column_kind kind,
                        unsigned flags, struct arena *a)
{
    struct column *first = t->columns + t->columns_count;
    uint16_t count = 0;
    for (uint16_t i = 0; i < from->count; i++) {
        const struct layout_column *c = &from->items[i];
        if (c->is_user_type && (flags & DROPPED) && kind == COLUMN_REGULAR)
            continue;
        first[count++] = (struct column){
            .name = c->name.p ? c->name : bytes_str(""),
            .type = c->is_user_type && (flags & FROZEN) ? type_freeze(a, c->type) : c->type,
            .kind = kind,
            .desc = c->desc,
            .id = COLUMNS_MAX + 1u - t->columns_count++,
            .dropped_us = INT64_MIN};
        t->has_forms |= kind == COLUMN_CLUSTERING && !type_key_tells(c->type);
    }
    if (kind >= COLUMN_STATIC)
        qsort(first, count, sizeof *first, compare_columns);
}

/* The ids of its columns run against the file's order. NULL if it would have too many. */
static const struct table *table_of(const struct layout *l, unsigned flags, struct arena *a)
{
    static const char composite[] = "org.apache.cassandra.db.marshal.CompositeType";
    struct bytes class = l->key_class;
    bool has_parts = bytes_starts_with(class, bytes_str(composite));
    if (has_parts)
        class =
            arena_printf(a, "TupleType%.*s", BYTES_FMT(bytes_skip(class, sizeof composite - 1)));
    const struct type *key = response_type_of_class(class, a);
    struct table *t = arena_new(a, struct table);
    t->keyspace = t->name = bytes_str("x");
    t->pk_count = t->columns_count = has_parts && key->params_count > 1 ? key->params_count : 1;
    t->ck_count = l->clustering.count;
    t->static_count = l->statics.count;
    if (t->pk_count + t->ck_count + t->static_count + l->regulars.count > COLUMNS_MAX)
        return NULL;
    t->columns = arena_array(a, struct column, COLUMNS_MAX);
    for (uint16_t i = 0; i < t->pk_count; i++)
        t->columns[i] = (struct column){t->name, t->pk_count > 1 ? key->params[i] : key, .id = 0};
    add_columns(t, &l->clustering, COLUMN_CLUSTERING, flags, a);
    add_columns(t, &l->statics, COLUMN_STATIC, flags, a);
    add_columns(t, &l->regulars, COLUMN_REGULAR, flags, a);
    return t;
}

/* --- What pieces write ------------------------------------------------------------------------ */

/* The sum of the CRCs of all operations with their keys; a partition's deletion, which pieces
 * repeat, is left out. */
static uint64_t sum_of(const struct piece_rows *rows)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < rows->count; i++) {
        struct mutation m;
        struct op op;
        ensure(mutation_validate(rows->mutations[i].bytes) == OK);
        ensure(mutation_decode(rows->mutations[i].bytes, &m) == OK);
        for (struct cur c = cur_of(m.ops); !cur_at_end(&c);) {
            const uint8_t *from = c.p;
            ensure(op_next(&c, &op) == OK);
            if (op.kind != OP_PARTITION_DELETION)
                sum += crc32_z(crc32_z(0, m.pk.p, m.pk.n), from, (size_t)(c.p - from));
        }
    }
    return sum;
}

/* False if the file is refused. */
static bool read_all(struct memory *m, struct sstable_options o, struct arena *a, uint64_t *sum)
{
    struct fail fail = {.arena = a};
    struct sstable s;
    struct buf piece = {0};
    err_t err = sstable_open(&m->components, &o, &s, &fail);
    for (bool done = false; err == OK && !done;)
        err = sstable_verify(&s, &done, &fail);
    struct piece_target to = {.table = err == OK ? table_of(&s.layout, m->flags, a) : NULL,
                              .now = {INT64_C(1800000000000000)}};
    while (to.table && err == OK && !sstable_is_done(&s)) {
        struct arena scratch;
        struct piece_rows rows;
        arena_init(&scratch, 0);
        piece.n = 0;
        err = sstable_next(&s, &piece, &fail);
        if (err == OK)
            err = piece_convert(buf_bytes(&piece), &to, &scratch, &rows, &fail);
        *sum += err == OK ? sum_of(&rows) : 0;
        arena_free(&scratch);
    }
    ensure(err == OK || fail.message.n > 0);
    sstable_close(&s);
    buf_free(&piece);
    return err == OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cur c = cur_of(bytes_of(data, size));
    uint8_t kind = cur_u8(&c), storage = kind >> 1 & 7;
    unsigned length = cur_be16(&c), flags = length & (OLD | FROZEN | DROPPED);
    struct bytes header = cur_take(&c, length - flags), rest = bytes_of(c.p, cur_left(&c));
    if (!cur_ok(&c))
        return 0;
    static const char *const names[] = {"nb-1-big-Data.db", "oa-1-big-Data.db", "me-1-big-Data.db",
                                        "na-1-big-Data.db"};
    struct memory m = {.components.read = read_memory, .flags = flags};
    struct sstable_options o = {.name = bytes_str(names[(kind & 1) + (flags & OLD ? 2 : 0)]),
                                .schema = storage == 7 ? rest : BYTES_NULL,
                                .leaves_out = flags & DROPPED};
    ensure(sstable_version_of(o.name, &m.version, &(struct fail){0}) == OK);
    if (storage == 7 && header.n == 0)
        buf_put_bytes(&m.files[COMPONENT_STATISTICS], rest);
    else
        put_statistics(&m, header);
    if (storage == 0 || storage >= 6)
        put_plain(&m, rest);
    else
        put_chunk(&m, storage - 1u, rest);
    if ((flags & OLD) && size % 2 == 0)
        m.files[COMPONENT_CRC].n = 0;
    if (storage == 7)
        buf_put_bytes(&m.files[COMPONENT_TOC], rest);
    if (storage == 6)
        buf_put_bytes(&m.files[COMPONENT_COMPRESSION], rest);
    for (int i = 0; i < COMPONENTS; i++)
        m.components.bytes[i] = m.files[i].n ? (int64_t)m.files[i].n : -1;
    struct arena a;
    uint64_t whole = 0, cut = 0;
    arena_init(&a, 0);
    struct txn_log log;
    if (storage == 7 && txn_log_read(rest, &a, &log, &(struct fail){.arena = &a}) == OK)
        ensure(!(log.is_committed && log.is_torn));
    struct local_shards local = {0};
    o.local_shards = &local;
    if (memmem(data, size, "Counter", 7))
        read_all(&m, o, &a, &(uint64_t){0});
    local_shards_sum(&local);
    bool is_taken = read_all(&m, o, &a, &whole);
    /* Each piece has the header again. */
    o.piece_bytes = 1 + size / 16 * (kind >> 4) / 8 + header.n / 64;
    /* Whether a dropped type was frozen is decided for each piece, and may then be refused. */
    if (is_taken && storage == 0 && !(flags & DROPPED))
        ensure(read_all(&m, o, &a, &cut) && cut == whole);
    buf_free(&local.all);
    arena_free(&a);
    for (int i = 0; i < COMPONENTS; i++)
        buf_free(&m.files[i]);
    return 0;
}
