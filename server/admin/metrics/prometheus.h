/* Writes the text format of Prometheus (exposition format 0.0.4), in which a family of samples is
 * announced once, and then each sample is a line. */
#ifndef SERVER_ADMIN_METRICS_PROMETHEUS_H
#define SERVER_ADMIN_METRICS_PROMETHEUS_H

#include "cql/base/buf.h"
#include "server/coord/metrics.h"

#define PROMETHEUS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

enum metric {
#define X(name, type, help) METRIC_##name,
#include "server/admin/metrics/metrics.def"
#undef X
    METRICS
};

struct prometheus {
    struct buf *out;
    const char *name; /* of the family being written */
};

/* Announces a family. */
void prometheus_family(struct prometheus *p, enum metric m);
/* Writes one sample. Its labels follow as name, value, …, NULL; a value may be any text. */
void prometheus_put(struct prometheus *p, double value, ...) __attribute__((sentinel));
/* Writes one sample with count labels. */
void prometheus_put_bytes(struct prometheus *p, double value, const char *const *names,
                          const struct bytes *values, size_t count);
/* Writes the samples of a histogram, in seconds, with one label, or none when label is NULL. */
void prometheus_put_histogram(struct prometheus *p, const struct histogram *h, const char *label,
                              const char *value);

/* These write the parts of a sample: name="value", and the value with the end of the line. */
void prometheus_put_label(struct buf *out, const char *name, struct bytes value);
void prometheus_put_value(struct buf *out, double value);
/* Does the same several times faster, but may round to nine decimal places. */
void prometheus_put_rounded(struct buf *out, double value);

#endif
