/* The certificates of a text in PEM. */
#ifndef SERVER_RUN_PEM_H
#define SERVER_RUN_PEM_H

#include "cql/base/buf.h"

#include <openssl/x509.h>

/* Appends all certificates of the text to out, and passes over its keys and comments. False if one
 * is damaged, which OpenSSL by itself takes for the end of the text, or for a comment. */
bool pem_certificates(struct bytes text, STACK_OF(X509) * out);

#endif
