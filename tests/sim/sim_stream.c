/* Notes what becomes of streamed pieces. */
#include "storage/level/whole_piece.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

WRAPS(level_adopt);
err_t __wrap_level_adopt(struct level_writer *w, const struct offered_piece *p, bool *is_adopted)
{
    err_t err = __real_level_adopt(w, p, is_adopted);
    coverage_reach(*is_adopted ? SITUATION_PIECE_ADOPTED : SITUATION_PIECE_MERGED);
    return err;
}
