/* See decide.h. */
#include "tools/migrate/decide.h"

enum decision decide(const struct facts *f)
{
    if (f->is_equal) {
        /* Two equal increments, one on each side, are not the same increment. */
        bool both_counted = f->subject == SUBJECT_COUNTER && f->is_at_to && f->from_changed &&
                            f->to_changed && !f->is_unknown && !f->repeats;
        return both_counted && !f->mirrors ? UNDECIDED : COPY;
    }
    if (f->mirrors)
        return f->is_blocked ? UNDECIDED : COPY;
    if (!f->from_changed)
        return KEEP;
    if (f->subject == SUBJECT_ROW && !f->is_at_from)
        return UNDECIDED;
    if (f->subject == SUBJECT_CELL && f->is_at_from && f->is_at_to && f->to_changed)
        return f->is_blocked ? KEEP : COPY;
    if (f->to_changed || f->is_blocked || (f->is_unknown && !f->yields_to_deletion))
        return UNDECIDED;
    return COPY;
}
