/* See seal.h. */
#include "server/backup/files/seal.h"

#include "cql/base/ascii.h"
#include "cql/base/sha256.h"
#include "server/objects/objects.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <lz4.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

enum {
    MAGIC = 'H',
    IS_COMPRESSED = 1,
    IS_ENCRYPTED = 2,
    KEY_BYTES_MIN = 32,
    KEY_FILE_BYTES_MAX = 4096,
    ID_BYTES = KEY_ID_BYTES / 2,
    SALT_BYTES = 32,
    TAG_BYTES = 16,
    PLAIN_HEADER_BYTES = 6,
    LZ4_RATIO_MAX = 255,
};

/* --- Keys and names --------------------------------------------------------------------------- */

/* An editor may add a byte order mark or a line ending to a key that is text. */
static struct bytes key_in(struct bytes file)
{
    struct bytes text = ascii_trim(ascii_skip_bom(file), " \t\r\n");
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] < ' ' || text.p[i] > '~')
            return file;
    return text;
}

static err_t derive(const char *path, struct bytes file, struct seal_key *out, struct fail *fail)
{
    uint8_t id[SHA256_BYTES];
    struct bytes secret = key_in(file);
    if (secret.n < KEY_BYTES_MIN || file.n > KEY_FILE_BYTES_MAX)
        return fail_set(fail, ERR_CONFIG,
                        "the key in %s must have %d to %d bytes; `openssl rand -hex 32` makes one",
                        path, KEY_BYTES_MIN, KEY_FILE_BYTES_MAX);
    hmac_sha256(secret, bytes_str("helenus backup names"), out->for_names);
    hmac_sha256(secret, bytes_str("helenus backup data"), out->for_data);
    hmac_sha256(secret, bytes_str("helenus backup key id"), id);
    memcpy(out->id, id, sizeof out->id);
    out->is_set = true;
    return OK;
}

err_t seal_read_key(const char *path, struct seal_key *out, struct fail *fail)
{
    struct buf file = {0};
    buf_reserve(&file, 4 * KEY_FILE_BYTES_MAX); /* so that no copy is left behind as it grows */
    err_t err =
        whole_file_read(path, KEY_FILE_BYTES_MAX + 1, &file) == OK
            ? derive(path, buf_bytes(&file), out, fail)
            : fail_set(fail, ERR_CONFIG, "cannot read the key file %s: %s", path, strerror(errno));
    explicit_bzero(file.p, file.n);
    buf_free(&file);
    return err;
}

static void put_digits(const uint8_t *p, size_t n, char *out)
{
    for (size_t i = 0; i < 2 * n; i++)
        out[i] = "0123456789abcdef"[(p[i / 2] >> (i % 2 ? 0 : 4)) & 15];
    out[2 * n] = 0;
}

void seal_key_id(const struct seal_key *key, char out[KEY_ID_BYTES + 1])
{
    put_digits(key->id, key->is_set ? sizeof key->id : 0, out);
}

void seal_name(const struct seal_key *key, struct bytes plain, char out[PIECE_NAME_BYTES + 1])
{
    uint8_t digest[SHA256_BYTES];
    struct bytes secret = bytes_of(key->for_names, sizeof key->for_names);
    if (key->is_set)
        hmac_sha256(secret, plain, digest);
    else
        sha256(plain, digest);
    put_digits(digest, sizeof digest, out);
}

/* --- The stored form -------------------------------------------------------------------------- */

static size_t header_bytes(const struct seal_key *key)
{
    return PLAIN_HEADER_BYTES + (key->is_set ? ID_BYTES + SALT_BYTES : 0);
}

/* Encrypts or decrypts the body in place. Each object has its own key, so the nonce is zero. */
static bool crypt_body(const struct seal_key *key, struct buf *stored, bool encrypts)
{
    static const uint8_t nonce[12];
    uint8_t own[SHA256_BYTES], *body = stored->p + header_bytes(key);
    uint8_t *tag = stored->p + stored->n - TAG_BYTES;
    int n;
    hmac_sha256(bytes_of(key->for_data, sizeof key->for_data),
                bytes_of(body - SALT_BYTES, SALT_BYTES), own);
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    bool ok = c && EVP_CipherInit_ex(c, EVP_aes_256_gcm(), NULL, own, nonce, encrypts) &&
              EVP_CipherUpdate(c, NULL, &n, stored->p, (int)header_bytes(key)) &&
              EVP_CipherUpdate(c, body, &n, body, (int)(tag - body)) &&
              (encrypts || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) > 0) &&
              EVP_CipherFinal_ex(c, tag, &n) &&
              (!encrypts || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) > 0);
    EVP_CIPHER_CTX_free(c);
    explicit_bzero(own, sizeof own);
    return ok;
}

