/* See kv_sections.h. */
#include "storage/kv/kv_sections.h"

#include "cql/base/hash.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { AT_NUMBER = 4, AT_LENGTH = 8 };

static err_t fail_file(struct fail *fail, const char *what, const char *path)
{
    return fail_set(fail, kv_of_errno(errno), "cannot %s %s: %s", what, path, strerror(errno));
}

static uint32_t checksum_of(const uint8_t *head, struct bytes body)
{
    return crc32c(crc32c(0, head + AT_NUMBER, KV_SECTION_HEAD_BYTES - AT_NUMBER), body.p, body.n);
}

/* False: errno says why. */
static bool write_all(int fd, struct bytes b)
{
    for (ssize_t n; b.n; b = bytes_skip(b, n > 0 ? (size_t)n : 0))
        if ((n = write(fd, b.p, b.n)) < 0 && errno != EINTR)
            return false;
    return true;
}

err_t kv_section_append(const char *path, uint32_t number, struct bytes body, struct fail *fail)
{
    uint8_t head[KV_SECTION_HEAD_BYTES];
    ensure(body.n <= KV_SECTION_BODY_BYTES_MAX);
    store_be32(head + AT_NUMBER, number);
    store_be32(head + AT_LENGTH, (uint32_t)body.n);
    store_be32(head, checksum_of(head, body));
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd < 0)
        return fail_file(fail, "open", path);
    err_t err = write_all(fd, bytes_of(head, sizeof head)) && write_all(fd, body)
                    ? OK
                    : fail_file(fail, "write", path);
    return close(fd) != 0 && err == OK ? fail_file(fail, "write", path) : err;
}

static err_t read_at(int fd, uint8_t *to, size_t bytes, off_t offset)
{
    ssize_t n = pread(fd, to, bytes, offset);
    return n == (ssize_t)bytes ? OK : n < 0 ? ERR_IO : ERR_CORRUPT;
}

/* The numbers ascend, so at most number + 1 heads are read. */
static err_t find_section(int fd, uint32_t number, struct buf *out)
{
    uint8_t head[KV_SECTION_HEAD_BYTES];
    off_t offset = 0;
    for (uint32_t i = 0; i <= number; i++) {
        TRY(read_at(fd, head, sizeof head, offset));
        uint32_t length = load_be32(head + AT_LENGTH);
        offset += KV_SECTION_HEAD_BYTES;
        if (length == 0 || length > KV_SECTION_BODY_BYTES_MAX)
            break;
        if (load_be32(head + AT_NUMBER) == number) {
            uint8_t *body = buf_extend(out, length);
            TRY(read_at(fd, body, length, offset));
            return load_be32(head) == checksum_of(head, bytes_of(body, length)) ? OK : ERR_CORRUPT;
        }
        offset += length;
    }
    return ERR_CORRUPT;
}

err_t kv_section_read(const char *path, uint32_t number, struct buf *out, struct fail *fail)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return fail_file(fail, "open", path);
    err_t err = find_section(fd, number, out);
    if (err == ERR_IO)
        fail_file(fail, "read", path);
    close(fd);
    return err;
}
