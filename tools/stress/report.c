/* Summaries: see report.h. */
#include "tools/stress/report.h"

#include <math.h>

struct report_interval report_interval_of(const struct tally *t, double end_s, double seconds,
                                          bool counts)
{
    struct histogram both = t->reads;
    histogram_add(&both, &t->writes);
    return (struct report_interval){.end_s = end_s,
                                    .seconds = seconds,
                                    .counts = counts,
                                    .operations = t->operations,
                                    .rows = t->check.rows,
                                    .errors = tally_errors(t),
                                    .overloaded = t->errors[ERR_OVERLOADED],
                                    .p50_ns = histogram_quantile(&both, 0.5),
                                    .p99_ns = histogram_quantile(&both, 0.99),
                                    .most_ns = both.count ? both.most : 0};
}

static double per_s(double n, double seconds)
{
    return seconds > 0 ? n / seconds : 0;
}

static double ms(uint64_t ns)
{
    return (double)ns / 1e6;
}

void report_put_interval(const struct report_interval *i, bool heading, struct buf *out)
{
    if (heading)
        buf_printf(out, "%8s %10s %12s %9s %9s %9s %8s %10s\n", "time s", "ops/s", "rows/s",
                   "p50 ms", "p99 ms", "max ms", "errors", "overloaded");
    buf_printf(out, "%8.1f %10.0f %12.0f %9.3f %9.3f %9.3f %8llu %10llu%s\n", i->end_s,
               per_s((double)i->operations, i->seconds), per_s((double)i->rows, i->seconds),
               ms(i->p50_ns), ms(i->p99_ns), ms(i->most_ns), (unsigned long long)i->errors,
               (unsigned long long)i->overloaded, i->counts ? "" : "  warm-up");
}

static uint64_t rows_wanted(const struct report *r)
{
    const struct stress_options *o = r->options;
    uint64_t items = o->partition != UINT64_MAX ? 1 : o->keys.last - o->keys.first + 1;
    return o->operations * items * o->rows;
}

uint64_t report_wrong(const struct report *r)
{
    const struct stress_options *o = r->options;
    const struct check *c = &r->tally->check;
    if (!o->verify)
        return 0;
    bool whole = o->operations && !o->duration && !r->interrupted && !r->failure &&
                 tally_errors(r->tally) == 0 && o->warmup == 0;
    uint64_t extra = 0;
    if (whole && (o->command == STRESS_SCAN || o->command == STRESS_COUNT)) {
        uint64_t found = o->command == STRESS_SCAN ? c->rows : c->total, wanted = rows_wanted(r);
        extra = found > wanted ? found - wanted : wanted - found;
    }
    return c->wrong + c->missing + extra;
}

int report_status(const struct report *r)
{
    bool overloaded = r->tally->errors[ERR_OVERLOADED] && !r->options->allow_overloaded;
    return r->interrupted || r->failure || overloaded || tally_errors(r->tally) ||
           report_wrong(r) || r->damaged_lines;
}

static void put_histogram(struct buf *out, const char *name, const struct histogram *h)
{
    if (h->count == 0)
        return;
    buf_printf(out, "%-12s p50 %.3f  p95 %.3f  p99 %.3f  p99.9 %.3f  max %.3f  mean %.3f ms\n",
               name, ms(histogram_quantile(h, 0.5)), ms(histogram_quantile(h, 0.95)),
               ms(histogram_quantile(h, 0.99)), ms(histogram_quantile(h, 0.999)), ms(h->most),
               histogram_mean(h) / 1e6);
}

static void put_processes(const struct report *r, struct buf *out)
{
    double operations = (double)r->tally->operations;
    buf_printf(out, "client       %.2f CPU s, %.2f us an operation\n", r->client_cpu_s,
               per_s(r->client_cpu_s * 1e6, operations));
    for (uint32_t i = 0; i < r->processes_count; i++) {
        const struct report_process *p = &r->processes[i];
        double cpu_s = p->end.cpu_s - p->start.cpu_s;
        if (!p->seen) {
            buf_printf(out, "server       process %d is not there\n", (int)p->pid);
            continue;
        }
        buf_printf(out,
                   "server %-5d %.2f CPU s, %.2f us an operation; resident %.1f, at most %.1f, "
                   "then %.1f MB\n",
                   (int)p->pid, cpu_s, per_s(cpu_s * 1e6, operations),
                   (double)p->start.resident_bytes / 1e6, (double)p->resident_most_bytes / 1e6,
                   (double)p->end.resident_bytes / 1e6);
    }
}

