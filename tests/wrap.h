/* For tests that replace a function by means of the linker's --wrap. */
#ifndef TESTS_WRAP_H
#define TESTS_WRAP_H

/* Declares __wrap_name, which the test defines, and __real_name, which is the original. Both get
 * the type of the original, because the linker does not compare types. */
#define WRAPS(name) __typeof__(name) __real_##name, __wrap_##name

#endif
