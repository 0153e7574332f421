/* Options that parts of server/run get by themselves, without the whole configuration. */
#ifndef SERVER_CONFIG_CONFIG_TYPES_H
#define SERVER_CONFIG_CONFIG_TYPES_H

#include "server/execute/audit.h"
#include "server/execute/log_files.h"

/* client_encryption_options, as config_tls.c reads them. */
struct tls_options {
    bool enabled;
    /* Clients without TLS are served too; a connection's first byte tells. */
    bool optional;
    /* It is optional only because there is a keystore, as in Cassandra. When that cannot be read
     * there is no TLS, and the log says why. */
    bool implied;
    /* A file of PEM or PKCS#12, and its password, which may be NULL. */
    const char *keystore, *keystore_password, *truststore, *truststore_password;
    /* The texts that files of PEM would have; NULL: the files count. */
    const char *private_key, *trusted_certificates;
    /* Names of IANA's ("TLS_…") or OpenSSL's; none: all that have forward secrecy. */
    const struct bytes *cipher_suites;
    size_t cipher_suites_count;
    int version_least, version_most; /* 0x0303: TLS 1.2, 0x0304: TLS 1.3 */
    bool require_client_auth;
    /* A client's certificate must name the address that he comes from. */
    bool require_endpoint_verification;
};

/* audit_logging_options, as config_audit.c reads them. */
struct audit_options {
    bool enabled;
    struct execute_audit session;
    struct log_files files;
    bool has_one_name; /* the newest file is audit.log too */
};

/* What a node does whose directory was put back: see server/run/rolled_back.h. */
enum rolled_back_start { ROLLED_BACK_REFUSE, ROLLED_BACK_REBUILD, ROLLED_BACK_ALLOW };

#endif
