/* The members of the cluster as operators see them: with those on their way in or out, what that
 * waits for, and how far it is. */
#ifndef SERVER_ADMIN_MEMBERS_H
#define SERVER_ADMIN_MEMBERS_H

#include "server/admin/admin.h"
#include "server/cluster/metadata/change.h"

struct shown_member {
    struct member m;
    const struct token *tokens;
    uint32_t tokens_count;
    /* It gets its first ranges, gives up its last ones, or changes its token; or it waits for
     * that. */
    bool joins, leaves, moves;
    /* It was down when it was to get ranges, and has not got them since. */
    bool missed;
    /* It is this node, and was decommissioned. None of the above is set then. */
    bool has_left;
    /* Which part of the replicas it is, or 0 … 1 of the primary ranges. Negative: it owns nothing
     * yet. */
    double owns;
};

/* Returns all members, by datacenter and number, in the arena. Their strings live as long as the
 * present view. owns: of that keyspace's replicas; NULL: of the primary ranges. */
struct shown_member *members_shown(const struct control *c, struct arena *a,
                                   const struct placement *p, uint32_t *count);

/* Returns this node among them, or NULL if it is no member yet. */
const struct shown_member *member_self(const struct control *c, struct arena *a);

/* True if member_progress() has something to say about the member. */
static inline bool member_is_changing(const struct shown_member *m)
{
    return m->joins || m->leaves || m->moves || m->missed;
}

/* Returns "JOINING", "LEAVING", "LEFT", "MOVING" or "NORMAL". */
const char *member_state(const struct shown_member *m);

/* Returns about how many bytes come from that member with such a part of the token space, summed
 * over the users' keyspaces: by what it holds, as it says. 0: nobody knows. */
uint64_t member_expected_bytes(const struct control *c, struct arena *a, member_number from,
                               double share);

/* Writes what the change of a member that joins, leaves, or has missed ranges does now, in a few
 * words: "its ranges are copied: 3 of 24 tables, 5 MiB so far". *action, which may be NULL, says what an operator can do: NULL if nothing need be
 * done. */
void member_progress(struct control *c, const struct shown_member *m, struct buf *out,
                     const char **action);
/* Does the same for keyspaces that get another replication. False: none does. */
bool places_progress(struct control *c, struct buf *out, const char **action);
/* Estimates how much of its data a joining member has stored, from 0 to 1. The result is negative
 * if the member is not streaming, or if a size is not known. */
double member_fraction_done(const struct control *c, const struct shown_member *m);
/* Returns how many KiB a joining member will store when it has streamed its ranges. The result is
 * negative if the member is not streaming, and NaN if a size is not known. */
double member_expected_kib(const struct control *c, const struct shown_member *m);
/* Appends that fraction and the time left (join_time.h). Returns false if there is no fraction. */
bool member_time_left(const struct control *c, const struct shown_member *m, struct buf *out);

/* True if the datacenter has several nodes, and none of them is up. */
bool members_all_down(const struct view *v, struct bytes dc);
/* Returns how many voters of the metadata log are up. */
uint8_t members_voters_up(const struct control *c);
/* Proposes what takes a dead member out, with control_ask(). accept_loss: rows that only it had are
 * given up. */
void member_ask_removal(struct control *c, struct now now, const struct metadata_member *m,
                        bool accept_loss);

#endif
