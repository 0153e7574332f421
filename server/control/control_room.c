/* How much a keyspace holds on this node, before it gets another replication: by that the disks of
 * those that would gain ranges are judged (server/cluster/metadata/metadata_room.c). Each shard is
 * asked, and then the change goes its way. */
#include "server/control/control_priv.h"
#include "server/shard/admin_call.h"

#include <stdlib.h>

struct room_question {
    struct list link;
    struct message_change *m;
    struct gather asked;
};

bool room_ask(struct control *c, struct message_change *m)
{
    if (bytes_is_null(m->places) || m->places_asked || view_is_alone(c->view))
        return false;
    struct room_question *q = xcalloc(1, sizeof *q);
    q->m = m;
    m->places_asked = true;
    list_push_back(&c->room_questions, &q->link);
    struct message_admin question = {
        .head.from = ENDPOINT_CONTROL, .call = ADMIN_KEYSPACE_BYTES, .owner = q, .data = m->places};
    admin_gather(&q->asked, question, NULL, c->node->topology.shards, &c->out);
    return true;
}

static void question_free(struct room_question *q)
{
    admin_gather_free(&q->asked);
    list_remove(&q->link);
    free(q);
}

void room_reply(struct control *c, struct message *m)
{
    struct message_admin *a = container_of(m, struct message_admin, head);
    struct room_question *q = a->owner;
    struct message_change *change = q->m;
    change->places_bytes += a->number;
    if (!gather_reply(&q->asked))
        return;
    question_free(q);
    change_begin(c, change);
}

void room_free(struct control *c)
{
    list_for_each_safe(it, tmp, &c->room_questions)
        question_free(container_of(it, struct room_question, link));
}
