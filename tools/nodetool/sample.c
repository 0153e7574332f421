/* toppartitions, which is also called profileload: the partitions that this replica is asked for
 * most. */
#include "tools/nodetool/commands.h"

static const struct {
    const char *name, *title, *column;
    bool has_error;
} samplers[] = {
    {"READS", "Frequency of reads by partition", "Count", true},
    {"WRITES", "Frequency of writes by partition", "Count", true},
    {"READ_TOMBSTONE_COUNT", "Partitions read with the most tombstones", "Tombstones", false},
    {"WRITE_SIZE", "Max mutation size by partition", "Bytes", false},
};
enum { SAMPLERS = sizeof samplers / sizeof *samplers };

/* Returns a bit for each sampler that -a names; 0 after a refusal. */
static unsigned samplers_asked(struct nodetool *n)
{
    const char *p = nodetool_option(n->options, "-a");
    unsigned asked = 0;
    for (size_t length; p && (p += strspn(p, ", "), length = strcspn(p, ", ")); p += length) {
        unsigned i = 0;
        while (i < SAMPLERS &&
               !bytes_equal_nocase(bytes_of(p, length), bytes_str(samplers[i].name)))
            i++;
        if (i == SAMPLERS) {
            nodetool_refuse(n,
                            "'%.*s' sampler is not available from: [READS, WRITES, "
                            "READ_TOMBSTONE_COUNT, WRITE_SIZE]",
                            (int)length, p);
            return 0;
        }
        asked |= 1u << i;
    }
    return asked ? asked : (1u << SAMPLERS) - 1;
}

static void put_sampled(struct nodetool *n, unsigned i, json_t *list)
{
    struct table t = table_new(n->arena, 4 + samplers[i].has_error);
    size_t k;
    json_t *v;
    buf_printf(n->out, "%s:\n", samplers[i].title);
    table_cell(&t, "  ");
    table_cell(&t, "Table");
    table_cell(&t, "Partition");
    table_cell(&t, "%s", samplers[i].column);
    if (samplers[i].has_error)
        table_cell(&t, "+/-");
    json_array_foreach(list, k, v)
    {
        table_cell(&t, "  ");
        table_cell(&t, "%s", json_text(v, "table"));
        table_cell(&t, "%s", json_text(v, "key"));
        table_cell(&t, "%lld", (long long)json_int(v, "value"));
        if (samplers[i].has_error)
            table_cell(&t, "%lld", (long long)json_int(v, "error"));
    }
    if (json_array_size(list))
        table_print(&t, " ", n->out);
    else
        buf_put_str(n->out, "   Nothing recorded during sampling period...\n");
    buf_u8(n->out, '\n');
}

/* "*" stands for all. */
static void put_argument(json_t *args, const char *name, const char *value)
{
    if (value && strcmp(value, "*") != 0)
        json_object_set_new(args, name, json_string(value));
}

/* POST toppartitions → {sampler: [{"table", "key", "value", "error"}]} */
int command_toppartitions(struct nodetool *n)
{
    static const char once[] = "samples are taken only while nodetool waits";
    uint32_t words = n->options->words_count;
    unsigned asked = samplers_asked(n);
    if (asked == 0 || nodetool_without(n, "-i", once) || nodetool_without(n, "-l", once) ||
        nodetool_without(n, "-t", once))
        return n->status;
    json_t *args = json_object();
    put_argument(args, "keyspace", words > 1 ? nodetool_word(n, 0) : NULL);
    put_argument(args, "tables", nodetool_word(n, 1));
    put_argument(args, "ms", words % 2 ? nodetool_word(n, words - 1) : NULL);
    put_argument(args, "capacity", nodetool_option(n->options, "-s"));
    put_argument(args, "top", nodetool_option(n->options, "-k"));
    json_t *a = nodetool_ask(n, NODETOOL_POST, "toppartitions", args);
    for (unsigned i = 0; a && i < SAMPLERS; i++)
        if (asked >> i & 1)
            put_sampled(n, i, json_object_get(a, samplers[i].name));
    json_decref(a);
    return n->status;
}

int command_profileload(struct nodetool *n)
{
    return command_toppartitions(n);
}
