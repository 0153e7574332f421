/* Streamed pieces as a peer could send them, with checksums that are right all the same. The input
 * is taken as an item, and also as rows that are packed into one, with one byte changed.
 * A piece that is accepted must give valid mutations, and must be fit to wait for a flush. */
#include "cql/base/hash.h"
#include "storage/jobs/copied.h"

#include <stdlib.h>

#define REQUIRE(x)   \
    do {             \
        if (!(x))    \
            abort(); \
    } while (0)

enum { KEY_BYTES = LEVEL_PK_AT + 3, ENTRIES_MAX = 200 };

static void use(const struct stream_reader *r, struct bytes item)
{
    static struct schema *schema;
    if (schema == NULL)
        schema = schema_initial();
    const struct table *t =
        schema_table(schema, bytes_str("system_distributed"), bytes_str("repair_history"));
    struct buf mutations = {0}, copied = {0};
    struct copied_scratch scratch = {0};
    struct copied_item waiting;
    stream_reader_mutations(r, t, (struct wall_us){0}, &mutations);
    for (struct cur c = cur_of(buf_bytes(&mutations)); !cur_at_end(&c);)
        REQUIRE(mutation_validate(cur_take(&c, cur_be32(&c))) == OK);
    if (copied_put_piece(&copied, t, item, r, &scratch))
        REQUIRE(copied_item_at(buf_bytes(&copied), 0, &waiting) && waiting.end == copied.n);
    copied_scratch_free(&scratch);
    buf_free(&mutations);
    buf_free(&copied);
}

static void take(struct buf *item)
{
    struct stream_piece p;
    struct stream_reader r = {0};
    if (stream_piece_decode(buf_bytes(item), &p) != OK || p.head.stored.n < 4)
        return;
    uint8_t *stored = item->p + item->n - p.head.stored.n;
    store_be32(stored,
               crc32c(crc32c(0, p.head.own.p, p.head.own.n), stored + 4, p.head.stored.n - 4));
    if (stream_reader_unpack(&r, &p) == OK &&
        stream_reader_validate(&r, &p, &(struct token_owner){0}) == OK)
        use(&r, buf_bytes(item));
    stream_reader_free(&r);
}

/* Each row is a partition key of one byte, a clustering key of one byte, and a body (lstr). */
static size_t read_rows(struct cur *c, struct block_entry *entries)
{
    static uint8_t keys[ENTRIES_MAX][KEY_BYTES];
    size_t count = 0;
    for (; count < ENTRIES_MAX; count++) {
        uint8_t *key = keys[count], pk = cur_u8(c), ck = cur_u8(c);
        struct bytes body = cur_lstr(c);
        if (!cur_ok(c))
            break;
        token_store(token_of_key(bytes_of(&pk, 1)), key);
        memcpy(key + sizeof(struct token), (uint8_t[]){0, 1, pk, ck ? LEVEL_ROW : LEVEL_STATIC, ck},
               5);
        entries[count] =
            (struct block_entry){key, body.p, (uint32_t)body.n, KEY_BYTES - !ck, ENTRY_GOOD};
    }
    return count;
}

static void pack(uint8_t how, const struct block_entry *entries, size_t count, struct buf *item)
{
    struct piece_maker m = {.packer.packing.way = (uint8_t)(PACK_PLAIN + how % 3),
                            .bytes = PIECE_BYTES_DEFAULT};
    struct layout l = piece_choose(&m, entries, count);
    const struct block_entry *last = &entries[l.count - 1];
    struct stream_piece p = {.first = token_load(entries->key),
                             .last = token_load(last->key),
                             .head = {.own = entry_key(last), .count = (uint32_t)l.count}};
    for (const struct block_entry *e = entries; e <= last; e++)
        p.head.bytes += e->key_n + e->payload_n;
    stream_piece_begin(item, &p);
    piece_put(&m, &l, entries, p.head.own, item);
    piece_maker_free(&m);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct block_entry entries[ENTRIES_MAX];
    struct cur c = cur_of(bytes_of(data, size));
    struct buf item = {0};
    buf_put(&item, data, size);
    take(&item);
    uint8_t how = cur_u8(&c), change = cur_u8(&c);
    size_t at = cur_be16(&c), count = read_rows(&c, entries);
    if (count) {
        item.n = 0;
        pack(how, entries, count, &item);
        item.p[at % item.n] ^= change;
        take(&item);
    }
    buf_free(&item);
    return 0;
}
