/* nodetool metadata: the log of changes to schema and membership. */
#include "tools/nodetool/commands.h"

enum { POLL_MS = 100 };

static void put_members(struct nodetool *n, const json_t *members, const char *key)
{
    size_t i, count = 0;
    json_t *m;
    json_array_foreach((json_t *)members, i, m)
    {
        if (!json_flag(m, key))
            continue;
        buf_printf(n->out, "%s%s", count++ ? ", " : "", print_address(n, json_text(m, "address")));
        if (!json_flag(m, "up"))
            buf_put_str(n->out, " (down)");
    }
    buf_put_str(n->out, count ? "\n" : "none\n");
}

/* GET metadata: see server/admin/commands/route_metadata.c. */
static int show(struct nodetool *n)
{
    json_t *a = nodetool_ask(n, NODETOOL_GET, "metadata", NULL);
    if (a == NULL)
        return n->status;
    const json_t *members = json_object_get(a, "members");
    buf_printf(n->out, "Metadata Log:\n\tEpoch: %lld\n\tGeneration: %lld",
               (long long)json_int(a, "entry"), (long long)json_int(a, "generation"));
    if (*json_text(a, "begun_by"))
        buf_printf(n->out, ", begun by %s", print_address(n, json_text(a, "begun_by")));
    buf_put_str(n->out, "\n\tVoters: ");
    put_members(n, members, "voter");
    buf_put_str(n->out, "\tBehind: ");
    put_members(n, members, "behind");
    json_decref(a);
    return EXIT_FINE;
}

/* POST metadata_recover, then GET metadata until that one is over. */
int nodetool_recover(struct nodetool *n, bool force)
{
    json_t *args = json_pack("{s:b}", "force", (int)force);
    json_t *a = nodetool_ask(n, NODETOOL_POST, "metadata_recover", args);
    if (a == NULL)
        return n->status;
    int64_t before = json_int(a, "recoveries");
    for (bool over = false; !over;) {
        json_decref(a);
        a = nodetool_ask(n, NODETOOL_GET, "metadata", NULL);
        if (a == NULL)
            return n->status;
        over = json_int(a, "recoveries") != before;
        if (!over && n->pause)
            n->pause(n, POLL_MS);
    }
    bool recovered = json_flag(a, "recovered");
    if (recovered)
        buf_printf(n->out, "%s\n", json_text(a, "outcome"));
    else
        nodetool_refuse(n, "%s", json_text(a, "outcome"));
    json_decref(a);
    return recovered ? EXIT_FINE : EXIT_REFUSED;
}

int command_metadata(struct nodetool *n)
{
    const char *word = nodetool_word(n, 0);
    if (word && strcmp(word, "recover") != 0)
        return nodetool_refuse(n, "the only subcommand of metadata is \"recover\", not \"%s\"",
                               word);
    if (word == NULL && nodetool_has(n, "--force"))
        return nodetool_refuse(n, "--force can be used only with \"recover\"");
    int status = word ? nodetool_recover(n, nodetool_has(n, "--force")) : EXIT_FINE;
    return status == EXIT_FINE ? show(n) : status;
}
