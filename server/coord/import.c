/* See import.h. */
#include "server/coord/import.h"

err_t import_convert(const struct table *t, struct bytes piece, struct coord_write_options *o,
                     struct piece_rows *rows, struct fail *fail)
{
    struct piece_target to = {.table = t, .now = o->env->now.wall};
    TRY(piece_convert(piece, &to, o->arena, rows, fail));
    struct coord_mutation *all = arena_array(o->arena, struct coord_mutation, rows->count);
    for (size_t i = 0; i < rows->count; i++)
        all[i] = (struct coord_mutation){t, rows->mutations[i].token, rows->mutations[i].bytes};
    o->mutations = all;
    o->count = rows->count;
    return OK;
}
