/* The small text files of a pod. Errors have a message, and text is in fail->arena. */
#ifndef TOOLS_POD_FILES_H
#define TOOLS_POD_FILES_H

#include "cql/base/err.h"

/* ERR_NOT_FOUND if there is no such file; *out is then NULL. */
err_t files_read(const char *path, const char **out, struct fail *fail) MUST_USE;
/* Makes `text` the content of a file, atomically and durably, unless it is already. NULL deletes
 * the file. */
err_t files_keep(const char *path, const char *text, struct fail *fail) MUST_USE;
/* Deletes a directory with all that is in it, if it exists. */
err_t files_delete_tree(const char *path, struct fail *fail) MUST_USE;

#endif
