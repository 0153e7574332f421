/* See cassandra_metrics.h. A thousand tables make 250,000 samples, so the labels of an MBean are
 * put together once for all its samples. */
#include "server/admin/metrics/cassandra_metrics.h"

#include "cql/base/ascii.h"
#include "server/admin/metrics/mbean_server.h"
#include "server/admin/metrics/prometheus.h"

#include <math.h>

enum {
    NAMES_JMX = 1,
    NAMES_INSTACLUSTR = 2,
    NAMES_CRITEO = 4,
    /* What earlier releases have served, although no exporter and no MBean here has it. */
    NAMES_EARLIER = 8,
};

/* Each label in these buffers follows a comma. */
struct writer {
    unsigned namings;
    struct buf instaclustr_labels, criteo_labels; /* of the node */
    struct buf family, labels;                    /* of the samples that are being written */
    const struct mbeans *all;
    struct buf *out;
};

unsigned cassandra_metrics_namings(const char *text)
{
    return !strcmp(text, "cassandra") ? NAMES_JMX | NAMES_INSTACLUSTR | NAMES_CRITEO | NAMES_EARLIER
           : !strcmp(text, "jmx")     ? NAMES_JMX
           : !strcmp(text, "instaclustr") ? NAMES_INSTACLUSTR
           : !strcmp(text, "criteo")      ? NAMES_CRITEO
                                          : 0;
}

static void put_lower(struct buf *out, const char *text)
{
    for (; *text; text++)
        buf_u8(out, *text == '.' ? ':' : ascii_lower((uint8_t)*text));
}

/* An empty value is left out, which means the same to Prometheus. */
static void add_label(struct buf *labels, const char *name, struct bytes value)
{
    if (value.n == 0)
        return;
    buf_u8(labels, ',');
    prometheus_put_label(labels, name, value);
}

static void begin_labels(struct writer *w, struct bytes of_node, const struct mbean_key *key)
{
    w->labels.n = 0;
    buf_put_bytes(&w->labels, of_node);
    add_label(&w->labels, "keyspace", bytes_str(key->keyspace));
    if (key->owner == OF_TABLE)
        add_label(&w->labels, "table", bytes_str(key->scope));
}

static void announce(struct writer *w, const char *type, const char *source)
{
    struct bytes name = buf_bytes(&w->family);
    buf_printf(w->out, "# HELP %.*s Corresponds to Cassandra's %s.\n# TYPE %.*s %s\n",
               BYTES_FMT(name), source, BYTES_FMT(name), type);
}

static void begin_family(struct writer *w, const char *name, const char *type, const char *source)
{
    w->family.n = 0;
    buf_printf(&w->family, "cassandra_%.*s", (int)strcspn(name, ","), name);
    announce(w, type, source);
}

/* The suffix continues the family's name, and the tail continues the labels. */
static void put_sample(struct writer *w, const char *suffix, const char *tail, double value)
{
    buf_put_bytes(w->out, buf_bytes(&w->family));
    buf_put_str(w->out, suffix);
    size_t start = w->out->n;
    buf_put_bytes(w->out, buf_bytes(&w->labels));
    buf_put_str(w->out, tail);
    if (w->out->n > start) {
        w->out->p[start] = '{';
        buf_u8(w->out, '}');
    }
    prometheus_put_rounded(w->out, value);
}

static bool is_summary(const struct mbean_row *row)
{
    return row->kind & (MBEAN_TIMER | MBEAN_HISTOGRAM | MBEAN_ESTIMATES);
}

/* Most tables never see some operations. Their percentiles would be most of the answer. */
static bool has_percentiles(const struct mbean_key *key, const double *v)
{
    return key->owner != OF_TABLE || v[MBEAN_NUMBER] > 0;
}

