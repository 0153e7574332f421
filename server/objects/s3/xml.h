/* Reads the XML responses of S3 and STS with Expat. */
#ifndef SERVER_OBJECTS_S3_XML_H
#define SERVER_OBJECTS_S3_XML_H

#include "cql/base/buf.h"

struct xml_element {
    const char *parent; /* empty for the root */
    const char *name, *text;
};

/* Visits each element at its end. An error of the visitor ends that, and is returned. ERR_CORRUPT:
 * the document is malformed or incomplete. */
err_t xml_visit(struct bytes document, err_t (*visit)(void *ctx, const struct xml_element *e),
                void *ctx) MUST_USE;
/* Writes the text of the first element with that name, or an empty text if there is none or if it
 * does not fit. */
void xml_first(struct bytes document, const char *name, char *out, size_t out_bytes);

#endif
