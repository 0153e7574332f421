/* The first superuser. A node whose clients must log in makes it before it takes any, if the
 * cluster never had a role: once one was made, whoever dropped the last superuser wanted it so, and
 * who has the data directory is never locked out (DIR/cql.sock). The password goes the way of any
 * other: it is hashed, and a CREATE ROLE goes into the log. */
#include "server/control/control_priv.h"

/* From the start on: by then nodes have told each other that all of them have the key, before which
 * no role can be made (control_trust.c). */
enum { TRUST_US = 10 * 1000 * 1000 };

/* By the view, not by the log: a node that is alone has the role in its log at once, and in its
 * shards only with the next view. */
bool superuser_is_awaited(const struct control *c)
{
    return c->options.superuser.name.n && c->view->access == NULL;
}

static bool is_to_be_made(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    return c->options.superuser.name.n && s && s->access == NULL;
}

static void propose(struct control *c, struct own_change *f, struct bytes hash)
{
    struct buf text = buf_in(&f->arena);
    buf_put_str(&text, "CREATE ROLE ");
    buf_put_quoted(&text, '\'', c->options.superuser.name);
    buf_printf(&text, " WITH HASHED PASSWORD = '%.*s' AND LOGIN = true AND SUPERUSER = true",
               BYTES_FMT(hash));
    change_begin_own(c, f, buf_bytes(&text), true);
}

void superuser_tick(struct control *c)
{
    if (!is_to_be_made(c) || c->superuser || c->view_is_old || c->pending ||
        metadata_self(c->metadata) == MEMBER_NONE ||
        !change_counts_before(&metadata_current(c->metadata)->changes, metadata_self(c->metadata)))
        return;
    if (c->now.mono.us < c->started.us + TRUST_US &&
        control_least_trusted(c, true, INTERNODE_CLOSED))
        return;
    struct own_change *f = c->superuser = change_new_own();
    if (c->options.superuser.hash.n) {
        propose(c, f, c->options.superuser.hash);
        return;
    }
    f->password = (struct message_password){.head = {.from = ENDPOINT_CONTROL,
                                                     .to = ENDPOINT_PASSWORDS,
                                                     .verb = VERB_PASSWORD,
                                                     .needs_reply = true},
                                            .makes = true,
                                            .role = c->options.superuser.name,
                                            .password = c->options.superuser.password};
    message_push(&c->out, &f->password.head);
}

void superuser_reply(struct control *c, struct message *m)
{
    struct own_change *f = c->superuser;
    if (m->verb == VERB_PASSWORD && m->err == OK) {
        propose(c, f, bytes_str(f->password.made));
        return;
    }
    /* Others may have made one, or a majority is missing: it shows in the state. What can never be
     * ends the node, as nobody could log in. */
    if (m->verb == VERB_CHANGE && m->err == ERR_INVALID && is_to_be_made(c))
        buf_printf(
            &c->failed,
            "authentication is enabled, but there is no role yet and none can be created: %.*s",
            BYTES_FMT(f->change.fail.message));
    change_free_own(c, &c->superuser);
}
