/* Numbers and dates as a country's custom has them (1.250,50; 14/03/2026; Mar 14, 2026 9:30 PM),
 * brought into the forms that convert.h reads.
 *
 * Some can be read in two ways (1,250; 02/11/2026). One program has written a file, so its other
 * cells decide: beside 7.25 the first is 1250, beside 14/03/2026 the second is in November. Where
 * they do not, or contradict each other, nothing is guessed, with two exceptions that hold until a
 * cell says otherwise: 1.250 has a decimal point, as it always had, and 02.11.2026 begins with its
 * day. Pure; one thread. */
#ifndef CLIENT_COPY_CUSTOM_H
#define CLIENT_COPY_CUSTOM_H

#include "cql/types/type.h"

/* Which of two ways a file's cells have shown; each is a set of bits. */
struct custom_ways {
    uint8_t shown;
    uint8_t
        assumed; /* a cell was read so without having been shown: the other way comes too late */
};
/* What is known of one file. It begins with custom_of(). */
struct custom {
    struct custom_ways numbers, dates;
    bool numbers_are_told;    /* by options: they are left as they are */
    struct bytes time_format; /* what fits it is left as it is, too */
};
/* time_format: DATETIMEFORMAT. One that begins with day or month decides for all dates. */
struct custom custom_of(struct bytes time_format, bool numbers_are_told);

enum custom_cell {
    CUSTOM_PLAIN, /* there is nothing to do for it: it is as convert.h takes it, or no value */
    CUSTOM_READ,  /* custom_read() is to be asked */
    CUSTOM_OPEN,  /* the same, and it has two ways: further cells may tell which */
};
/* Learns from a cell of that type. */
enum custom_cell custom_note(struct custom *c, const struct type *t, struct bytes cell);
/* Replaces *cell, which was noted, by its plain form, in a. False: it can be read in more than one
 * way, and *cell is the advice which option says which. */
bool custom_read(struct custom *c, const struct type *t, struct bytes *cell, struct arena *a);

#endif
