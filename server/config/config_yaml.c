/* helenus.yaml: a YAML document becomes values of options.
 *
 * The whole document is loaded first, then walked: a mapping either is a group
 * ("audit_logging_options:" with its fields below) or the value of an option of type MAP. Cassandra
 * writes some groups as a list of one mapping (seed_provider), or as the bare name of a class
 * (authenticator); both are taken. Aliases of YAML (*x) may make a document larger than its text,
 * or endless: depth, the bytes rendered and the mistakes told are bounded here, and an option is
 * taken once. libyaml's time grows with the square of open brackets, so those are counted before it
 * sees the text. */
#include "cql/base/ascii.h"
#include "cql/base/utf8.h"
#include "server/config/config_values.h"
#include "server/os/whole_file.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <utf8proc.h>
#include <yaml.h>

enum {
    FILE_BYTES_MAX = 1 << 20,
    BRACKETS_MAX = 256,
    DEPTH_MAX = 16,
    NAME_BYTES_MAX = 200,
    RENDERED_BYTES_MAX = 64 << 10,
    COMPLAINTS_MAX = 50
};

struct walk {
    struct config_values *v;
    yaml_document_t *document;
    const char *file; /* NULL: a value of the command line, named by `where` */
    const char *where;
    const char *first[OPTIONS_COUNT]; /* where the document names an option; NULL: not yet */
    struct buf complaints;            /* a line for each option that cannot be taken */
    unsigned complaints_count;
};

static const char *where(const struct walk *w, const yaml_node_t *n)
{
    if (w->file == NULL)
        return w->where;
    return arena_cstr(w->v->a, arena_printf(w->v->a, "%s:%zu", w->file, n->start_mark.line + 1));
}

static yaml_node_t *node(const struct walk *w, int id)
{
    yaml_node_t *n = yaml_document_get_node(w->document, id);
    ensure(n != NULL);
    return n;
}

static struct bytes scalar(const yaml_node_t *n)
{
    return bytes_of(n->data.scalar.value, n->data.scalar.length);
}

/* Nothing after the colon, ~ or null. */
static bool is_null(const yaml_node_t *n)
{
    if (n->type != YAML_SCALAR_NODE || n->data.scalar.style != YAML_PLAIN_SCALAR_STYLE)
        return false;
    struct bytes s = scalar(n);
    return s.n == 0 || bytes_equal_str(s, "~") || bytes_equal_nocase(s, bytes_str("null"));
}

/* --- Lists and maps --------------------------------------------------------------------------- */

struct rendered {
    struct buf yaml, shown;
};

static void put_setting(struct rendered *r, const char *yaml, const char *shown)
{
    buf_put_str(&r->yaml, yaml);
    buf_put_str(&r->shown, shown);
}

static err_t render(struct walk *w, yaml_node_t *n, unsigned depth, struct rendered *r);

static err_t render_list(struct walk *w, yaml_node_t *n, unsigned depth, struct rendered *r)
{
    put_setting(r, "[", "[");
    bool first = true;
    for (yaml_node_item_t *i = n->data.sequence.items.start; i < n->data.sequence.items.top; i++) {
        if (is_null(node(w, *i)))
            continue;
        if (!first)
            put_setting(r, ", ", ", ");
        first = false;
        TRY(render(w, node(w, *i), depth + 1, r));
    }
    put_setting(r, "]", "]");
    return OK;
}

static err_t render_map(struct walk *w, yaml_node_t *n, unsigned depth, struct rendered *r)
{
    put_setting(r, "{", "{");
    yaml_node_pair_t *pairs = n->data.mapping.pairs.start;
    for (yaml_node_pair_t *p = pairs; p < n->data.mapping.pairs.top; p++) {
        if (p != pairs)
            put_setting(r, ", ", ", ");
        TRY(render(w, node(w, p->key), depth + 1, r));
        put_setting(r, ": ", "=");
        if (is_null(node(w, p->value)))
            put_setting(r, "null", "null");
        else
            TRY(render(w, node(w, p->value), depth + 1, r));
    }
    put_setting(r, "}", "}");
    return OK;
}

