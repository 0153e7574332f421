/* See admission.h. */
#include "storage/admission.h"

/* The privileges of each class. Without any, a write waits while the store is backlogged or the
 * disk is short, and is refused at a worse pressure. */
static const struct privileges {
    /* It is accepted up to the first pressure, and may overdraw up to the second. */
    enum disk_pressure accepted_until, overdraws_until;
    bool ignores_backlog, overdraws_backlog;
} privileges[WRITE_CLASSES] = {
    [WRITE_CLASS_CONTINUED] = {.accepted_until = DISK_IS_SHORT, .ignores_backlog = true},
    [WRITE_CLASS_FOR_READ] = {.overdraws_until = DISK_FAILED_FLUSH},
    [WRITE_CLASS_FOR_READ_CONTINUED] = {.accepted_until = DISK_IS_SHORT,
                                        .overdraws_until = DISK_FAILED_FLUSH,
                                        .ignores_backlog = true},
    [WRITE_CLASS_FREES_SPACE] = {.accepted_until = DISK_IS_FULL, .overdraws_backlog = true},
};

enum write_verdict write_admission(enum write_class class, size_t bytes, struct write_pressure p)
{
    const struct privileges *has = &privileges[class];
    bool fits = p.overdrawn_bytes + bytes <= OVERDRAFT_BYTES;
    enum write_verdict by_disk = p.disk <= has->accepted_until            ? ADMIT_ACCEPT
                                 : p.disk <= has->overdraws_until && fits ? ADMIT_OVERDRAW
                                 : p.disk == DISK_IS_SHORT                ? ADMIT_WAIT
                                                                          : ADMIT_REFUSE;
    enum write_verdict by_backlog = !p.is_backlogged || has->ignores_backlog ? ADMIT_ACCEPT
                                    : has->overdraws_backlog && fits         ? ADMIT_OVERDRAW
                                                                             : ADMIT_WAIT;
    return by_disk > by_backlog ? by_disk : by_backlog;
}
