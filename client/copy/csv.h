/* CSV as COPY reads and writes it. Written is the dialect of Python's csv module that cqlsh uses:
 * fields quoted only where they must be, an escape character or doubled quotes, \r\n at the end of
 * lines. Read are that one and what spreadsheets write: lines may end in \n, \r\n or \r, doubled
 * quotes inside of quotes are one whatever the escape character is, and an escape character in
 * front of what needs none is a character like others (C:\temp). So is each one after a doubled
 * quote in its field: who doubles quotes escapes nothing. Streaming: the reader is given
 * what is there and says when it needs more, so a file of any size takes one buffer. One thread. */
#ifndef CLIENT_COPY_CSV_H
#define CLIENT_COPY_CSV_H

#include "cql/base/buf.h"

/* One character: 1 to 4 bytes of UTF-8; n 0: none. */
struct csv_char {
    uint8_t p[4];
    uint8_t n;
};
struct csv_dialect {
    struct csv_char delimiter, quote;
    struct csv_char escape; /* none: a quote inside quotes is doubled */
    bool escapes_formulas;  /* see csv_is_formula() */
};
/* ERR_INVALID when text is neither one character nor stands for one (\t, \\, \x01); what: the
 * option's name for the message. */
err_t csv_char_of(struct bytes text, const char *what, struct csv_char *out,
                  struct fail *fail) MUST_USE;

/* Why the fields of a record may not be what its writer meant. A later one is graver. */
enum csv_flaw {
    CSV_SOUND,
    CSV_MIXED_ESCAPES, /* the escape character escapes, and is also ordinary: \\host\share */
    CSV_AFTER_QUOTE,   /* text follows the closing quote: "x"y */
    CSV_UNCLOSED,      /* the file, or what is there of it, ends inside of quotes */
};

struct csv_reader {
    struct csv_dialect dialect;
    bool skips_spaces; /* those after a delimiter */
    bool special[256]; /* first bytes that are not plain in any state */
    struct bytes *fields;
    bool *quoted; /* of each field: it stood in quotes */
    uint32_t fields_count, fields_cap;
    uint32_t lines;      /* ends of lines in the record, its own one too */
    enum csv_flaw flaw;  /* the gravest one of the record */
    uint32_t flaw_index; /* the first field that has it */
    bool drops_escape;   /* an escape character in the record was taken for an escape */
    bool keeps_escape;   /* an escape character in the record was taken for an ordinary one */
    struct buf scratch;  /* fields that are not a slice of the input */
};
void csv_reader_init(struct csv_reader *r, const struct csv_dialect *dialect);
void csv_reader_free(struct csv_reader *r);
/* From the next record on. */
void csv_reader_delimit(struct csv_reader *r, struct csv_char delimiter);

/* Takes one record off the front of in: its fields are in r->fields[0 … fields_count), valid until
 * the next call and as long as in; an empty line has none. *used: its bytes with the line's end.
 * False: in does not hold a whole record (never with eof unless in is empty; at the end of the file
 * an open quote is closed). Cost: a scan of the record; call again only with more input. */
bool csv_read(struct csv_reader *r, struct bytes in, bool eof, size_t *used);
/* True if the record that was read last has quotes around a field that needs none and is not
 * null_text: whoever wrote it puts quotes everywhere, so that they say nothing about what is in
 * them. */
bool csv_quotes_needlessly(const struct csv_reader *r, struct bytes null_text);

/* Appends a record with \r\n. quoted: which fields get quotes even if they need none; NULL: none. A
 * record of one empty field is written as "". Without an escape character all can be written
 * too. */
void csv_write(const struct csv_dialect *d, const struct bytes *fields, const bool *quoted,
               uint32_t count, struct buf *out);
/* One field of a record, in quotes when it must be or when quoted is true. */
void csv_write_field(const struct csv_dialect *d, struct bytes field, bool quoted, struct buf *out);
/* True if field must be in quotes as the first one of a file: readers would take its first bytes
 * for a byte-order mark or, with "sep=;", for what a spreadsheet says of its delimiter. */
bool csv_is_mark(struct bytes field);

/* True if a spreadsheet could evaluate field as a formula, or could once the apostrophes and blanks
 * at its start are removed. With escapes_formulas such a text gets one more apostrophe in front. */
bool csv_is_formula(struct bytes field);
/* Returns field without the apostrophe that escapes_formulas has put in front of it. */
struct bytes csv_unescape_formula(struct bytes field);

#endif
