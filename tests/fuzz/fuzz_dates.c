/* Date formats, dates and time zones, in user-defined functions and in CQL timestamps. The input is
 * a byte that chooses a body, and lines with a format, a date and a time zone. */
#include "cql/func/java/java.h"
#include "cql/types/calendar.h"
#include "cql/types/zone.h"
#include "tests/fuzz/java_texts.h"

#define SIMPLE                                                          \
    "java.text.SimpleDateFormat f = new java.text.SimpleDateFormat(a);" \
    "f.setTimeZone(java.util.TimeZone.getTimeZone(c)); f.setLenient(n < 128);"
#define FORMATTER \
    "java.time.format.DateTimeFormatter f = java.time.format.DateTimeFormatter.ofPattern(a);"
#define TRYING(code) "try {" code "} catch (Exception e) { return e.toString(); }"

static const char *const bodies[] = {
    SIMPLE TRYING("return f.format(f.parse(b));"),
    SIMPLE TRYING("return f.parse(f.format(new java.util.Date(Long.parseLong(b)))).toString();"),
    FORMATTER "return f.format(f.parse(b)) + java.time.LocalDateTime.parse(b, f);",
    FORMATTER "return java.time.ZonedDateTime.parse(b, f.withZone(java.time.ZoneId.of(c)))"
              ".toString();",
    FORMATTER "return f.format(f.parse(java.time.Instant.ofEpochSecond(Long.parseLong(b), n)"
              ".atZone(java.time.ZoneId.of(c)).format(f)));",
    "long k = Long.parseLong(a); java.time.ZonedDateTime t = java.time.ZonedDateTime.parse(b);"
    "return t.plusNanos(k).minusSeconds(k).plusDays(k).minusMonths(k).toString();",
    "return java.time.Instant.parse(b).atZone(java.time.ZoneId.of(c)).toString();",
    "java.util.Calendar k = java.util.Calendar.getInstance(java.util.TimeZone.getTimeZone(c));"
    "k.setTimeInMillis(Long.parseLong(b)); k.add(n / 8 % 17, Integer.parseInt(a));"
    "k.set(a.length(), Integer.parseInt(a)); return k.getTime().toString();",
};
enum { BODIES = sizeof bodies / sizeof *bodies };

static const struct java_program *programs[BODIES];
static struct zones zones;

/* Every named zone has the same rule, so that no result depends on the machine's files. */
static const struct zone *find_zone(void *ctx, struct bytes id)
{
    (void)ctx;
    return memchr(id.p, '/', id.n) ? zones.local : NULL;
}

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static struct arena a;
    (void)argc, (void)argv;
    arena_init(&a, 0);
    zones = (struct zones){.find = find_zone, .local_id = bytes_str("Europe/Paris")};
    ensure(zone_of_rule(bytes_str("CET-1CEST,M3.5.0,M10.5.0/3"), &a, &zones.local));
    for (size_t i = 0; i < BODIES; i++)
        programs[i] = texts_compile(bodies[i], &zones);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes args[TEXTS_ARGS];
    struct arena a;
    arena_init(&a, 0);
    if (texts_split(bytes_of(data, size), &a, args)) {
        texts_run(programs[data[0] % BODIES], args, &a);
        timestamp_parse(args[2], &zones, &(int64_t){0});
    }
    arena_free(&a);
    return 0;
}
