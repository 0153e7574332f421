/* Tables that are not stored but made: system.*, system_schema.*, system_virtual_schema.*,
 * system_views.*. Their rows are put in a memtable when first read after a change, and read from it
 * like any table's, so WHERE, slices, paging and functions all work. */
#ifndef SERVER_VIEWS_VTABLES_H
#define SERVER_VIEWS_VTABLES_H

#include "server/shard/node.h"

struct shard;
struct vtables;

struct vtables *vtables_new(struct shard *s);
void vtables_free(struct vtables *v);
/* Has system_views.settings show these, as many as the node has. They live until others come. */
void vtables_show_settings(struct vtables *v, const struct setting *settings);
/* Has all rows made anew, as the view (schema, members) has changed. */
void vtables_forget(struct vtables *v);
/* Answers the message, which reads a made table (table_is_made()), now or (where other shards are
 * asked) later. */
void vtables_read(struct vtables *v, struct shard *s, struct message_read *r);
/* Answers VERB_CLIENTS, by which another shard asks for this one's connections. */
void vtables_clients_answer(struct shard *s, struct message *m);

#endif
