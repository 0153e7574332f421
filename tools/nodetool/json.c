/* See json.h. */
#include "tools/nodetool/json.h"

#include <stdarg.h>

const char *json_text(const json_t *o, const char *key)
{
    return json_words(json_object_get(o, key));
}

int64_t json_int(const json_t *o, const char *key)
{
    return json_integer_value(json_object_get(o, key));
}

double json_number(const json_t *o, const char *key)
{
    return json_number_value(json_object_get(o, key));
}

bool json_flag(const json_t *o, const char *key)
{
    return json_is_true(json_object_get(o, key));
}

const char *json_words(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "";
}

json_t *json_at(const json_t *o, ...)
{
    va_list keys;
    va_start(keys, o);
    for (const char *key; (key = va_arg(keys, const char *)) != NULL;)
        o = json_object_get(o, key);
    va_end(keys);
    return (json_t *)o;
}