void report_put_text(const struct report *r, struct buf *out)
{
    const struct stress_options *o = r->options;
    const struct tally *t = r->tally;
    const struct histogram *of[2] = {&t->reads, &t->writes};
    buf_printf(out, "%s: %llu operations in %.3f s: %.0f a second\n",
               stress_command_name(o->command), (unsigned long long)t->operations, r->elapsed_s,
               per_s((double)t->operations, r->elapsed_s));
    buf_printf(out, "             %u host%s x %llu connections x %llu in flight, %llu thread%s",
               o->hosts_count, o->hosts_count == 1 ? "" : "s", (unsigned long long)o->connections,
               (unsigned long long)o->in_flight, (unsigned long long)o->threads,
               o->threads == 1 ? "" : "s");
    if (o->rate)
        buf_printf(out, ", %llu due a second", (unsigned long long)o->rate);
    buf_put_str(out, "\n");
    if (t->check.rows)
        buf_printf(out, "rows         %llu: %.0f a second\n", (unsigned long long)t->check.rows,
                   per_s((double)t->check.rows, r->elapsed_s));
    if (o->command == STRESS_COUNT)
        buf_printf(out, "counted      %llu\n", (unsigned long long)t->check.total);
    put_histogram(out, of[0]->count && of[1]->count ? "read" : "latency", of[0]);
    put_histogram(out, of[0]->count && of[1]->count ? "write" : "latency", of[1]);
    put_histogram(out, "from send", &t->service);
    put_processes(r, out);
    if (t->strays)
        buf_printf(out, "strays       %llu sent to another host than the key's\n",
                   (unsigned long long)t->strays);
    if (r->skipped_ddl)
        buf_printf(out,
                   "skipped      %llu schema changes and TRUNCATEs: see --replay-ddl-statements\n",
                   (unsigned long long)r->skipped_ddl);
    if (r->skipped_pages)
        buf_printf(out, "skipped      %llu later pages that had no earlier page to continue from\n",
                   (unsigned long long)r->skipped_pages);
    if (r->damaged_lines)
        buf_printf(out, "damaged      %llu lines\n", (unsigned long long)r->damaged_lines);
    if (r->late)
        buf_printf(out, "late         %llu operations were due and could not be started\n",
                   (unsigned long long)r->late);
    if (o->verify)
        buf_printf(out, "verified     %llu rows: %llu wrong, %llu missing%s\n",
                   (unsigned long long)t->check.rows, (unsigned long long)t->check.wrong,
                   (unsigned long long)t->check.missing,
                   report_wrong(r) > t->check.wrong + t->check.missing ? "; THE SUM IS WRONG" : "");
    for (uint32_t i = 0; i < TALLY_ERRORS; i++)
        if (t->errors[i])
            buf_printf(out, "%-12s %llu: %s\n", tally_error_name(i),
                       (unsigned long long)t->errors[i], r->messages[i] ? r->messages[i] : "");
    put_histogram(out, "  answered", &t->overloaded);
    if (r->interrupted)
        buf_put_str(out, "interrupted\n");
    if (r->failure)
        buf_printf(out, "ended early: %s\n", r->failure);
}

/* --- JSON ------------------------------------------------------------------------------------- */

static void json_string(struct buf *out, const char *s)
{
    buf_u8(out, '"');
    for (; *s; s++) {
        if (*s == '"' || *s == '\\')
            buf_u8(out, '\\');
        if ((uint8_t)*s < 0x20)
            buf_printf(out, "\\u%04x", (unsigned)*s);
        else
            buf_u8(out, (uint8_t)*s);
    }
    buf_u8(out, '"');
}

static void json_text(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "  \"%s\": ", name);
    if (value)
        json_string(out, value);
    else
        buf_put_str(out, "null");
    buf_put_str(out, ",\n");
}

static void json_count(struct buf *out, const char *name, uint64_t value)
{
    buf_printf(out, "  \"%s\": %llu,\n", name, (unsigned long long)value);
}

static void json_number(struct buf *out, const char *name, double value)
{
    buf_printf(out, "  \"%s\": %.6f,\n", name, isfinite(value) ? value : 0);
}

static void json_histogram(struct buf *out, const char *name, const struct histogram *h)
{
    buf_printf(out, "  \"%s\": ", name);
    if (h->count == 0) {
        buf_put_str(out, "null,\n");
        return;
    }
    static const struct {
        const char *name;
        double q;
    } quantiles[] = {{"p50", 0.5}, {"p95", 0.95}, {"p99", 0.99}, {"p99_9", 0.999}};
    buf_printf(out, "{\"count\": %llu, \"min\": %.3f", (unsigned long long)h->count,
               (double)h->least / 1e3);
    for (size_t i = 0; i < sizeof quantiles / sizeof *quantiles; i++)
        buf_printf(out, ", \"%s\": %.3f", quantiles[i].name,
                   (double)histogram_quantile(h, quantiles[i].q) / 1e3);
    buf_printf(out, ", \"max\": %.3f, \"mean\": %.3f},\n", (double)h->most / 1e3,
               histogram_mean(h) / 1e3);
}

static void json_errors(const struct report *r, struct buf *out)
{
    const char *comma = "";
    buf_put_str(out, "  \"errors_by_code\": {");
    for (uint32_t i = 0; i < TALLY_ERRORS; i++)
        if (r->tally->errors[i] && i != ERR_OVERLOADED) {
            buf_printf(out, "%s\"%s\": %llu", comma, tally_error_name(i),
                       (unsigned long long)r->tally->errors[i]);
            comma = ", ";
        }
    buf_put_str(out, "},\n  \"messages\": {");
    comma = "";
    for (uint32_t i = 0; i < TALLY_ERRORS; i++)
        if (r->tally->errors[i] && r->messages[i]) {
            buf_printf(out, "%s\"%s\": ", comma, tally_error_name(i));
            json_string(out, r->messages[i]);
            comma = ", ";
        }
    buf_put_str(out, "},\n");
}

