/* See node_key.h. Ed25519, as both ends are ours and it signs in microseconds. The certificate is
 * compared as a whole and never expires, so its dates and names say nothing. */
#include "cql/tls/node_key.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509.h>

#define NOT_BEFORE "20000101000000Z"

static bool set_name(X509 *x)
{
    X509_NAME *name = X509_NAME_new();
    static const uint8_t text[] = "helenus";
    bool ok = name && X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, text, -1, -1, 0) == 1 &&
              X509_set_subject_name(x, name) == 1 && X509_set_issuer_name(x, name) == 1;
    X509_NAME_free(name);
    return ok;
}

static bool set_serial(X509 *x)
{
    uint64_t serial;
    return RAND_bytes((uint8_t *)&serial, sizeof serial) == 1 &&
           ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial >> 1) == 1;
}

static bool make_certificate(X509 *x, EVP_PKEY *key)
{
    return X509_set_version(x, X509_VERSION_3) == 1 && set_serial(x) && set_name(x) &&
           ASN1_TIME_set_string_X509(X509_getm_notBefore(x), NOT_BEFORE) == 1 &&
           ASN1_TIME_set_string_X509(X509_getm_notAfter(x), "99991231235959Z") == 1 &&
           X509_set_pubkey(x, key) == 1 && X509_sign(x, key, NULL) > 0;
}

err_t node_key_draw(struct buf *out)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    X509 *x = X509_new();
    BIO *text = BIO_new(BIO_s_mem());
    bool ok = key && x && text && make_certificate(x, key) &&
              PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL) == 1 &&
              PEM_write_bio_X509(text, x) == 1;
    if (ok) {
        char *p;
        long n = BIO_get_mem_data(text, &p);
        buf_put(out, p, (size_t)n);
    }
    BIO_free(text);
    X509_free(x);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return ok ? OK : ERR_SERVER;
}

bool node_key_was_drawn(const X509 *certificate)
{
    ASN1_TIME *mark = ASN1_TIME_new();
    ensure(mark && ASN1_TIME_set_string_X509(mark, NOT_BEFORE) == 1);
    bool is_same = ASN1_TIME_compare(X509_get0_notBefore(certificate), mark) == 0;
    ASN1_TIME_free(mark);
    return is_same;
}
