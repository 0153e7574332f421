/* Further names for files that no longer change: the runs of a store, and the copies in snapshots.
 * Nothing here makes a name durable. Any one thread may call these functions. */
#ifndef STORAGE_KV_KV_LINKS_H
#define STORAGE_KV_KV_LINKS_H

#include "storage/kv/kv.h"

/* A file that gets a second name. If that cannot be a hard link, the file is copied in steps. It
 * stays open until then, so its first name may be removed meanwhile. */
struct kv_link {
    bool is_copying;
    int from_fd, to_fd;
    uint64_t copied_bytes;
};
struct kv_name {
    const char *directory, *name;
};
/* Makes the directory of `to` if it is missing. Without may_share the file is always copied.
 * kv_link_end() follows in any case. ERR_CORRUPT: the file is missing. */
err_t kv_link_begin(struct kv_link *l, struct kv_name from, struct kv_name to,
                    bool may_share) MUST_USE;
/* Copies about bytes_max more, if l->is_copying. That becomes false at the end of the file. */
err_t kv_link_step(struct kv_link *l, size_t bytes_max) MUST_USE;
void kv_link_end(struct kv_link *l);

/* Links the files of a finished copy (kv_copy_end()) into the directory `to`, which is made if it
 * is missing. Returns false if that fails. kv_link_copy_end() follows in any case. */
bool kv_link_copy(const char *from, const char *to);
/* Removes the files that opening the environment has added, and unless it `stays`, the links. */
void kv_link_copy_end(const char *to, bool stays);

#endif
