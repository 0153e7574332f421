/* Reads JSON answers. What is missing or of another type is "", 0, false or NULL. */
#ifndef TOOLS_NODETOOL_JSON_H
#define TOOLS_NODETOOL_JSON_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* These return the value that an object has under a key. */
const char *json_text(const json_t *o, const char *key);
int64_t json_int(const json_t *o, const char *key);
double json_number(const json_t *o, const char *key);
bool json_flag(const json_t *o, const char *key);

/* Returns the text of a string. */
const char *json_words(const json_t *value);
/* Returns the value at a path of keys, which NULL ends. */
json_t *json_at(const json_t *o, ...) __attribute__((sentinel));

#endif
