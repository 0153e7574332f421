/* More planted bugs, of indexes: see plant.c. */
#include "cql/data/resolve.h"
#include "storage/index/entries.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

struct unit;

/* --- Of what several replicas found only the first one's counts ------------------------------- */

err_t __real_unit_found(struct unit *u, const struct replica_answer *answers, size_t count);
err_t __wrap_unit_found(struct unit *u, const struct replica_answer *answers, size_t count);
err_t __wrap_unit_found(struct unit *u, const struct replica_answer *answers, size_t count)
{
    return __real_unit_found(u, answers, plant_is(PLANT_FOUND_BY_FIRST) ? 1 : count);
}

/* --- A changed row keeps the entries that it had ---------------------------------------------- */

WRAPS(entries_note);
err_t __wrap_entries_note(struct entries_writer *e, enum level_kind kind, struct bytes ck,
                          struct bytes stored, struct bytes body)
{
    bool keeps =
        (plant_is(PLANT_ENTRIES_KEPT) || plant_is(PLANT_SEARCHES_MISS)) && !bytes_is_null(stored);
    return keeps ? OK : __real_entries_note(e, kind, ck, stored, body);
}