static void json_processes(const struct report *r, struct buf *out)
{
    buf_put_str(out, "  \"servers\": [");
    for (uint32_t i = 0; i < r->processes_count; i++) {
        const struct report_process *p = &r->processes[i];
        double cpu_s = p->end.cpu_s - p->start.cpu_s;
        buf_printf(out,
                   "%s\n    {\"pid\": %d, \"seen\": %s, \"cpu_s\": %.2f, "
                   "\"cpu_us_per_operation\": %.3f, \"resident_start_bytes\": %llu, "
                   "\"resident_most_bytes\": %llu, \"resident_end_bytes\": %llu}",
                   i ? "," : "", (int)p->pid, p->seen ? "true" : "false", p->seen ? cpu_s : 0,
                   p->seen ? per_s(cpu_s * 1e6, (double)r->tally->operations) : 0,
                   (unsigned long long)p->start.resident_bytes,
                   (unsigned long long)p->resident_most_bytes,
                   (unsigned long long)p->end.resident_bytes);
    }
    buf_put_str(out, "],\n");
}

static void json_intervals(const struct report *r, struct buf *out)
{
    buf_put_str(out, "  \"intervals\": [");
    for (size_t i = 0; i < r->intervals_count; i++) {
        const struct report_interval *v = &r->intervals[i];
        buf_printf(out,
                   "%s\n    {\"end_s\": %.3f, \"seconds\": %.3f, \"counts\": %s, "
                   "\"operations\": %llu, \"rows\": %llu, \"errors\": %llu, \"overloaded\": %llu, "
                   "\"p50_us\": %.3f, \"p99_us\": %.3f, \"max_us\": %.3f}",
                   i ? "," : "", v->end_s, v->seconds, v->counts ? "true" : "false",
                   (unsigned long long)v->operations, (unsigned long long)v->rows,
                   (unsigned long long)v->errors, (unsigned long long)v->overloaded,
                   (double)v->p50_ns / 1e3, (double)v->p99_ns / 1e3, (double)v->most_ns / 1e3);
    }
    buf_put_str(out, "]\n}\n");
}

void report_put_json(const struct report *r, struct buf *out)
{
    const struct stress_options *o = r->options;
    const struct tally *t = r->tally;
    struct histogram both = t->reads;
    histogram_add(&both, &t->writes);
    buf_put_str(out, "{\n");
    json_text(out, "command", stress_command_name(o->command));
    json_text(out, "host", o->host);
    if (o->command == STRESS_REPLAY) {
        json_count(out, "skipped_ddl", r->skipped_ddl);
        json_count(out, "skipped_pages", r->skipped_pages);
        json_count(out, "damaged_lines", r->damaged_lines);
    } else {
        json_text(out, "distribution", distribution_name(&o->distribution));
        json_text(out, "consistency", consistency_name(o->consistency));
        json_count(out, "keys", o->keys.last - o->keys.first + 1);
        json_count(out, "rows_per_partition", o->rows);
    }
    json_count(out, "hosts", o->hosts_count);
    json_count(out, "connections_per_host", o->connections);
    json_count(out, "in_flight_per_connection", o->in_flight);
    json_count(out, "threads", o->threads);
    json_count(out, "rate", o->rate);
    json_count(out, "seed", o->seed);
    json_number(out, "elapsed_s", r->elapsed_s);
    json_count(out, "operations", t->operations);
    json_number(out, "operations_per_s", per_s((double)t->operations, r->elapsed_s));
    json_count(out, "rows", t->check.rows);
    json_number(out, "rows_per_s", per_s((double)t->check.rows, r->elapsed_s));
    json_count(out, "counted", t->check.total);
    json_count(out, "verify_wrong", t->check.wrong);
    json_count(out, "verify_missing", t->check.missing);
    json_count(out, "verify_failures", report_wrong(r));
    json_count(out, "errors", tally_errors(t));
    json_errors(r, out);
    json_count(out, "overloaded", t->errors[ERR_OVERLOADED]);
    json_count(out, "late", r->late);
    json_count(out, "strays", t->strays);
    json_histogram(out, "latency_us", &both);
    json_histogram(out, "read_latency_us", &t->reads);
    json_histogram(out, "write_latency_us", &t->writes);
    json_histogram(out, "service_us", &t->service);
    json_histogram(out, "overloaded_us", &t->overloaded);
    json_number(out, "client_cpu_s", r->client_cpu_s);
    json_number(out, "client_cpu_us_per_operation",
                per_s(r->client_cpu_s * 1e6, (double)t->operations));
    json_processes(r, out);
    buf_printf(out, "  \"interrupted\": %s,\n", r->interrupted ? "true" : "false");
    json_text(out, "failure", r->failure);
    json_count(out, "status", (uint64_t)report_status(r));
    json_intervals(r, out);
}
