/* See data_file.h. */
#include "tools/migrate/dynamodb/data_file.h"

#include "cql/base/ascii.h"
#include "cql/base/hashes.h"

#include <errno.h>
#include <nettle/md5.h>
#include <unistd.h>

enum { READ_BYTES = 1 << 20, GZIP_BUFFER_BYTES = 64 << 10 };

static err_t verify(struct data_file *f, int fd, const uint8_t wanted[MD5_BYTES],
                    const _Atomic bool *cancelled, struct fail *fail)
{
    struct md5_ctx state;
    uint8_t found[MD5_BYTES];
    md5_init(&state);
    buf_reserve(&f->text, READ_BYTES);
    off_t at = 0;
    for (ssize_t n; (n = pread(fd, f->text.p, READ_BYTES, at)) != 0; at += n) {
        if (n < 0)
            return fail_set(fail, ERR_IO, "it cannot be read: %s", strerror(errno));
        if (*cancelled)
            return fail_set(fail, ERR_CANCELLED, "stopped");
        md5_update(&state, (size_t)n, f->text.p);
    }
    md5_digest(&state, DIGEST_INTO(sizeof found, found));
    if (memcmp(found, wanted, sizeof found) != 0)
        return fail_set(fail, ERR_CORRUPT, "it does not match its checksum in the manifest");
    return at && gzdirect(f->gzip) ? fail_set(fail, ERR_CORRUPT, "it is not a gzip file") : OK;
}

err_t data_file_open(struct data_file *f, int fd, const uint8_t md5[MD5_BYTES],
                     const _Atomic bool *cancelled, struct fail *fail)
{
    f->gzip = gzdopen(fd, "rb");
    ensure(f->gzip && gzbuffer(f->gzip, GZIP_BUFFER_BYTES) == 0);
    return verify(f, fd, md5, cancelled, fail);
}

/* Drops what has been taken, and appends more. A last line gets its line feed. */
static err_t fill(struct data_file *f, struct fail *fail)
{
    int status;
    memmove(f->text.p, f->text.p + f->taken, f->text.n - f->taken);
    f->text.n -= f->taken;
    f->taken = 0;
    buf_reserve(&f->text, READ_BYTES);
    int n = gzread(f->gzip, f->text.p + f->text.n, READ_BYTES);
    gzerror(f->gzip, &status);
    if (n < 0 || status != Z_OK)
        return fail_set(fail, ERR_CORRUPT, "it cannot be decompressed: %s",
                        status == Z_BUF_ERROR ? "it ends too early" : zError(status));
    f->text.n += (size_t)n;
    f->has_ended = n < READ_BYTES;
    if (f->has_ended)
        buf_u8(&f->text, '\n');
    return OK;
}

err_t data_file_read(struct data_file *f, struct bytes *records_out, uint32_t most,
                     uint32_t *count_out, struct fail *fail)
{
    for (*count_out = 0; *count_out < most;) {
        struct bytes rest = bytes_skip(buf_bytes(&f->text), f->taken);
        const uint8_t *end = memchr(rest.p, '\n', rest.n);
        if (end == NULL && (*count_out || f->has_ended))
            return OK;
        if (end == NULL) {
            f->skips |= rest.n > RECORD_BYTES_MAX;
            f->taken += f->skips ? rest.n : 0;
            TRY(fill(f, fail));
            continue;
        }
        struct bytes line = bytes_of(rest.p, (size_t)(end - rest.p));
        f->taken += line.n + 1;
        if (f->skips || line.n > RECORD_BYTES_MAX)
            records_out[(*count_out)++] = BYTES_NULL;
        else if (ascii_trim_as_java(line).n)
            records_out[(*count_out)++] = line;
        f->skips = false;
    }
    return OK;
}

void data_file_close(struct data_file *f)
{
    if (f->gzip)
        gzclose(f->gzip);
    buf_free(&f->text);
    *f = (struct data_file){0};
}
