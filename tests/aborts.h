/* For tests that break an invariant on purpose. */
#ifndef TESTS_ABORTS_H
#define TESTS_ABORTS_H

#include <signal.h>
#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

static inline bool child_has_aborted(pid_t child)
{
    int status;
    return child > 0 && waitpid(child, &status, 0) == child && WIFEXITED(status) &&
           WEXITSTATUS(status) == SIGABRT;
}

/* Asserts that `check` passes, and that it aborts after `damage`. The damage is done in a child
 * process, which leaves no core file. */
#define assert_check_finds(check, damage)      \
    do {                                       \
        check;                                 \
        pid_t child = fork();                  \
        if (child == 0) {                      \
            signal(SIGSEGV, SIG_DFL);          \
            damage;                            \
            signal(SIGABRT, _exit);            \
            check;                             \
            _exit(0);                          \
        }                                      \
        assert_true(child_has_aborted(child)); \
    } while (0)

#endif
