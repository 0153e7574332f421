/* COPY FROM: numbers and dates as a file's country writes them (client/copy/custom.h). At the first
 * cell of a file that can be read in two ways, the records behind it are looked through for one
 * that tells. */
#include "client/shell/copy_from_priv.h"

/* Of the record that was read last: the most that any of its cells needs. */
static enum custom_cell note_record(struct import *im)
{
    const struct csv_reader *csv = &im->source.csv;
    enum custom_cell most = CUSTOM_PLAIN;
    for (uint32_t i = 0; i < im->columns_count && csv->fields_count >= im->cells_at.count; i++) {
        struct bytes cell = csv->fields[im->cells_at.of[i]];
        if (bytes_equal(cell, im->convert.null_text))
            continue;
        enum custom_cell needs = custom_note(&im->custom, im->columns[i].type, cell);
        most = needs > most ? needs : most;
    }
    return most;
}

bool customs_note(struct import *im, struct bytes *raw)
{
    const struct copy_options *o = &im->j->options;
    if (im->custom_file != im->source.files) {
        im->custom_file = im->source.files;
        im->custom = custom_of(o->text[COPY_DATETIMEFORMAT],
                               o->given[COPY_DECIMALSEP] || o->given[COPY_THOUSANDSSEP]);
        im->looked_ahead = false;
    }
    enum custom_cell needs = note_record(im);
    if (needs == CUSTOM_OPEN && !im->looked_ahead) {
        struct copy_mark here = copy_source_mark(&im->source, *raw);
        im->looked_ahead = true;
        while (copy_source_peek(&im->source, here, raw))
            note_record(im);
        copy_source_return(&im->source, here, raw);
    }
    return needs != CUSTOM_PLAIN;
}

err_t customs_read(struct import *im, const struct bytes **cells, struct fail *fail)
{
    struct bytes *plain = arena_array(&im->scratch, struct bytes, im->columns_count);
    for (uint32_t i = 0; i < im->columns_count; i++) {
        plain[i] = (*cells)[i];
        if (bytes_equal(plain[i], im->convert.null_text) ||
            custom_read(&im->custom, im->columns[i].type, &plain[i], &im->scratch))
            continue;
        /* The same text for all records, as there will be many. */
        if (im->two_ways == NULL)
            im->two_ways = arena_array(&im->j->arena, struct bytes, im->columns_count);
        if (im->two_ways[i].p == NULL)
            im->two_ways[i] = arena_printf(
                &im->j->arena,
                "Column '%.*s' can be read in more than one way, first in line %llu of %s "
                "(%.*s): %.*s",
                BYTES_FMT(im->columns[i].name), (unsigned long long)im->source.line,
                copy_source_name(&im->source), BYTES_FMT((*cells)[i]), BYTES_FMT(plain[i]));
        return fail_set(fail, ERR_INVALID, "%.*s", BYTES_FMT(im->two_ways[i]));
    }
    *cells = plain;
    return OK;
}
