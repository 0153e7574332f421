/* Updates the schema that an earlier release has left, by the migrations in features.def. The first
 * voter proposes them one at a time, each once its feature is in force.
 *
 * A migration returns the next schema in *out, or NULL if there is nothing left to do. It is tried
 * again after every change of the schema, so it must find that out quickly. */
#include "cql/schema/expiry.h"
#include "cql/schema/purge_records.h"
#include "server/control/control_priv.h"

enum { REVIEW_US = 500 * 1000 };

static err_t migrate_purge_floors(struct control *c, struct schema *base, struct schema **out,
                                  struct fail *fail)
{
    (void)fail;
    *out = schema_floor_purges(base, c->now.wall);
    return OK;
}

static err_t migrate_expiry_credit(struct control *c, struct schema *base, struct schema **out,
                                   struct fail *fail)
{
    (void)c, (void)fail;
    *out = schema_give_credit(base);
    return OK;
}

err_t migrations_make(struct control *c, struct schema *base, struct schema **out,
                      struct fail *fail)
{
    static err_t (*const migrations[])(struct control *, struct schema *, struct schema **,
                                       struct fail *) = {
#define X(name, number, marks, version, migration, ...) [number] = migration,
#include "server/cluster/features.def"
#undef X
    };
    *out = NULL;
    for (uint32_t i = 0; *out == NULL && i <= FEATURES_LISTED; i++)
        if (migrations[i] && i <= metadata_current(c->metadata)->features)
            TRY(migrations[i](c, base, out, fail));
    return OK;
}

void migrations_tick(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (s == NULL || s->epoch == c->migrated_epoch ||
        !control_begin_review(c, &c->migrations, REVIEW_US))
        return;
    struct arena a;
    arena_init(&a, 0);
    struct schema *next;
    struct fail fail = {.arena = &a};
    if (migrations_make(c, s->schema, &next, &fail) != OK)
        control_log(c, EVENT_CLUSTER, EVENT_WARN, "the schema cannot be upgraded: %.*s",
                    BYTES_FMT(fail.message));
    arena_free(&a);
    if (next == NULL) {
        c->migrated_epoch = s->epoch;
        return;
    }
    schema_unref(next);
    c->migrations.proposal = change_new_own();
    change_begin_own(c, c->migrations.proposal, BYTES_NULL, false);
}
