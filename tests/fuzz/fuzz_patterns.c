/* Regular expressions, in user-defined functions and in CHECK REGEXP(). The input is a byte of
 * flags, and lines with a pattern, a replacement and a text. */
#include "cql/func/java/java.h"
#include "cql/plan/write/pattern.h"
#include "tests/fuzz/java_texts.h"

static const char body[] =
    "java.util.regex.Pattern p = java.util.regex.Pattern.compile(a, n & 127 | (n & 128) << 1);"
    "java.util.regex.Matcher m = p.matcher(c);"
    "String s = m.matches() + \" \" + m.lookingAt() + p.split(c, -1).length;"
    "for (m.reset(); m.find();)"
    "    for (int g = 0; g <= m.groupCount(); g++) s = m.group(g) + m.start(g) + m.end(g);"
    "return s + m.find(c.length() / 2) + m.replaceAll(b);";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct java_program *program;
    struct bytes args[TEXTS_ARGS];
    struct arena a;
    if (program == NULL)
        program = texts_compile(body, NULL);
    arena_init(&a, 0);
    if (texts_split(bytes_of(data, size), &a, args)) {
        texts_run(program, args, &a);
        const struct pattern *p =
            pattern_cost(args[1]) <= PATTERNS_COST_MAX ? pattern_compile(args[1], &a) : NULL;
        if (p)
            pattern_match(p, args[3]);
    }
    arena_free(&a);
    return 0;
}
