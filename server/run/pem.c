/* See pem.h. */
#include "server/run/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>

static int lines_that_begin(struct bytes text, const char *start)
{
    int count = 0;
    for (size_t i = 0; i < text.n; i++)
        count += (i == 0 || text.p[i - 1] == '\n') &&
                 bytes_starts_with(bytes_skip(text, i), bytes_str(start));
    return count;
}

bool pem_certificates(struct bytes text, STACK_OF(X509) * out)
{
    BIO *in = BIO_new_mem_buf(text.n ? (const void *)text.p : "", (int)text.n);
    int count = 0;
    ensure(in != NULL);
    /* With a password, be it empty, OpenSSL asks for none on the terminal. */
    for (X509 *x; (x = PEM_read_bio_X509(in, NULL, NULL, (void *)"")); count++)
        sk_X509_push(out, x);
    BIO_free(in);
    ERR_clear_error();
    return count >= lines_that_begin(text, "-----BEGIN CERTIFICATE-----") &&
           count >= lines_that_begin(text, "-----END CERTIFICATE-----");
}