static err_t render(struct walk *w, yaml_node_t *n, unsigned depth, struct rendered *r)
{
    bool single = n->type == YAML_SCALAR_NODE;
    if (depth > DEPTH_MAX || r->yaml.n > RENDERED_BYTES_MAX ||
        (single && scalar(n).n > RENDERED_BYTES_MAX))
        return fail_set(w->v->fail, ERR_CONFIG, "%s: the value is too long or too deeply nested",
                        where(w, n));
    if (n->type == YAML_SEQUENCE_NODE)
        return render_list(w, n, depth, r);
    if (n->type == YAML_MAPPING_NODE)
        return render_map(w, n, depth, r);
    struct bytes s = scalar(n);
    for (size_t i = 0; i < s.n; i++)
        if ((s.p[i] < ' ' && s.p[i] != '\n') || s.p[i] == 0x7f) /* keys have lines */
            return fail_set(w->v->fail, ERR_CONFIG,
                            "%s: a text with control characters is not allowed", where(w, n));
    option_put_scalar(&r->yaml, s);
    buf_put_bytes(&r->shown, s);
    return OK;
}

/* A list of mappings counts as the mapping that they make together, as Cassandra reads
 * "parameters". */
static bool is_map(const struct walk *w, const yaml_node_t *n)
{
    if (n->type != YAML_SEQUENCE_NODE)
        return n->type == YAML_MAPPING_NODE;
    for (yaml_node_item_t *i = n->data.sequence.items.start; i < n->data.sequence.items.top; i++)
        if (node(w, *i)->type != YAML_MAPPING_NODE && !is_null(node(w, *i)))
            return false;
    return true;
}

static err_t render_maps(struct walk *w, yaml_node_t *n, struct rendered *r)
{
    if (n->type == YAML_MAPPING_NODE)
        return render_map(w, n, 0, r);
    size_t items = (size_t)(n->data.sequence.items.top - n->data.sequence.items.start);
    if (items == 1 && !is_null(node(w, n->data.sequence.items.start[0])))
        return render_map(w, node(w, n->data.sequence.items.start[0]), 0, r);
    if (items > 1)
        return render_list(w, n, 0, r);
    put_setting(r, "{}", "{}");
    return OK;
}

/* --- Options ---------------------------------------------------------------------------------- */

static err_t claim(struct walk *w, int index, const char *name, const char *at)
{
    if (w->first[index])
        return fail_set(w->v->fail, ERR_CONFIG, "%s: %s: given twice; first at %s", at, name,
                        w->first[index]);
    w->first[index] = at;
    return OK;
}

static err_t set_collection(struct walk *w, int index, yaml_node_t *n, const char *name,
                            const char *at)
{
    const struct option *o = &options[index];
    struct config_values *v = w->v;
    struct rendered r = {.yaml = buf_in(v->a), .shown = buf_in(v->a)};
    bool list = o->type == OPTION_LIST && n->type == YAML_SEQUENCE_NODE;
    if (!list && (o->type != OPTION_MAP || !is_map(w, n)))
        return fail_set(v->fail, ERR_CONFIG, "%s: %s: %s is not allowed; allowed: %s", at, name,
                        n->type == YAML_SEQUENCE_NODE  ? "a list"
                        : n->type == YAML_MAPPING_NODE ? "a map"
                                                       : "a single value",
                        option_allowed(o, v->a));
    TRY(list ? render_list(w, n, 0, &r) : render_maps(w, n, &r));
    v->of[index].text = arena_cstr(v->a, buf_bytes(&r.yaml));
    v->of[index].shown = arena_cstr(v->a, buf_bytes(&r.shown));
    v->of[index].where = at;
    return OK;
}

static err_t set_option(struct walk *w, int index, const struct option_alias *alias, yaml_node_t *n,
                        const char *name, const char *at)
{
    struct config_values *v = w->v;
    TRY(claim(w, index, name, at));
    if (is_null(n)) /* the default, as in Cassandra's own file */
        return OK;
    if (n->type != YAML_SCALAR_NODE || options[index].type == OPTION_MAP)
        return set_collection(w, index, n, name, at);
    return config_set(v, index, alias, scalar(n), at, name);
}

static err_t take_group(struct walk *w, const char *prefix, yaml_node_t *n, unsigned depth);

