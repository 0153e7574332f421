/* LZ4 and Zstd compression, with or without a compression dictionary. The functions are pure. */
#ifndef STORAGE_BLOCKS_PACKING_H
#define STORAGE_BLOCKS_PACKING_H

#include "cql/base/buf.h"

/* PACK_NONE: the table has no blocks yet, each entry is a value of LMDB. The numbers are stored. */
enum pack_way { PACK_NONE, PACK_PLAIN, PACK_LZ4, PACK_ZSTD };

struct packing {
    /* An enum pack_way. */
    uint8_t way;
    /* As the compressor counts it. Of LZ4: 0 is the fast one, all others are of the high one. */
    int8_t level;
};

/* With what LMDB and a checksum add, a dictionary fills eight pages. */
enum { DICTIONARY_BYTES = (32 << 10) - 32 };

struct dictionary {
    /* dictionary_id() of the bytes; 0: there is none. */
    uint32_t id;
    struct buf bytes;
    /* Zstd's own form of it, made at the first use. */
    void *prepared;
};
/* Returns the checksum by which pieces name a dictionary; never 0. */
uint32_t dictionary_id(struct bytes content);
void dictionary_free(struct dictionary *d);
/* Appends a dictionary for bytes like the samples, which lie one after another. False: they are too
 * few, or too much alike. It takes about 0.1 s for a megabyte. */
bool dictionary_train(struct bytes samples, const size_t *sizes, size_t count, struct buf *out);

/* What compresses in one way, with one dictionary. Zeroed but for the first two fields, which stay
 * as they are until packer_free(). */
struct packer {
    struct packing packing;
    /* Empty: none. */
    struct bytes dictionary;
    void *context, *prepared;
};
/* Appends what the way, LZ4 or Zstd, makes of the bytes. False, with nothing appended, if that is
 * more than bytes_max. */
bool packer_pack(struct packer *p, struct bytes in, size_t bytes_max, struct buf *out);
void packer_free(struct packer *p);

/* Zeroed at first. */
struct unpacker {
    void *context;
};
/* Appends the n bytes that were packed so. d: NULL if that was without a dictionary. False if `in`
 * is not that, whatever it is. */
bool unpacker_unpack(struct unpacker *u, enum pack_way way, struct dictionary *d, struct bytes in,
                     size_t n, struct buf *out);
void unpacker_free(struct unpacker *u);

#endif