static void put_summary(struct writer *w, const struct mbean_row *row, const struct mbean_key *key,
                        const double *v)
{
#define Q(text) ",quantile=\"" #text "\""
    static const char *const quantiles[] = {Q(0.5), Q(0.75), Q(0.95), Q(0.98), Q(0.99), Q(0.999)};
    double unit = row->kind == MBEAN_TIMER ? 1e6 : 1;
    /* Earlier releases have served this one for unread tables too. */
    bool is_kept = w->namings & NAMES_EARLIER && !strcmp(row->name, "TombstoneScannedHistogram");
    for (int i = MBEAN_P50; i <= MBEAN_P999 && (is_kept || has_percentiles(key, v)); i++)
        put_sample(w, "", quantiles[i - MBEAN_P50], v[i] / unit);
    if (row->kind == MBEAN_TIMER)
        put_sample(w, "_sum", "", v[MBEAN_SUM] / unit);
    if (row->kind != MBEAN_ESTIMATES)
        put_sample(w, "_count", "", v[MBEAN_NUMBER]);
}

/* True if the row only spells the row before it in another case, which exporters do not keep. */
static bool is_respelled(const struct mbean_row *row)
{
    return row > mbean_rows && row[-1].owners == row->owners &&
           bytes_equal_nocase(bytes_str(row[-1].name), bytes_str(row->name));
}

/* --- The JMX exporter ------------------------------------------------------------------------- */

static void put_jmx_samples(struct writer *w, const struct mbean_row *row, enum mbean_owners owner,
                            enum mbean_value value)
{
    for (size_t i = 0; i < w->all->count; i++) {
        const struct mbean_key *key = &w->all->owners[i]->key;
        const double *v = mbean_values(w->all->owners[i], row);
        if (v == NULL || key->owner != owner)
            continue;
        begin_labels(w, BYTES_NULL, key);
        add_label(&w->labels, "path", bytes_str(key->path));
        if (*key->scope && owner != OF_TABLE) {
            buf_u8(&w->labels, ',');
            put_lower(&w->labels, row->type);
            buf_printf(&w->labels, "=\"%s\"", key->scope);
        }
        if (!is_summary(row))
            put_sample(w, "", "", v[value]);
        else if (value == MBEAN_NUMBER)
            put_summary(w, row, key, v);
        else if (has_percentiles(key, v))
            put_sample(w, "", "", v[value] / 1e6);
    }
}

static void put_jmx(struct writer *w, const struct mbean_row *row, enum mbean_owners owner)
{
    if (row->kind == MBEAN_ESTIMATES)
        return;
    if (row->kind == MBEAN_ENDPOINTS) {
        begin_family(w, "up_endpoint_count", "untyped", row->type);
        put_jmx_samples(w, row, owner, MBEAN_NUMBER);
        begin_family(w, "down_endpoint_count", "untyped", row->type);
        put_jmx_samples(w, row, owner, MBEAN_DOWN);
        return;
    }
    w->family.n = 0;
    buf_put_str(&w->family, "cassandra_");
    put_lower(&w->family, mbean_type(row, owner));
    buf_u8(&w->family, '_');
    put_lower(&w->family, row->name);
    if (row->kind & (MBEAN_TIMER | MBEAN_COUNTER | MBEAN_METER))
        buf_put_str(&w->family, row->kind == MBEAN_TIMER ? "_seconds" : "_count");
    announce(w, is_summary(row) ? "summary" : "untyped", row->name);
    put_jmx_samples(w, row, owner, MBEAN_NUMBER);
    if (row->kind == MBEAN_TIMER) {
        buf_put_str(&w->family, "_average");
        announce(w, "gauge", row->name);
        put_jmx_samples(w, row, owner, MBEAN_MEAN);
    }
}

/* --- Instaclustr's exporter ------------------------------------------------------------------- */

static const char *operation_of(const struct writer *w, const char *scope)
{
    static const char *const earlier[][2] = {
        {"RangeSlice", "range_read"}, {"CASRead", "cas_read"}, {"CASWrite", "cas_write"}};
    for (size_t i = 0; i < sizeof earlier / sizeof *earlier; i++)
        if (w->namings & NAMES_EARLIER && !strcmp(scope, earlier[i][0]))
            return earlier[i][1];
    return scope;
}

