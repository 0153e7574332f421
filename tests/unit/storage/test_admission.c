/* The verdict for every class of write at every pressure. */
#include "storage/admission.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Accept, Overdraw, Wait or Refuse, with a letter for each disk pressure. The columns are: no
 * backlog, backlog, and the same two when the write does not fit into the overdraft. */
static const char *const expected[WRITE_CLASSES][4] = {
    [WRITE_CLASS_NEW] = {"AWRRR", "WWRRR", "AWRRR", "WWRRR"},
    [WRITE_CLASS_REPEATED] = {"AWRRR", "WWRRR", "AWRRR", "WWRRR"},
    [WRITE_CLASS_STREAMED] = {"AWRRR", "WWRRR", "AWRRR", "WWRRR"},
    [WRITE_CLASS_CONTINUED] = {"AARRR", "AARRR", "AARRR", "AARRR"},
    [WRITE_CLASS_FOR_READ] = {"AOOOR", "WWWWR", "AWRRR", "WWRRR"},
    [WRITE_CLASS_FOR_READ_CONTINUED] = {"AAOOR", "AAOOR", "AARRR", "AARRR"},
    [WRITE_CLASS_FREES_SPACE] = {"AAARR", "OOORR", "AAARR", "WWWRR"},
};

static void every_class_at_every_pressure(void **state)
{
    (void)state;
    for (enum write_class class = 0; class < WRITE_CLASSES; class ++)
        for (size_t column = 0; column < 4; column++) {
            char found[DISK_PRESSURES + 1] = "";
            for (enum disk_pressure disk = 0; disk < DISK_PRESSURES; disk++) {
                struct write_pressure p = {disk, column % 2, OVERDRAFT_BYTES - 100};
                found[disk] = "AOWR"[write_admission(class, 100 + column / 2, p)];
            }
            assert_string_equal(found, expected[class][column]);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_class_at_every_pressure)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
