/* Reads as bytes between nodes: what a struct read_command, its position and its budget are in a
 * message to another process. */
#ifndef CQL_DATA_READ_WIRE_H
#define CQL_DATA_READ_WIRE_H

#include "cql/data/read.h"

/* The most keys, slices and spans of a pick that a peer may ask for: more is ERR_CORRUPT. */
enum { READ_KEYS_MAX = 65536, READ_SLICES_MAX = 65536, READ_SPANS_MAX = 1024 };

/* Appends
 *   command = version u8 (1), table id 16 bytes, incarnation varint, flags varint, now_s zigzag,
 *             partition_limit varint,
 *             keys: count varint, pk lstr *   or, of a range: start be64, end be64
 *             slices: count varint, (lower lstr, upper lstr) *; with the flag of key_slices, one
 *             such list for each key
 *             with the flag of a search: slot varint, term lstr
 *             with that of a search of many terms, or one that may fail: slot varint, flags u8,
 *             term lstr, part lstr, ranges: count varint, (lower lstr, upper lstr) *
 *             with that of conditions: flags u8, leading u8, usable u8, count u8, and each
 *             condition as a search of many terms
 *             with that of a shared pick: count varint, and twice as many keys, from and to:
 *             (column id varint, rank u8, path lstr) * */
void read_command_encode(const struct read_command *c, struct buf *out);
/* Decodes a command from bytes that may be hostile. Strings point into b, arrays are in a. Returns
 * ERR_NOT_FOUND when schema has no such table or another incarnation of it, and ERR_CORRUPT when
 * the bytes are malformed: also for slices that are not ordered and disjoint, too long keys,
 * trailing bytes. */
err_t read_command_decode(struct bytes b, const struct schema *schema, struct arena *a,
                          struct read_command *out) MUST_USE;

/* True if both commands read one key without an index, and are encoded alike except for that key
 * and its slices. */
bool read_commands_differ_only_in_key(const struct read_command *a, const struct read_command *b);
/* Appends only the keys and the slices of a command, in the form above. */
void read_keys_encode(const struct read_command *c, struct buf *out);
/* Replaces the keys and the slices of *out. Memory and checks are as in read_command_decode(). */
err_t read_keys_decode(struct cur *c, struct arena *a, struct read_command *out) MUST_USE;

/* Appends
 *   position = flags u8, pk lstr, ck lstr, partition_rows varint */
void read_position_encode(const struct read_position *p, struct buf *out);
/* Decodes a position, which points into c's bytes. Returns ERR_CORRUPT when it is malformed. */
err_t read_position_decode(struct cur *c, struct read_position *out) MUST_USE;
/* The same for a budget, without its marks. */
void read_budget_encode(const struct read_budget *b, struct buf *out);
err_t read_budget_decode(struct cur *c, struct read_budget *out) MUST_USE;

#endif
