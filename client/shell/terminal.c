/* See terminal.h. The loop is the connections': an answer that comes while a line is edited (an
 * event, the end of a connection) is taken at once. Input is read outside of the loop's callbacks,
 * as completion asks the server and so runs the loop again. */
#include "client/shell/terminal.h"

#include <errno.h>
#include <ev.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum { ESCAPE_MS = 25 };

struct terminal {
    struct ev_loop *loop;
    struct edit *edit;
    ev_io input;
    ev_signal resized, resumed;
    ev_timer escape;
    bool readable, escape_due;
    /* Bytes that came behind the end of the last input. */
    struct buf ahead;
};

_Atomic bool terminal_cancelled;
/* The modes that a terminal had, and which one it is. is_raw publishes them to signal handlers. */
static struct termios cooked;
static int raw_fd;
static _Atomic bool is_raw;

/* Only what a signal handler may do. */
static void restore(void)
{
    if (is_raw) {
        is_raw = false;
        tcsetattr(raw_fd, TCSADRAIN, &cooked);
    }
}

static void on_fatal(int number)
{
    static const char paste_off[] = "\033[?2004l\r\n";
    if (is_raw && raw_fd == STDIN_FILENO &&
        write(STDOUT_FILENO, paste_off, sizeof(paste_off) - 1) < 0)
        errno = 0;
    restore();
    /* SA_RESETHAND: this one ends the process. */
    raise(number);
}

static void on_interrupt(int number)
{
    (void)number;
    terminal_cancelled = true;
}

void terminal_signals(bool batch)
{
    static const int fatal[] = {
        SIGTERM, SIGHUP,  SIGQUIT,
#ifndef __SANITIZE_ADDRESS__ /* which has handlers of its own */
        SIGABRT, SIGSEGV, SIGBUS,  SIGFPE, SIGILL,
#endif
    };
    struct sigaction action = {.sa_handler = on_fatal, .sa_flags = SA_RESETHAND | SA_NODEFER};
    for (size_t i = 0; i < sizeof(fatal) / sizeof(fatal[0]); i++)
        sigaction(fatal[i], &action, NULL);
    if (batch) {
        sigaction(SIGINT, &action, NULL);
    } else {
        struct sigaction interrupt = {.sa_handler = on_interrupt};
        sigaction(SIGINT, &interrupt, NULL);
    }
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    sigaction(SIGPIPE, &ignore, NULL);
}

static void raw(void)
{
    struct termios t = cooked;
    t.c_iflag &= ~(tcflag_t)(BRKINT | ICRNL | INPCK | ISTRIP | IXON);
    t.c_cflag |= CS8;
    t.c_lflag &= ~(tcflag_t)(ECHO | ICANON | IEXTEN | ISIG);
    t.c_cc[VMIN] = 1;
    t.c_cc[VTIME] = 0;
    raw_fd = STDIN_FILENO;
    is_raw = true;
    tcsetattr(STDIN_FILENO, TCSADRAIN, &t);
}

static void on_input(struct ev_loop *loop, ev_io *w, int events)
{
    (void)loop;
    (void)events;
    ((struct terminal *)w->data)->readable = true;
}

static void resize(struct terminal *t)
{
    struct winsize size = {0};
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0 || size.ws_col == 0 || size.ws_row == 0) {
        size.ws_col = 80;
        size.ws_row = 24;
    }
    edit_resize(t->edit, size.ws_col, size.ws_row);
}

static void on_resized(struct ev_loop *loop, ev_signal *w, int events)
{
    (void)loop;
    (void)events;
    resize(w->data);
}

/* Whoever stopped and continued the process has set the terminal's modes. */
static void on_resumed(struct ev_loop *loop, ev_signal *w, int events)
{
    raw();
    on_resized(loop, w, events);
}

static void on_escape(struct ev_loop *loop, ev_timer *w, int events)
{
    (void)loop;
    (void)events;
    ((struct terminal *)w->data)->escape_due = true;
}

struct terminal *terminal_open(struct ev_loop *loop, struct edit_owner owner)
{
    if (!isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO) || tcgetattr(STDIN_FILENO, &cooked) != 0)
        return NULL;
    struct terminal *t = xcalloc(1, sizeof(*t));
    t->loop = loop;
    t->edit = edit_new(owner);
    ev_io_init(&t->input, on_input, STDIN_FILENO, EV_READ);
    ev_signal_init(&t->resized, on_resized, SIGWINCH);
    ev_signal_init(&t->resumed, on_resumed, SIGCONT);
    ev_timer_init(&t->escape, on_escape, ESCAPE_MS / 1000.0, 0);
    t->input.data = t->resized.data = t->resumed.data = t->escape.data = t;
    return t;
}

void terminal_close(struct terminal *t)
{
    if (t == NULL)
        return;
    restore();
    edit_free(t->edit);
    buf_free(&t->ahead);
    free(t);
}

struct edit *terminal_edit(struct terminal *t)
{
    return t->edit;
}

