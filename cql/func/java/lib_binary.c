/* The code of lib_binary.def. */
#include "cql/base/base64.h"
#include "cql/func/digest.h"
#include "cql/func/java/java_priv.h"
#include "cql/types/value.h"

/* --- ByteBuffer ------------------------------------------------------------------------------- */

/* The receiver, in the rows. */
#define THE_BUFFER ((struct buffer *)v[0].p)

struct value java_wrap(struct machine *m, struct value array)
{
    struct buffer *b = java_alloc(m, 1, sizeof *b);
    b->limit = b->capacity = (uint32_t)java_octets_of(m, array).n;
    b->array = array.o;
    b->mark = -1;
    return pointer(K_BUFFER, b);
}

struct bytes java_remaining(struct value buffer)
{
    const struct buffer *b = buffer.p;
    return bytes_of(b->array->octets + b->offset + b->position, b->limit - b->position);
}

struct bytes java_some_octets(struct machine *m, const struct value *v)
{
    struct bytes all = java_octets_of(m, v[0]);
    if (v[1].i < 0 || v[2].i < 0 || (size_t)(v[1].i + v[2].i) > all.n)
        java_throw(m, "java.lang.IndexOutOfBoundsException");
    return bytes_of(all.p + v[1].i, (size_t)v[2].i);
}

static struct value allocate(struct machine *m, int64_t count)
{
    if (count < 0)
        java_throw(m, "java.lang.IllegalArgumentException: capacity < 0: (%d < 0)", (int)count);
    return java_wrap(m, java_new_array(m, K_BYTE, count));
}

static struct value wrap_some(struct machine *m, const struct value *v)
{
    struct buffer *b = java_wrap(m, v[0]).p;
    b->limit = (uint32_t)(java_some_octets(m, v).n + (size_t)v[1].i);
    b->position = (uint32_t)v[1].i;
    return pointer(K_BUFFER, b);
}

static uint32_t within(struct machine *m, const char *name, int64_t at, const char *bound_name,
                       uint32_t bound)
{
    if (at < 0)
        java_throw(m, "java.lang.IllegalArgumentException: %s < 0: (%d < 0)", name, (int)at);
    if (at > bound)
        java_throw(m, "java.lang.IllegalArgumentException: %s > %s: (%d > %u)", name, bound_name,
                   (int)at, bound);
    return (uint32_t)at;
}

static struct value set_position(struct machine *m, struct value buffer, int64_t at)
{
    struct buffer *b = buffer.p;
    b->position = within(m, "newPosition", at, "limit", b->limit);
    b->mark = b->mark > at ? -1 : b->mark;
    return buffer;
}

static struct value set_limit(struct machine *m, struct value buffer, int64_t at)
{
    struct buffer *b = buffer.p;
    b->limit = within(m, "newLimit", at, "capacity", b->capacity);
    return set_position(m, buffer, b->position < at ? b->position : at);
}

static struct value restart(struct value buffer, uint32_t limit)
{
    struct buffer *b = buffer.p;
    b->limit = limit;
    b->position = 0;
    b->mark = -1;
    return buffer;
}

static struct value back_to_mark(struct machine *m, struct value buffer)
{
    const struct buffer *b = buffer.p;
    if (b->mark < 0)
        java_throw(m, "java.nio.InvalidMarkException");
    return set_position(m, buffer, b->mark);
}

static struct value duplicate(struct machine *m, struct value buffer)
{
    return pointer(
        K_BUFFER, memcpy(java_alloc(m, 1, sizeof(struct buffer)), buffer.p, sizeof(struct buffer)));
}

static struct value slice(struct machine *m, struct value buffer)
{
    struct buffer *b = duplicate(m, buffer).p;
    b->offset += b->position;
    b->capacity = b->limit - b->position;
    return restart(pointer(K_BUFFER, b), b->capacity);
}