/* name is no option: one of older Cassandras, a group, or an error. */
static err_t take_other(struct walk *w, const char *name, yaml_node_t *n, const char *at,
                        unsigned depth)
{
    struct config_values *v = w->v;
    const struct option_alias *alias;
    for (int i = 0; i < OPTIONS_GONE_COUNT; i++) {
        if (strcmp(options_gone[i].name, name) != 0)
            continue;
        v->gone[i] = v->gone[i] || !is_null(n);
        return OK;
    }
    if (!option_is_group(bytes_str(name)))
        return fail_set(v->fail, ERR_CONFIG, "%s: unknown option \"%s\"; did you mean \"%s\"?", at,
                        name, option_nearest(bytes_str(name)));
    if (is_null(n))
        return OK;
    if (n->type == YAML_MAPPING_NODE)
        return take_group(w, name, n, depth + 1);
    if (n->type == YAML_SEQUENCE_NODE) {
        yaml_node_item_t *items = n->data.sequence.items.start;
        if (n->data.sequence.items.top - items == 1 && node(w, items[0])->type == YAML_MAPPING_NODE)
            return take_group(w, name, node(w, items[0]), depth + 1);
    } else {
        int index = option_find(arena_printf(v->a, "%s.class_name", name), &alias);
        if (index >= 0)
            return set_option(w, index, alias, n, name, at);
    }
    return fail_set(v->fail, ERR_CONFIG, "%s: %s: a map is expected", at, name);
}

static err_t take_pair(struct walk *w, const char *prefix, const yaml_node_pair_t *p,
                       unsigned depth)
{
    struct config_values *v = w->v;
    yaml_node_t *key = node(w, p->key);
    const char *at = where(w, key);
    struct bytes k = scalar(key);
    if (key->type != YAML_SCALAR_NODE || k.n == 0 || k.n > NAME_BYTES_MAX)
        return fail_set(v->fail, ERR_CONFIG, "%s: the name of an option is expected", at);
    for (size_t i = 0; i < k.n; i++)
        if (k.p[i] <= ' ' || k.p[i] >= 0x7f)
            return fail_set(v->fail, ERR_CONFIG, "%s: the name of an option is expected", at);
    const char *name =
        arena_cstr(v->a, arena_printf(v->a, "%s%s%.*s", prefix, *prefix ? "." : "", BYTES_FMT(k)));
    const struct option_alias *alias;
    int index = option_find(bytes_str(name), &alias);
    if (index >= 0)
        return set_option(w, index, alias, node(w, p->value), name, at);
    return take_other(w, name, node(w, p->value), at, depth);
}

/* What is wrong is kept, a line for each option, so that all is told at once; an error when that is
 * enough. */
static err_t take_group(struct walk *w, const char *prefix, yaml_node_t *n, unsigned depth)
{
    struct fail *fail = w->v->fail;
    if (depth > DEPTH_MAX)
        return fail_set(fail, ERR_CONFIG, "%s: the value is too deeply nested", where(w, n));
    for (yaml_node_pair_t *p = n->data.mapping.pairs.start; p < n->data.mapping.pairs.top; p++) {
        err_t err = take_pair(w, prefix, p, depth);
        if (err == OK)
            continue;
        if (w->complaints_count == COMPLAINTS_MAX)
            return err;
        if (w->complaints_count++)
            buf_u8(&w->complaints, '\n');
        buf_put_bytes(&w->complaints, fail->message);
        if (w->complaints_count == COMPLAINTS_MAX) {
            buf_printf(&w->complaints, "\n%s: the rest of the file was not checked", w->file);
            return err;
        }
    }
    return OK;
}

/* --- Documents -------------------------------------------------------------------------------- */

/* Brackets that are open at the same time, at most; those in quotes and comments count too. */
static bool too_many_brackets(struct bytes text)
{
    int open = 0;
    for (size_t i = 0; i < text.n && open <= BRACKETS_MAX; i++) {
        if (text.p[i] == '[' || text.p[i] == '{')
            open++;
        else if ((text.p[i] == ']' || text.p[i] == '}') && open > 0)
            open--;
    }
    return open > BRACKETS_MAX;
}

/* The most usual mistake, of which libyaml tells nothing. */
static bool is_indented_by_tab(struct bytes text, size_t line)
{
    while (line > 0 && text.n > 0) {
        line -= text.p[0] == '\n';
        text = bytes_skip(text, 1);
    }
    while (text.n > 0 && text.p[0] == ' ')
        text = bytes_skip(text, 1);
    return text.n > 0 && text.p[0] == '\t';
}

static err_t bad_yaml(struct config_values *v, const char *file, struct bytes text,
                      const yaml_parser_t *p)
{
    const char *problem = p->problem ? p->problem : "out of memory";
    if (p->error == YAML_READER_ERROR)
        return fail_set(v->fail, ERR_CONFIG, "%s: not YAML: %s at byte %zu", file, problem,
                        p->problem_offset);
    if (is_indented_by_tab(text, p->problem_mark.line))
        problem = "lines must be indented with spaces, not tabs";
    return fail_set(v->fail, ERR_CONFIG, "%s:%zu: not YAML: %s", file, p->problem_mark.line + 1,
                    problem);
}