static void flush(struct terminal *t)
{
    struct buf *out = edit_output(t->edit);
    fflush(stdout);
    for (size_t at = 0; at < out->n;) {
        ssize_t n = write(STDOUT_FILENO, out->p + at, out->n - at);
        if (n < 0 && errno != EINTR && errno != EAGAIN)
            break;
        at += n > 0 ? (size_t)n : 0;
    }
    out->n = 0;
}

static void enter(struct terminal *t)
{
    raw();
    edit_enter(t->edit);
}

static void leave(struct terminal *t)
{
    edit_leave(t->edit);
    flush(t);
    restore();
}

/* Gives the editor what has come; what it leaves stays for the next input. */
static enum edit_event feed(struct terminal *t)
{
    enum edit_event event = EDIT_NONE;
    size_t at = 0;
    while (at < t->ahead.n && event == EDIT_NONE)
        at += edit_feed(t->edit, bytes_of(t->ahead.p + at, t->ahead.n - at), &event);
    memmove(t->ahead.p, t->ahead.p + at, t->ahead.n - at);
    t->ahead.n -= at;
    return event;
}

/* False: the terminal is gone. */
static bool read_input(struct terminal *t)
{
    buf_reserve(&t->ahead, 65536);
    ssize_t n = read(STDIN_FILENO, t->ahead.p + t->ahead.n, 65536);
    if (n < 0 && (errno == EINTR || errno == EAGAIN))
        return true;
    if (n <= 0)
        return false;
    t->ahead.n += (size_t)n;
    return true;
}

static void suspend(struct terminal *t)
{
    leave(t);
    raise(SIGTSTP);
    enter(t);
    resize(t);
}

/* What is already there, then what comes. */
static enum edit_event wait_for_event(struct terminal *t)
{
    for (;;) {
        enum edit_event event = t->ahead.n > 0 ? feed(t) : EDIT_NONE;
        if (event == EDIT_SUSPEND)
            suspend(t);
        else if (event != EDIT_NONE)
            return event;
        if (t->ahead.n > 0)
            continue;
        flush(t);
        if (edit_wants_timeout(t->edit))
            ev_timer_start(t->loop, &t->escape);
        t->readable = t->escape_due = false;
        ev_run(t->loop, EVRUN_ONCE);
        if (t->escape_due)
            edit_timeout(t->edit);
        if (!t->readable)
            continue;
        ev_timer_stop(t->loop, &t->escape);
        if (!read_input(t))
            return EDIT_EOF;
    }
}

enum terminal_result terminal_read(struct terminal *t, struct bytes prompt,
                                   struct bytes continuation, struct buf *text)
{
    enter(t);
    resize(t);
    edit_begin(t->edit, prompt, continuation, BYTES_NULL);
    ev_io_start(t->loop, &t->input);
    ev_signal_start(t->loop, &t->resized);
    ev_signal_start(t->loop, &t->resumed);
    enum edit_event event = wait_for_event(t);
    ev_timer_stop(t->loop, &t->escape);
    ev_signal_stop(t->loop, &t->resumed);
    ev_signal_stop(t->loop, &t->resized);
    ev_io_stop(t->loop, &t->input);
    text->n = 0;
    if (event == EDIT_LINE)
        buf_put_bytes(text, edit_text(t->edit));
    leave(t);
    return event == EDIT_LINE  ? TERMINAL_LINE
           : event == EDIT_EOF ? TERMINAL_EOF
                               : TERMINAL_INTERRUPT;
}

bool terminal_more(struct terminal *t, const char *prompt)
{
    /* Raw before the prompt is seen: ctrl-C is a key from here on. One from before has set
     * terminal_cancelled. */
    raw();
    fputs(prompt, stdout);
    fflush(stdout);
    uint8_t key = 0;
    if (t->ahead.n > 0) {
        key = t->ahead.p[0];
        memmove(t->ahead.p, t->ahead.p + 1, --t->ahead.n);
    } else if (terminal_cancelled || read(STDIN_FILENO, &key, 1) <= 0) {
        key = 'q';
    }
    restore();
    fputc('\n', stdout);
    return key != 'q' && key != 'Q' && key != 3 && key != 4;
}

bool terminal_password(const char *prompt, struct buf *out)
{
    int fd = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY);
    int in = fd >= 0 ? fd : STDIN_FILENO, to = fd >= 0 ? fd : STDERR_FILENO;
    struct termios before;
    bool echo = tcgetattr(in, &before) == 0;
    if (echo) {
        struct termios quiet = before;
        quiet.c_lflag &= ~(tcflag_t)ECHO;
        cooked = before;
        raw_fd = in;
        is_raw = true;
        tcsetattr(in, TCSAFLUSH, &quiet);
    }
    if (write(to, prompt, strlen(prompt)) < 0)
        errno = 0;
    ssize_t n;
    char c;
    out->n = 0;
    while ((n = read(in, &c, 1)) == 1 && c != '\n')
        buf_u8(out, (uint8_t)c);
    restore();
    if (write(to, "\n", 1) < 0)
        errno = 0;
    if (fd >= 0)
        close(fd);
    return n == 1 || (n == 0 && out->n > 0);
}
