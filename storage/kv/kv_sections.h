/* A file of sections, each with a number and a checksum. Sections are appended in the order of
 * their numbers. FORMAT.md specifies it, under "Snapshots". */
#ifndef STORAGE_KV_KV_SECTIONS_H
#define STORAGE_KV_KV_SECTIONS_H

#include "cql/base/buf.h"

/* A section takes its head and its body. */
enum { KV_SECTION_HEAD_BYTES = 12, KV_SECTION_BODY_BYTES_MAX = 2 << 20 };

/* Makes the file if it is missing, and does not sync it. Returns ERR_DISK_FULL or ERR_IO with a
 * message. */
err_t kv_section_append(const char *path, uint32_t number, struct bytes body,
                        struct fail *fail) MUST_USE;
/* Appends the body of that section to *out. Returns ERR_IO with a message, or ERR_CORRUPT without
 * one if the section is damaged or missing. */
err_t kv_section_read(const char *path, uint32_t number, struct buf *out,
                      struct fail *fail) MUST_USE;

#endif