/* Returns where in the array `count` bytes are accessed: at the index, or if that is null at the
 * position, which moves behind them. */
static size_t access_at(struct machine *m, struct buffer *b, struct value index, size_t count,
                        bool writes)
{
    java_spend(m, count / 128);
    if (index.kind != K_NULL) {
        if (index.i < 0 || (size_t)index.i + count > b->limit)
            java_throw(m, "java.lang.IndexOutOfBoundsException");
        return b->offset + (size_t)index.i;
    }
    if (count > b->limit - b->position)
        java_throw(m, "java.nio.Buffer%sflowException", writes ? "Over" : "Under");
    b->position += (uint32_t)count;
    return b->offset + b->position - count;
}

/* The part of the array must exist. */
static struct value get_octets(struct machine *m, struct value buffer, struct value array,
                               int64_t at, size_t count)
{
    struct buffer *b = buffer.p;
    java_octets_of(m, array);
    uint8_t *to = java_octets_to_change(m, array.o) + at;
    memmove(to, b->array->octets + access_at(m, b, NIL, count, false), count);
    return buffer;
}

static struct value put_octets(struct machine *m, struct value buffer, struct value index,
                               struct bytes octets)
{
    struct buffer *b = buffer.p;
    size_t at = access_at(m, b, index, octets.n, true);
    memmove(java_octets_to_change(m, b->array) + at, octets.p, octets.n);
    return buffer;
}

static struct value put_buffer(struct machine *m, struct value to, struct value from)
{
    if (to.p == from.p)
        java_throw(m, "java.lang.IllegalArgumentException: The source buffer is this buffer");
    put_octets(m, to, NIL, java_remaining(from));
    set_position(m, from, ((struct buffer *)from.p)->limit);
    return to;
}

/* A buffer has numbers in the form in which CQL serializes them. */
static const struct {
    enum type_id type;
    uint8_t length;
} numbers[] = {[K_BYTE] = {TYPE_TINYINT, 1},  [K_SHORT] = {TYPE_SMALLINT, 2},
               [K_CHAR] = {TYPE_SMALLINT, 2}, [K_INT] = {TYPE_INT, 4},
               [K_LONG] = {TYPE_BIGINT, 8},   [K_FLOAT] = {TYPE_FLOAT, 4},
               [K_DOUBLE] = {TYPE_DOUBLE, 8}};

static struct value get_number(struct machine *m, struct value buffer, struct value index,
                               enum kind kind)
{
    struct buffer *b = buffer.p;
    size_t n = numbers[kind].length, at = access_at(m, b, index, n, false);
    return java_convert(
        java_decode(m, type_native(numbers[kind].type), bytes_of(b->array->octets + at, n)), kind);
}

static struct value put_number(struct machine *m, struct value buffer, struct value index,
                               struct value v)
{
    v = v.kind == K_CHAR ? java_convert(v, K_SHORT) : v;
    return put_octets(m, buffer, index, java_encode(m, type_native(numbers[v.kind].type), v));
}

static void add_buffer(struct machine *m, struct object *to, struct value v)
{
    const struct buffer *b = v.p;
    java_add_utf8(m, to,
                  arena_printf(m->heap, "java.nio.HeapByteBuffer[pos=%u lim=%u cap=%u]",
                               b->position, b->limit, b->capacity));
}

static int compare_buffers(struct machine *m, struct value x, struct value y)
{
    struct bytes a = java_remaining(x), b = java_remaining(y);
    size_t i = 0, both = a.n < b.n ? a.n : b.n;
    while (i < both && a.p[i] == b.p[i])
        i++;
    java_spend(m, i / 16);
    return i < both ? (int8_t)a.p[i] - (int8_t)b.p[i] : (int)a.n - (int)b.n;
}

static bool equal_buffers(struct machine *m, struct value x, struct value y)
{
    return compare_buffers(m, x, y) == 0;
}