static err_t take_document(struct config_values *v, const char *file, struct bytes text,
                           yaml_parser_t *p)
{
    yaml_document_t document, next;
    if (!yaml_parser_load(p, &document))
        return bad_yaml(v, file, text, p);
    struct walk w = {.v = v, .document = &document, .file = file, .complaints = buf_in(v->a)};
    yaml_node_t *root = yaml_document_get_root_node(&document);
    err_t err = OK;
    if (root && root->type == YAML_MAPPING_NODE)
        err = take_group(&w, "", root, 0);
    else if (root && !is_null(root))
        err = fail_set(v->fail, ERR_CONFIG, "%s: lines of the form \"option: value\" are expected",
                       where(&w, root));
    if (w.complaints.n)
        err = fail_set(v->fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&w.complaints)));
    yaml_document_delete(&document);
    if (err != OK || root == NULL)
        return err;
    if (!yaml_parser_load(p, &next))
        return bad_yaml(v, file, text, p);
    root = yaml_document_get_root_node(&next);
    if (root)
        err = fail_set(v->fail, ERR_CONFIG, "%s:%zu: a second document is not allowed", file,
                       root->start_mark.line + 1);
    yaml_document_delete(&next);
    return err;
}

bool config_is_invisible(uint32_t c)
{
    utf8proc_category_t category = utf8proc_category((utf8proc_int32_t)c);
    return c != ' ' && (category == UTF8PROC_CATEGORY_ZS || category == UTF8PROC_CATEGORY_CF);
}

/* Returns the first character of a line, outside quotes and comments, that looks like a space or
 * like nothing although it is text to YAML. Returns 0 if there is none. */
static uint32_t invisible_character(struct bytes line)
{
    uint32_t c, quote = 0, previous = ' ';
    for (size_t n; line.n && (n = utf8_read(line.p, line.n, &c)); line = bytes_skip(line, n)) {
        if (quote)
            quote = c == quote ? 0 : quote;
        else if (c == '"' || c == '\'')
            quote = c;
        else if (c == '#' && (previous == ' ' || previous == '\t'))
            break;
        else if (config_is_invisible(c))
            return c;
        previous = c;
    }
    return 0;
}

/* Puts the invisible characters that can have caused an error in front of its message. One that
 * stands for an indentation or follows a colon causes errors in other lines than its own. */
static void name_invisible_characters(struct config_values *v, const char *file, struct bytes text)
{
    enum { NOTES_MAX = 5 };
    struct buf notes = buf_in(v->a);
    text = ascii_skip_bom(text);
    for (size_t line = 1, count = 0; text.n && count < NOTES_MAX; line++) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t n = end ? (size_t)(end + 1 - text.p) : text.n;
        uint32_t c = invisible_character(bytes_of(text.p, n));
        if (c) {
            buf_printf(&notes, "%s:%zu: this line has %s (U+%04X), which YAML reads as text\n",
                       file, line, c == 0xA0 ? "a no-break space" : "an invisible character", c);
            count++;
        }
        text = bytes_skip(text, n);
    }
    if (notes.n == 0)
        return;
    buf_put_bytes(&notes, v->fail->message);
    fail_set(v->fail, ERR_CONFIG, "%.*s", BYTES_FMT(buf_bytes(&notes)));
}

err_t config_yaml(struct config_values *v, const char *file, struct bytes text)
{
    if (text.n > FILE_BYTES_MAX)
        return fail_set(v->fail, ERR_CONFIG, "%s: a configuration file may have at most %d bytes",
                        file, FILE_BYTES_MAX);
    if (too_many_brackets(text))
        return fail_set(v->fail, ERR_CONFIG, "%s: too many open brackets", file);
    yaml_parser_t p;
    ensure(yaml_parser_initialize(&p));
    yaml_parser_set_input_string(&p, text.n ? text.p : (const uint8_t *)"", text.n);
    err_t err = take_document(v, file, text, &p);
    if (err != OK)
        name_invisible_characters(v, file, text);
    yaml_parser_delete(&p);
    return err;
}

err_t config_yaml_value(struct config_values *v, int index, struct bytes text, const char *at,
                        const char *name)
{
    if (too_many_brackets(text))
        return fail_set(v->fail, ERR_CONFIG, "%s: too many open brackets", at);
    yaml_parser_t p;
    yaml_document_t document;
    ensure(yaml_parser_initialize(&p));
    yaml_parser_set_input_string(&p, text.p, text.n);
    err_t err;
    if (yaml_parser_load(&p, &document)) {
        struct walk w = {.v = v, .document = &document, .where = at};
        yaml_node_t *root = yaml_document_get_root_node(&document);
        if (root)
            err = set_option(&w, index, NULL, root, name, at);
        else
            err = fail_set(v->fail, ERR_CONFIG, "%s: a value is missing", at);
        yaml_document_delete(&document);
    } else {
        err = fail_set(v->fail, ERR_CONFIG, "%s: not YAML: %s", at,
                       p.problem ? p.problem : "out of memory");
    }
    yaml_parser_delete(&p);
    return err;
}

