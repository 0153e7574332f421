/* A record of an export of Amazon DynamoDB as an action. A record is one line of a data file
 * ("DynamoDB table export output format" in the developer guide):
 *
 *     {"Item": ...}                                        in a full export
 *     {"Keys": ..., "OldImage": ..., "NewImage": ...}      in an incremental one
 *
 * A record without a new item is a Delete, and any other is a Put. It differs from a client's
 * action in two ways. Its item need not fit the keys of the indexes, because DynamoDB keeps the
 * items that it had before an index was added. And its condition is that the table has the item as
 * it was before the record or after it, so it can be repeated, and undoes no client's write. */
#ifndef CQL_ITEM_EXPORT_H
#define CQL_ITEM_EXPORT_H

#include "cql/item/action.h"

/* What the user has allowed an import, as bits of the request IMPORT. */
enum import_option { IMPORT_OVERWRITES = 1, IMPORT_ALLOWS_EXPIRY = 2 };

/* Returns the attributes that include the record's key, or NULL. */
const struct json *item_record_key(const struct json *record);
/* Reads a record, which may be any JSON, and binds it to the table's own key. `rules` has those of
 * enum item_import that relax the condition. Returns ERR_INVALID. */
err_t item_record_read(const struct json *record, const struct item_key_schema *key, uint8_t rules,
                       struct arena *a, struct item_action *out, struct fail *fail) MUST_USE;

#endif