static uint32_t hash_buffer(struct machine *m, struct value v)
{
    struct bytes b = java_remaining(v);
    uint32_t hash = 1;
    java_spend(m, b.n / 16);
    while (b.n)
        hash = 31 * hash + (uint32_t)(int8_t)b.p[--b.n];
    return hash;
}

const struct traits java_buffer_traits = {add_buffer, equal_buffers, compare_buffers, hash_buffer};

/* --- UUID ------------------------------------------------------------------------------------- */

static struct value uuid_of(struct machine *m, uint64_t high, uint64_t low)
{
    uint8_t *p = java_alloc(m, 16, 1);
    store_be64(p, high);
    store_be64(p + 8, low);
    return java_of_bytes(m, K_UUID, bytes_of(p, 16));
}

static uint64_t half_of(struct value uuid, size_t which)
{
    return load_be64(uuid.o->bytes.p + 8 * which);
}

static struct value uuid_of_version(struct machine *m, uint64_t version, uint64_t high,
                                    uint64_t low)
{
    return uuid_of(m, (high & ~0xF000ull) | version << 12, low << 2 >> 2 | 1ull << 63);
}

static struct value random_uuid(struct machine *m)
{
    uint64_t high = prng_u64(m->call->env->random);
    return uuid_of_version(m, 4, high, prng_u64(m->call->env->random));
}

static struct value named_uuid(struct machine *m, struct bytes name)
{
    uint8_t digest[DIGEST_BYTES_MAX];
    java_spend(m, 20 + name.n / 8);
    digest_by_name(bytes_str("MD5"), name, digest);
    return uuid_of_version(m, 3, load_be64(digest), load_be64(digest + 8));
}

/* Java takes five hexadecimal numbers of any length. */
static struct value parse_uuid(struct machine *m, struct value s)
{
    uint32_t dashes[6] = {UINT32_MAX}, count = 0;
    if (s.o->count > 36)
        java_throw(m, "java.lang.IllegalArgumentException: UUID string too large");
    for (uint32_t i = 0; i < s.o->count && count < 5; i++)
        if (s.o->chars[i] == '-')
            dashes[++count] = i;
    if (count != 4) {
        struct bytes text = java_utf8(m, s);
        java_throw(m, "java.lang.IllegalArgumentException: Invalid UUID string: %.*s",
                   BYTES_FMT(text));
    }
    dashes[5] = s.o->count;
    uint64_t halves[2] = {0};
    for (size_t i = 0; i < 5; i++) {
        int bits = (int[]){32, 16, 16, 16, 48}[i];
        struct value digits = java_substring(m, s, (uint32_t)(dashes[i] + 1), dashes[i + 1]);
        halves[i / 3] = halves[i / 3] << bits |
                        ((uint64_t)java_parse(m, digits, K_LONG, 16).i & ((1ull << bits) - 1));
    }
    return uuid_of(m, halves[0], halves[1]);
}

static int variant_of(uint8_t octet)
{
    return octet < 0x80 ? 0 : octet < 0xC0 ? 2 : octet >> 5;
}

static struct value time_based(struct machine *m, struct value uuid)
{
    if (uuid.o->bytes.p[6] >> 4 != 1)
        java_throw(m, "java.lang.UnsupportedOperationException: Not a time-based UUID");
    return uuid;
}

static void add_uuid(struct machine *m, struct object *to, struct value v)
{
    java_add_utf8(m, to, bytes_str(uuid_text(v.o->bytes.p, m->heap)));
}

static int compare_uuids(struct machine *m, struct value x, struct value y)
{
    size_t which = half_of(x, 0) == half_of(y, 0);
    return java_compare_longs(m, LONG(half_of(x, which)), LONG(half_of(y, which)));
}

static uint32_t hash_uuid(struct machine *m, struct value v)
{
    return java_hash_long(m, LONG(half_of(v, 0) ^ half_of(v, 1)));
}

