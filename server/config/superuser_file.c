/* The password of the first superuser: see superuser_file.h. */
#include "server/config/superuser_file.h"

#include "server/config/config_address.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>

enum { LETTERS = 24 };

static err_t first_line(const char *path, struct arena *a, struct bytes *out, struct fail *fail)
{
    char line[1024];
    FILE *f = fopen(path, "re");
    if (f == NULL || fgets(line, sizeof line, f) == NULL) {
        err_t err = fail_set(fail, ERR_CONFIG, "cannot read the superuser's password from %s: %s",
                             path, f ? "it is empty" : strerror(errno));
        if (f)
            fclose(f);
        return err;
    }
    fclose(f);
    line[strcspn(line, "\r\n")] = 0;
    *out = arena_dup(a, bytes_str(line));
    return out->n ? OK : fail_set(fail, ERR_CONFIG, "the first line of %s is empty", path);
}

/* One that is easily told apart and typed. It is on the disk, whole, before the role is made: a
 * file that was cut off would keep the node from starting. */
static err_t draw(const char *path, struct arena *a, struct bytes *out, struct fail *fail)
{
    static const char letters[] = "abcdefghjkmnpqrstuvwxyz23456789ABCDEFGHJKLMNPQRSTUVWXYZ";
    uint8_t random[LETTERS];
    char text[LETTERS + 2];
    if (getrandom(random, sizeof random, 0) != sizeof random)
        return fail_set(fail, ERR_IO, "cannot get random bytes from the operating system");
    for (int i = 0; i < LETTERS; i++)
        text[i] = letters[random[i] % (sizeof letters - 1)];
    text[LETTERS] = '\n';
    text[LETTERS + 1] = 0;
    *out = arena_dup(a, bytes_of(text, LETTERS));
    return whole_file_write(&(struct whole_file){.path = path, .mode = 0600}, bytes_str(text),
                            fail);
}

err_t superuser_file_password(const struct config *c, const char *directory, struct arena *a,
                              struct bytes *out, struct fail *fail)
{
    const char *path = arena_cstr(a, arena_printf(a, "%s/superuser.password", directory));
    struct stat there;
    if (c->superuser_password_file && *c->superuser_password_file)
        return first_line(c->superuser_password_file, a, out, fail);
    *out = bytes_str("cassandra");
    if (address_is_loopback(c->rpc_address))
        return OK;
    if (stat(path, &there) == 0 && there.st_size)
        return first_line(path, a, out, fail);
    TRY(draw(path, a, out, fail));
    log_warn("login", "the password of the superuser %s is in %s", c->superuser_name, path);
    return OK;
}
