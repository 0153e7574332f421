/* PAGER: a program of the user's that shows a result which does not fit the screen. It gets page
 * after page through a pipe, so that no more is fetched than is looked at. */
#include "client/shell/shell_priv.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

static bool fits_screen(struct bytes text)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0)
        size = (struct winsize){.ws_row = 24, .ws_col = 80};
    size_t lines = 3, width = 0; /* the count of rows and the prompt follow */
    bool in_color = false;
    for (size_t i = 0; i < text.n && lines < size.ws_row && width <= size.ws_col; i++) {
        uint8_t c = text.p[i];
        in_color |= c == '\033';
        lines += c == '\n';
        width = c == '\n' ? 0 : width + (!in_color && (c & 0xc0) != 0x80);
        in_color &= c != 'm';
    }
    return lines < size.ws_row && width <= size.ws_col;
}

static const char *pager_command(const struct shell *s)
{
    const char *named = s->settings->pager != NULL ? s->settings->pager : getenv("PAGER");
    return named != NULL && *named != 0 ? named : "less";
}

void pager_begin(struct shell *s, struct bytes first_page, bool more)
{
    if (!s->session.pager || !s->input->tty || s->terminal == NULL || s->capture != NULL ||
        (!more && fits_screen(first_page)))
        return;
    fflush(stdout);
    /* Colours pass, rows are not wrapped, and what was shown stays on the screen. */
    setenv("LESS", "RSX", 0);
    s->pager = popen(pager_command(s), "we");
    if (s->pager == NULL)
        shell_error(s, "Could not start the pager: %s", strerror(errno));
}

void pager_end(struct shell *s)
{
    FILE *pager = s->pager;
    if (pager == NULL)
        return;
    s->pager = NULL;
    int status = pclose(pager);
    /* What the system's shell says of a command that it cannot run. */
    if (WIFEXITED(status) && (WEXITSTATUS(status) == 126 || WEXITSTATUS(status) == 127)) {
        s->session.pager = false;
        shell_error(s, "Could not run the pager '%s'; PAGER is OFF now.", pager_command(s));
    }
}