err_t config_file(struct config_values *v, const char *path)
{
    struct buf text = {0};
    err_t err = whole_file_read(path, FILE_BYTES_MAX + 1, &text) != OK
                    ? fail_set(v->fail, ERR_CONFIG, "cannot read %s: %s", path, strerror(errno))
                    : config_yaml(v, path, buf_bytes(&text));
    buf_free(&text);
    return err;
}

/* --- Values again ----------------------------------------------------------------------------- */

/* What set_collection() and option_parse() write is YAML, so it is read as such. The document must
 * be deleted. */
static yaml_node_t *load_value(const struct option_value *v, yaml_parser_t *p,
                               yaml_document_t *document)
{
    ensure(yaml_parser_initialize(p));
    yaml_parser_set_input_string(p, (const uint8_t *)v->text, strlen(v->text));
    ensure(yaml_parser_load(p, document));
    yaml_node_t *root = yaml_document_get_root_node(document);
    ensure(root != NULL);
    return root;
}

struct bytes *config_yaml_list(const struct option_value *v, struct arena *a, size_t *count)
{
    yaml_parser_t p;
    yaml_document_t document;
    yaml_node_t *root = load_value(v, &p, &document);
    ensure(root->type == YAML_SEQUENCE_NODE);
    size_t n = (size_t)(root->data.sequence.items.top - root->data.sequence.items.start);
    struct bytes *list = arena_array(a, struct bytes, n);
    *count = 0;
    for (size_t i = 0; i < n; i++) {
        yaml_node_t *item = yaml_document_get_node(&document, root->data.sequence.items.start[i]);
        if (item->type == YAML_SCALAR_NODE)
            list[(*count)++] = arena_dup(a, scalar(item));
    }
    yaml_document_delete(&document);
    yaml_parser_delete(&p);
    return list;
}

/* Looks through one mapping; a list of mappings (as Cassandra writes parameters) is looked through
 * as a whole. */
static bool is_among(struct bytes name, const char *const *names)
{
    while (*names && !bytes_equal_str(name, *names))
        names++;
    return *names != NULL;
}

static void find_field(yaml_document_t *document, yaml_node_t *n, const char *key,
                       const char *const *others, struct arena *a, const char **found,
                       const char **stray)
{
    yaml_node_item_t *items = n->data.sequence.items.start;
    if (n->type == YAML_SEQUENCE_NODE) {
        for (; items < n->data.sequence.items.top; items++)
            if (yaml_document_get_node(document, *items)->type == YAML_MAPPING_NODE)
                find_field(document, yaml_document_get_node(document, *items), key, others, a,
                           found, stray);
        return;
    }
    for (yaml_node_pair_t *p = n->data.mapping.pairs.start; p < n->data.mapping.pairs.top; p++) {
        yaml_node_t *k = yaml_document_get_node(document, p->key),
                    *value = yaml_document_get_node(document, p->value);
        bool text = k->type == YAML_SCALAR_NODE;
        if (text && bytes_equal_str(scalar(k), key) && value->type == YAML_SCALAR_NODE)
            *found = is_null(value) ? NULL : arena_cstr(a, scalar(value));
        else if (!text || !is_among(scalar(k), others))
            *stray = text ? arena_cstr(a, scalar(k)) : "?";
    }
}

const char *config_yaml_field(const struct option_value *v, const char *key, const char *other,
                              struct arena *a, const char **name_out)
{
    return config_yaml_field_among(v, key, (const char *[]){other, NULL}, a, name_out);
}

const char *config_yaml_field_among(const struct option_value *v, const char *key,
                                    const char *const *others, struct arena *a,
                                    const char **name_out)
{
    yaml_parser_t p;
    yaml_document_t document;
    const char *found = NULL, *stray = NULL;
    yaml_node_t *root = load_value(v, &p, &document);
    if (root->type != YAML_SCALAR_NODE)
        find_field(&document, root, key, others, a, &found, &stray);
    yaml_document_delete(&document);
    yaml_parser_delete(&p);
    if (name_out)
        *name_out = stray;
    return found;
}
