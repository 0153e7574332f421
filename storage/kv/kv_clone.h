/* A clone of one slot of an environment. Its file shares disk blocks with the original (reflinks),
 * so it takes little time and no space until the original is rewritten.
 *
 * The whole file is shared first. The caller then changes the clone as it needs, and the clone is
 * trimmed: all pages that the wanted slots do not use become holes. The file keeps its length. Its
 * other slots still have names, but cannot be read, and it must not be written any more.
 *
 * The unused parts of its branch and leaf pages are cleared. Those of values are not looked at:
 * kv_put() has cleared them, unless release 0.2.4 or an earlier one has written the file.
 *
 * One thread at a time may work at a clone. Others go on committing to the original. */
#ifndef STORAGE_KV_KV_CLONE_H
#define STORAGE_KV_KV_CLONE_H

#include "storage/kv/kv.h"

struct kv_clone;

/* True if the file system of that directory is known to have no reflinks. */
bool kv_clone_is_unsupported(const char *directory);

/* Begins a clone of the last commit, in the directory `to`, which is made. Nobody may be writing to
 * e during this call. Returns NULL, and leaves nothing there, if that fails for any reason, such as
 * a file system without reflinks. */
struct kv_clone *kv_clone_begin(struct kv_env *e, const char *to);
/* Shares some more of the file. Once all is shared, *out is the clone's environment; before that it
 * is NULL. */
err_t kv_clone_share(struct kv_clone *c, struct kv_env **out) MUST_USE;
/* Trims some more of the clone. It keeps `slot`, which may be large, and `small_slot`. *done is set
 * when the clone is complete and durable. */
err_t kv_clone_trim(struct kv_clone *c, uint32_t slot, uint32_t small_slot, bool *done) MUST_USE;
/* Returns the bytes of the pages that trimming has so far found to be in use. */
size_t kv_clone_bytes(const struct kv_clone *c);
/* Frees the clone. Unless it `stays`, its files are removed. */
void kv_clone_end(struct kv_clone *c, bool stays);

#endif
