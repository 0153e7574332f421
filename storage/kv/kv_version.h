/* The versions of LMDB that Helenus supports. Helenus reads and verifies LMDB's pages itself
 * (kv_page.h), so with a library that has another page layout it would take intact files for
 * damaged. The build checks the library that it finds, and the server checks the one that is
 * loaded. */
#ifndef STORAGE_KV_KV_VERSION_H
#define STORAGE_KV_KV_VERSION_H

#include "storage/kv/kv.h"

/* The range is inclusive. The development branch that became LMDB 1.0 calls itself 0.9.90, and
 * already has a longer page header. */
#define KV_LMDB_MAJOR     0
#define KV_LMDB_MINOR     9
#define KV_LMDB_PATCH_MIN 24
#define KV_LMDB_PATCH_MAX 89

/* Returns ERR_CONFIG if the loaded library is outside this range. Call it before any data file is
 * opened. */
err_t kv_version_check(struct fail *fail) MUST_USE;

#endif