const struct traits java_uuid_traits = {add_uuid, java_equal_bytes, compare_uuids, hash_uuid};

/* --- InetAddress ------------------------------------------------------------------------------ */

/* Java takes an IPv4-mapped address as the IPv4 address. */
static struct bytes address_of(struct value inet)
{
    struct bytes b = inet.o->bytes;
    return b.n == 16 && load_be64(b.p) == 0 && load_be32(b.p + 8) == 0xFFFF ? bytes_skip(b, 12) : b;
}

static struct value host_address(struct machine *m, struct value inet)
{
    struct bytes b = address_of(inet);
    struct buf text = buf_in(m->heap);
    java_spend(m, 30);
    for (size_t i = 0; i < b.n; i += b.n == 4 ? 1 : 2)
        buf_printf(&text, b.n == 4 ? ".%u" : ":%x", b.n == 4 ? b.p[i] : load_be16(b.p + i));
    return java_string(m, bytes_skip(buf_bytes(&text), 1));
}

static bool is_loopback(struct bytes b)
{
    return b.n == 4 ? b.p[0] == 127 : load_be64(b.p) == 0 && load_be64(b.p + 8) == 1;
}

static bool is_site_local(struct bytes b)
{
    unsigned first = load_be16(b.p);
    return b.n == 4 ? first >> 8 == 10 || first >> 4 == 0xAC1 || first == 0xC0A8
                    : first >> 6 == 0x3FB;
}

static void add_inet(struct machine *m, struct object *to, struct value v)
{
    java_add_code_point(m, to, '/');
    java_add_text(m, to, host_address(m, v));
}

static bool equal_inets(struct machine *m, struct value x, struct value y)
{
    (void)m;
    return bytes_equal(address_of(x), address_of(y));
}

/* Java adds up the words of an IPv6 address, which it builds from signed bytes. */
static uint32_t hash_inet(struct machine *m, struct value v)
{
    (void)m;
    struct bytes b = address_of(v);
    uint32_t hash = 0;
    for (size_t i = 0; i < b.n; i++)
        hash += (uint32_t)(b.n == 4 ? b.p[i] : (int8_t)b.p[i]) << (24 - i % 4 * 8);
    return hash;
}

const struct traits java_inet_traits = {add_inet, equal_inets, NULL, hash_inet};

/* --- Base64 ----------------------------------------------------------------------------------- */

enum { FOR_URLS = 1, UNPADDED = 2 };

static enum base64_alphabet alphabet(int64_t how)
{
    return how & FOR_URLS ? BASE64_FOR_URLS : BASE64_STANDARD;
}

static struct bytes encode(struct machine *m, int64_t how, struct bytes b)
{
    size_t digits = base64_digits_for(b.n), padded = (digits + 3) / 4 * 4;
    char *text = memset(java_alloc(m, padded, 1), '=', padded);
    java_spend(m, b.n / 8);
    base64_encode(alphabet(how), b, text);
    return bytes_of(text, how & UNPADDED ? digits : padded);
}

static struct bytes decode(struct machine *m, int64_t how, struct bytes text)
{
    size_t digits = text.n;
    while (text.n % 4 == 0 && digits && text.n - digits < 2 && text.p[digits - 1] == '=')
        digits--;
    uint8_t *p = java_alloc(m, digits, 1);
    java_spend(m, digits / 4);
    size_t valid = base64_decode(alphabet(how), bytes_of(text.p, digits), p);
    if (valid < digits)
        java_throw(m, "java.lang.IllegalArgumentException: Illegal base64 character %x",
                   text.p[valid]);
    if (digits % 4 == 1)
        java_throw(m,
                   "java.lang.IllegalArgumentException: Last unit does not have enough valid bits");
    return bytes_of(p, base64_bytes_in(digits));
}

#define SUBJECT "cql/func/java/lib_binary.def"
#define MEMBERS java_binary_members
#include "cql/func/java/rows.def"
