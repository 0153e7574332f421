/* See kv_version.h. */
#include "storage/kv/kv_version.h"

#include <lmdb.h>

err_t kv_version_check(struct fail *fail)
{
    int major, minor, patch;
    mdb_version(&major, &minor, &patch);
    if (major == KV_LMDB_MAJOR && minor == KV_LMDB_MINOR && patch >= KV_LMDB_PATCH_MIN &&
        patch <= KV_LMDB_PATCH_MAX)
        return OK;
    return fail_set(fail, ERR_CONFIG,
                    "the loaded library LMDB %d.%d.%d is not supported: Helenus needs a version "
                    "from %d.%d.%d to %d.%d.%d. No file was changed",
                    major, minor, patch, KV_LMDB_MAJOR, KV_LMDB_MINOR, KV_LMDB_PATCH_MIN,
                    KV_LMDB_MAJOR, KV_LMDB_MINOR, KV_LMDB_PATCH_MAX);
}
