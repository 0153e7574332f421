/* What the files of the conversion share. */
#ifndef CLIENT_COPY_CONVERT_PRIV_H
#define CLIENT_COPY_CONVERT_PRIV_H

#include "client/copy/convert.h"

/* One conversion under way. */
struct conversion {
    const struct convert *options;
    struct arena *scratch;
    struct fail *fail;
};

/* Appends the value; the message of fail is without "Failed to parse". */
err_t convert_value(const struct conversion *c, const struct type *t, struct bytes text,
                    struct buf *out) MUST_USE;
err_t convert_composite(const struct conversion *c, const struct type *t, struct bytes text,
                        struct buf *out) MUST_USE;
err_t convert_date(const struct conversion *c, struct bytes text, struct buf *out) MUST_USE;
err_t convert_timestamp(const struct conversion *c, struct bytes text, struct buf *out) MUST_USE;

/* These take an English name, whole or its first three letters, off the text. The month is from 1;
 * 0: there is none. */
int time_take_month(struct bytes *text);
bool time_take_weekday(struct bytes *text);

#endif