static void begin_instaclustr_labels(struct writer *w, const struct mbean_key *key)
{
    begin_labels(w, buf_bytes(&w->instaclustr_labels), key);
    switch (key->owner) {
    case OF_TABLE: buf_put_str(&w->labels, ",table_type=\"table\""); break;
    case OF_MESSAGE: add_label(&w->labels, "message_type", bytes_str(key->scope)); break;
    case OF_POOL: buf_printf(&w->labels, ",group=\"%s\",pool=\"%s\"", key->path, key->scope); break;
    case OF_REQUEST:
        buf_put_str(&w->labels, ",operation=\"");
        put_lower(&w->labels, operation_of(w, key->scope));
        buf_u8(&w->labels, '"');
        break;
    default: break;
    }
}

static void put_instaclustr(struct writer *w, const struct mbean_row *row)
{
    const char *name = row->instaclustr;
    size_t n = strcspn(name, ",");
    double unit = strstr(row->name, "Percent") ? 100 : 1;
    if (row == mbean_rows || strncmp(row[-1].instaclustr, name, n + 1) != 0)
        begin_family(w, name,
                     is_summary(row)          ? "summary"
                     : strstr(name, "_total") ? "counter"
                                              : "gauge",
                     name[n] ? row->type : row->name);
    for (size_t i = 0; i < w->all->count; i++) {
        const struct mbean_key *key = &w->all->owners[i]->key;
        const double *v = mbean_values(w->all->owners[i], row);
        if (v == NULL || key->owner & OF_SUMS)
            continue;
        begin_instaclustr_labels(w, key);
        buf_put_str(&w->labels, name + n);
        if (is_summary(row))
            put_summary(w, row, key, v);
        else
            put_sample(w, "", "", v[MBEAN_NUMBER] / unit);
    }
}

/* That exporter takes these from the file system and from gossip, not from MBeans. */
static void put_surroundings(struct writer *w, const struct admin_process *x, const struct view *v)
{
    buf_put_bytes(&w->labels, buf_bytes(&w->instaclustr_labels));
    begin_family(w, "storage_filesystem_bytes_total", "gauge", "data file system");
    put_sample(w, "", "", (double)x->disk_bytes);
    begin_family(w, "storage_filesystem_usable_bytes", "gauge", "data file system");
    put_sample(w, "", "", (double)x->disk_free_bytes);
    begin_family(w, "endpoint_active", "gauge", "gossip: 1 if that node is up");
    for (const struct member *m = v->members; m < v->members + v->members_count; m++) {
        char address[ADDRESS_TEXT_MAX];
        address_format(m->internode, address);
        w->labels.n = 0;
        buf_put_bytes(&w->labels, buf_bytes(&w->instaclustr_labels));
        add_label(&w->labels, "endpoint", bytes_str(address));
        add_label(&w->labels, "endpoint_datacenter", m->dc);
        add_label(&w->labels, "endpoint_rack", m->rack);
        buf_printf(&w->labels, ",member=\"%u\"", m->number); /* two may have one address */
        put_sample(w, "", "", m->up);
    }
}

/* --- Criteo's exporter ------------------------------------------------------------------------ */

/* Tables have only the attributes that the exporter's sample configuration lets through. */
static bool criteo_has(const struct mbean_key *key, const double *v, enum mbean_value value)
{
    switch (value) {
    case MBEAN_NUMBER:
    case MBEAN_RATE_1: return true;
    case MBEAN_P50:
    case MBEAN_P75:
    case MBEAN_P98:
    case MBEAN_P99:
    case MBEAN_MAX: return has_percentiles(key, v);
    default: return key->owner != OF_TABLE;
    }
}

