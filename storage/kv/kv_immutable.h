/* Immutable environments: one LMDB file that is written once, as a *draft*, and is only read from
 * then on. It has no lock file, and its page checksums are at its own end (storage/FORMAT.md). A
 * reader maps the file at its own size and keeps no file descriptor.
 *
 * Both a draft and an immutable environment are used through kv.h, and closed with kv_close(). */
#ifndef STORAGE_KV_KV_IMMUTABLE_H
#define STORAGE_KV_KV_IMMUTABLE_H

#include "storage/kv/kv.h"

/* What tells a finished file from any other. */
struct kv_identity {
    uint64_t bytes;
    uint32_t stamp;
};

/* Creates the file, and the directory if it is missing. Commits of a draft are not durable. */
err_t kv_draft_open(const char *directory, const char *name, size_t map_bytes, uint32_t slots_max,
                    struct kv_env **out) MUST_USE;
/* To be called after a commit. Syncs the draft if much has been written since the last sync, so
 * that dirty pages do not fill the page cache. */
err_t kv_draft_write_out(struct kv_env *e) MUST_USE;
/* Appends the page checksums and the caller's appendix, and makes the file and its name durable.
 * The draft has had a commit, and is not written again. */
err_t kv_draft_finish(struct kv_env *e, struct bytes appendix, struct kv_identity *out) MUST_USE;

/* Opens a finished file. *appendix is valid until it is closed, and begins at a multiple of 64
 * bytes. Returns ERR_CORRUPT if the file is missing, unreadable or another one; ERR_IO if the
 * process lacks a resource or a permission, so that a later attempt may succeed. */
err_t kv_immutable_open(const char *directory, const char *name, struct kv_identity identity,
                        struct kv_env **out, struct bytes *appendix) MUST_USE;
/* Removes a file, finished or not, which need not exist. This can take long for a large one. */
void kv_immutable_remove(const char *directory, const char *name);
/* Appends the names of the files in the directory, each with its terminator. */
void kv_immutable_list(const char *directory, struct buf *out);

#endif