/* Returns the size of the LZ4 block, or 0 if it saves too little. */
static size_t compress(struct bytes plain, enum seal_saving saving, uint8_t *out)
{
    return (size_t)LZ4_compress_default((const char *)plain.p, (char *)out, (int)plain.n,
                                        (int)(plain.n - plain.n / saving));
}

/* Compressing in vain costs as much as compressing, so large contents are sampled first. A sample
 * has more than 64 KiB, below which LZ4 searches in another way. */
static bool may_compress(struct bytes plain, enum seal_saving saving, uint8_t *scratch)
{
    enum { SAMPLE_BYTES = 65 * 1024, BYTES_PER_SAMPLE = 2 * 1024 * 1024 };
    size_t count = 1 + plain.n / BYTES_PER_SAMPLE;
    if (plain.n < 4 * SAMPLE_BYTES)
        return true;
    for (size_t i = 0; i < count; i++) {
        struct bytes sample = bytes_of(plain.p + plain.n / (2 * count) * (2 * i + 1), SAMPLE_BYTES);
        if (compress(sample, saving, scratch))
            return true;
    }
    return false;
}

err_t seal(const struct seal_key *key, struct bytes plain, enum seal_saving saving, struct buf *out,
           struct fail *fail)
{
    size_t header = header_bytes(key);
    if (plain.n > OBJECT_BYTES_MAX - header - TAG_BYTES)
        return fail_set(fail, ERR_INVALID, "a file of a backup may have at most %d MiB",
                        OBJECT_BYTES_MAX >> 20);
    out->n = 0;
    buf_reserve(out, header + plain.n + TAG_BYTES);
    uint8_t *body = out->p + header;
    size_t packed = may_compress(plain, saving, body) ? compress(plain, saving, body) : 0;
    buf_u8(out, MAGIC);
    buf_u8(out, (packed ? IS_COMPRESSED : 0) | (key->is_set ? IS_ENCRYPTED : 0));
    buf_be32(out, (uint32_t)plain.n);
    out->n = header + packed;
    if (packed == 0)
        buf_put_bytes(out, plain);
    if (!key->is_set)
        return OK;
    out->n += TAG_BYTES;
    memcpy(out->p + PLAIN_HEADER_BYTES, key->id, ID_BYTES);
    return RAND_bytes(out->p + header - SALT_BYTES, SALT_BYTES) == 1 && crypt_body(key, out, true)
               ? OK
               : fail_set(fail, ERR_CONFIG, "OpenSSL cannot encrypt with AES-256-GCM");
}

static err_t unpack(struct bytes body, bool is_compressed, size_t length, struct buf *out)
{
    if (!is_compressed) {
        buf_put_bytes(out, body);
        return body.n == length ? OK : ERR_CORRUPT;
    }
    if (length == 0 || length > OBJECT_BYTES_MAX || length / LZ4_RATIO_MAX > body.n)
        return ERR_CORRUPT;
    char *to = (char *)buf_extend(out, length);
    return LZ4_decompress_safe((const char *)body.p, to, (int)body.n, (int)length) == (int)length
               ? OK
               : ERR_CORRUPT;
}

err_t unseal(const struct seal_key *key, struct buf *stored, struct buf *out)
{
    size_t header = header_bytes(key), trailer = key->is_set ? TAG_BYTES : 0;
    out->n = 0;
    /* Version 1 stored the rows as they are, and these begin with the byte 1. */
    if (!key->is_set && stored->n && stored->p[0] != MAGIC)
        return unpack(buf_bytes(stored), false, stored->n, out);
    if (stored->n < header + trailer || stored->p[0] != MAGIC ||
        (stored->p[1] & ~IS_COMPRESSED) != (key->is_set ? IS_ENCRYPTED : 0))
        return ERR_CORRUPT;
    if (key->is_set && memcmp(stored->p + PLAIN_HEADER_BYTES, key->id, ID_BYTES) != 0)
        return ERR_CONFIG;
    if (key->is_set && !crypt_body(key, stored, false))
        return ERR_CORRUPT;
    return unpack(bytes_of(stored->p + header, stored->n - header - trailer),
                  stored->p[1] & IS_COMPRESSED, load_be32(stored->p + 2), out);
}