static void put_criteo_mbean(struct writer *w, const struct mbean_row *row,
                             const struct mbean_key *key, const double *v)
{
    const char *parts[] = {mbean_domain(row), mbean_type(row, key->owner),
                           key->path,         key->keyspace,
                           key->scope,        row->name};
    begin_labels(w, buf_bytes(&w->criteo_labels), key);
    buf_put_str(&w->labels, ",name=\"");
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        put_lower(&w->labels, parts[i]);
        buf_put_str(&w->labels, *parts[i] ? ":" : "");
    }
    for (size_t i = 0, n = w->labels.n; i < MBEAN_ATTRIBUTES; i++) {
        const struct mbean_attribute *a = &mbean_attributes[i];
        if (!(a->kinds & row->kind) || a->text || !criteo_has(key, v, a->value))
            continue;
        w->labels.n = n;
        put_lower(&w->labels, a->name);
        put_sample(w, "", "\"", v[a->value]);
    }
}

static void put_criteo(struct writer *w)
{
    begin_family(w, "stats", "gauge", "MBeans");
    for (size_t i = 0; i < w->all->count; i++)
        for (const struct mbean_row *row = mbean_rows; row < mbean_rows + MBEAN_ROWS; row++) {
            const double *v = mbean_values(w->all->owners[i], row);
            if (v && !is_respelled(row))
                put_criteo_mbean(w, row, &w->all->owners[i]->key, v);
        }
    if (!(w->namings & NAMES_EARLIER))
        return;
    /* Cassandra reports the same if its key cache is off and it writes to no view. */
#define NAME(text) ",name=\"org:apache:cassandra:metrics:" text "\""
    w->labels.n = 0;
    buf_put_bytes(&w->labels, buf_bytes(&w->criteo_labels));
    put_sample(w, "", NAME("cache:keycache:hitrate:value"), (double)NAN);
    put_sample(w, "", NAME("clientrequest:viewwrite:viewwritelatency:99thpercentile"), 0);
}

/* --- All of them ------------------------------------------------------------------------------ */

static uint32_t write_families(void *ctx, const struct mbeans *all, struct buf *out)
{
    struct writer *w = ctx;
    w->all = all;
    w->out = out;
    /* The sum of all tables is left out: it would count twice in a sum over its family. */
    for (const struct mbean_row *row = mbean_rows; row < mbean_rows + MBEAN_ROWS; row++)
        for (unsigned owner = OF_NODE; owner < OF_ALL_TABLES; owner <<= 1)
            if (w->namings & NAMES_JMX && row->owners & owner && !is_respelled(row))
                put_jmx(w, row, owner);
    for (const struct mbean_row *row = mbean_rows; row < mbean_rows + MBEAN_ROWS; row++)
        if (w->namings & NAMES_INSTACLUSTR && *row->instaclustr)
            put_instaclustr(w, row);
    if (w->namings & NAMES_CRITEO)
        put_criteo(w);
    return 200;
}

void cassandra_metrics_answer(struct admin_request *r, const struct snapshot *s, unsigned namings)
{
    const struct node *n = r->admin->node;
    const struct view *v = control_view(r->admin->control);
    struct writer *w = arena_new(&r->arena, struct writer);
    char address[ADDRESS_TEXT_MAX] = "";
    w->namings = namings;
    w->out = &r->body;
    w->instaclustr_labels = w->criteo_labels = w->family = w->labels = buf_in(&r->arena);
    if (v->self < v->members_count)
        address_format(v->members[v->self].internode, address);
    add_label(&w->instaclustr_labels, "cassandra_cluster", n->cluster_name);
    add_label(&w->instaclustr_labels, "cassandra_datacenter", n->data_center);
    add_label(&w->instaclustr_labels, "cassandra_rack", n->rack);
    add_label(&w->instaclustr_labels, "cassandra_node", bytes_str(address));
    add_label(&w->criteo_labels, "cluster", n->cluster_name);
    add_label(&w->criteo_labels, "datacenter", n->data_center);
    if (namings & NAMES_INSTACLUSTR)
        put_surroundings(w, &s->process, v);
    mbean_server_answer(r, (struct mbean_reader){.write = write_families,
                                                 .ctx = w,
                                                 .content_type = PROMETHEUS_CONTENT_TYPE,
                                                 .snapshot = s});
}
