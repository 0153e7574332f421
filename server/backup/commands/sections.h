/* How a backup avoids reading rows that have not changed. What one task has read is a *section*:
 * its token ranges, the sum of their atoms (rows/read_sum.h), and a list of its pieces. The next
 * backup makes a task of each section, whose steps check the sum and the pieces. If both are right,
 * it takes over the list. Otherwise the task reads the ranges like any other, as a new section. */
#ifndef SERVER_BACKUP_COMMANDS_SECTIONS_H
#define SERVER_BACKUP_COMMANDS_SECTIONS_H

#include "server/backup/commands/job.h"
#include "storage/token_map.h"

/* Returns true, and takes the section's tokens out of `left`, if that has all of them and no column
 * was dropped since. */
bool section_claim(const struct backup_section *s, const struct table *t, struct token_set *left);
/* Appends a copy to the table's sections. It points to the same memory. */
void section_add(struct manifest_table *table, const struct backup_section *s, struct arena *a);

/* Makes a task check a section that has its ranges. */
void section_begin_check(struct job_task *t, const struct backup_section *earlier);
enum section_check { SECTION_UNDECIDED, SECTION_REUSED, SECTION_CHANGED };
/* Takes the reply to such a task. After SECTION_CHANGED, it is a task that reads without a sum. */
enum section_check section_take_check(struct job_task *t, const struct step_reply *reply);

/* Makes a task that has read nothing yet read a section. */
void section_begin_read(struct job_task *t, const struct table *table, int64_t now_s);
/* Takes a reply with progress to any task that reads. */
void section_take_read(struct job_task *t, const struct step_reply *reply);
/* Returns the section of a task that has read all, without a list. Its ranges are in the arena. */
struct backup_section section_of_task(const struct job_task *t, struct arena *a);
/* False if it cannot be reused, or if reading it costs less than a flush and a list. */
bool section_is_useful(const struct backup_section *s);

#endif
