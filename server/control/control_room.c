/* How much a keyspace holds on this node, before it gets another replication: by that the disks of
 * those that would gain ranges are judged (server/cluster/metadata/metadata_room.c). Each shard is
 * asked, and then the change goes its way. */
#include "server/control/control_priv.h"
#include "server/shard/admin_call.h"

#include <stdlib.h>

struct room_question {
    struct list link;
    struct message_change *m;
    uint16_t out; /* shards that have not answered */
    struct message_admin asks[];
};

bool room_ask(struct control *c, struct message_change *m)
{
    uint16_t shards = c->node->topology.shards;
    if (bytes_is_null(m->places) || m->places_asked || view_is_alone(c->view))
        return false;
    struct room_question *q = calloc(1, sizeof *q + shards * sizeof *q->asks);
    ensure(q != NULL);
    q->m = m;
    q->out = shards;
    m->places_asked = true;
    list_push_back(&c->room_questions, &q->link);
    for (uint16_t i = 0; i < shards; i++) {
        struct message_admin *a = &q->asks[i];
        *a = (struct message_admin){
            .head = {.from = ENDPOINT_CONTROL, .to = i, .verb = VERB_ADMIN, .needs_reply = true},
            .call = ADMIN_KEYSPACE_BYTES,
            .owner = q,
            .args = json_pack("{s:s%}", "keyspace", (const char *)m->places.p, m->places.n)};
        arena_init(&a->arena, 0);
        a->fail.arena = &a->arena;
        message_push(&c->out, &a->head);
    }
    return true;
}

static void question_free(struct room_question *q, uint16_t shards)
{
    for (uint16_t i = 0; i < shards; i++) {
        json_decref(q->asks[i].args);
        json_decref(q->asks[i].result);
        arena_free(&q->asks[i].arena);
    }
    list_remove(&q->link);
    free(q);
}

void room_reply(struct control *c, struct message *m)
{
    struct message_admin *a = container_of(m, struct message_admin, head);
    struct room_question *q = a->owner;
    struct message_change *change = q->m;
    change->places_bytes += (uint64_t)json_integer_value(a->result);
    if (--q->out)
        return;
    question_free(q, c->node->topology.shards);
    change_begin(c, change);
}

void room_free(struct control *c)
{
    list_for_each_safe(it, tmp, &c->room_questions)
        question_free(container_of(it, struct room_question, link), c->node->topology.shards);
}
