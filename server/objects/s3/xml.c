/* See xml.h. */
#include "server/objects/s3/xml.h"

#include <expat.h>
#include <limits.h>
#include <stdio.h>

enum { DEPTH_MAX = 16, NAME_BYTES_MAX = 64 };

struct reader {
    XML_Parser parser;
    err_t (*visit)(void *ctx, const struct xml_element *e);
    void *ctx;
    char names[DEPTH_MAX + 1][NAME_BYTES_MAX];
    size_t depth;
    struct buf text;
    err_t err;
};

static void stop(struct reader *r, err_t err)
{
    r->err = err;
    XML_StopParser(r->parser, XML_FALSE);
}

static void on_start(void *ctx, const char *name, const char **attributes)
{
    struct reader *r = ctx;
    (void)attributes;
    r->text.n = 0;
    if (r->depth == DEPTH_MAX)
        stop(r, ERR_CORRUPT);
    else
        snprintf(r->names[++r->depth], NAME_BYTES_MAX, "%s", name);
}

static void on_text(void *ctx, const char *text, int length)
{
    buf_put(&((struct reader *)ctx)->text, text, (size_t)length);
}

static void on_end(void *ctx, const char *name)
{
    struct reader *r = ctx;
    if (r->err != OK)
        return;
    buf_u8(&r->text, 0);
    err_t err =
        r->visit(r->ctx, &(struct xml_element){r->names[--r->depth], name, (char *)r->text.p});
    r->text.n = 0;
    if (err != OK)
        stop(r, err);
}

/* S3 sends no document type, and its entities could expand without bound. */
static void on_doctype(void *ctx, const char *name, const char *system, const char *id, int inner)
{
    (void)name;
    (void)system;
    (void)id;
    (void)inner;
    stop(ctx, ERR_CORRUPT);
}

err_t xml_visit(struct bytes document, err_t (*visit)(void *ctx, const struct xml_element *e),
                void *ctx)
{
    struct reader r = {.parser = XML_ParserCreate(NULL), .visit = visit, .ctx = ctx};
    ensure(r.parser != NULL && document.n <= INT_MAX);
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    bool is_whole =
        XML_Parse(r.parser, (const char *)document.p, (int)document.n, XML_TRUE) == XML_STATUS_OK;
    XML_ParserFree(r.parser);
    buf_free(&r.text);
    return r.err != OK || is_whole ? r.err : ERR_CORRUPT;
}

struct search {
    const char *name;
    char *out;
    size_t out_bytes;
};

static err_t take_first(void *ctx, const struct xml_element *e)
{
    const struct search *s = ctx;
    if (strcmp(e->name, s->name) != 0)
        return OK;
    snprintf(s->out, s->out_bytes, "%s", strlen(e->text) < s->out_bytes ? e->text : "");
    return ERR_CANCELLED;
}

void xml_first(struct bytes document, const char *name, char *out, size_t out_bytes)
{
    if (xml_visit(document, take_first, &(struct search){name, out, out_bytes}) != ERR_CANCELLED)
        *out = 0;
}
