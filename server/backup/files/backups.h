/* The files of cluster backups, in a directory or in S3. */
#ifndef SERVER_BACKUP_FILES_BACKUPS_H
#define SERVER_BACKUP_FILES_BACKUPS_H

/* Does the task of a struct backup_io (server/backup/commands/backup_io.h). It blocks. */
void backups_work(void *io);

#endif
