/* What the parts of the configuration share: config.c (command line, meaning), config_yaml.c
 * (file), config_print.c (--help, --print-config). */
#ifndef SERVER_CONFIG_CONFIG_VALUES_H
#define SERVER_CONFIG_CONFIG_VALUES_H

#include "server/config/machine.h"
#include "server/config/option.h"

struct config;

/* The values of all options, by index. */
struct config_values {
    struct option_value of[OPTIONS_COUNT];
    bool gone[OPTIONS_GONE_COUNT]; /* the file gives a value to that option of older Cassandras */
    const char *file;              /* of --config; NULL: none */
    struct arena *a;
    struct fail *fail;
};

/* Gives every option its default. */
void config_values_init(struct config_values *v, struct arena *a, struct fail *fail);
/* Gives the option of that index a text, as its older name takes it unless alias is NULL. `where`
 * and `name` are for messages. */
err_t config_set(struct config_values *v, int index, const struct option_alias *alias,
                 struct bytes text, const char *where, const char *name) MUST_USE;
/* Takes the options of a YAML text, which messages call `file`. Texts of more than 1 MiB or 16
 * levels are refused. */
err_t config_yaml(struct config_values *v, const char *file, struct bytes text) MUST_USE;
/* Does the same with a file. */
err_t config_file(struct config_values *v, const char *path) MUST_USE;
/* Gives an option a list or map that the command line has as YAML. */
err_t config_yaml_value(struct config_values *v, int index, struct bytes text, const char *where,
                        const char *name) MUST_USE;

/* Returns the texts of an option's list, in a. */
struct bytes *config_yaml_list(const struct option_value *v, struct arena *a, size_t *count);
/* Returns the value of a key in an option's map as a text, or NULL if it is not there. *name_out
 * (it may be NULL) is a key that is neither this one nor `other`, or NULL. */
const char *config_yaml_field(const struct option_value *v, const char *key, const char *other,
                              struct arena *a, const char **name_out);
/* Likewise for a map with several other keys, whose list ends with NULL. */
const char *config_yaml_field_among(const struct option_value *v, const char *key,
                                    const char *const *others, struct arena *a,
                                    const char **name_out);

/* Return the value of an option that is in force, its text (NULL: it has none) and its number. */
const struct option_value *config_value(const struct config_values *v, const char *name);
const char *config_text(const struct config_values *v, const char *name);
int64_t config_number(const struct config_values *v, const char *name);
/* Returns the class that an option names, without its package; fallback if it names none. */
const char *config_class(const struct config_values *v, const char *option, const char *fallback);
/* Returns ERR_CONFIG, with a message of where the option was given and what is wrong with it. */
err_t config_wrong(struct config_values *v, const char *name, const char *what) MUST_USE;
/* Returns ERR_UNAVAILABLE, with a message that no name server has answered for the option. */
err_t config_unanswered(struct config_values *v, const char *name) MUST_USE;
/* Has system_views.settings show this text instead. */
void config_show(struct config_values *v, const char *name, const char *text);

/* Gives an option a text that follows from something else. */
void config_force(struct config_values *v, const char *name, const char *text, const char *where);

/* config_snitch.c: sets where the node stands; c has its addresses and ports. */
err_t config_set_place(struct config_values *v, struct config *c) MUST_USE;
/* config_cluster.c: sets whom it asks, its tokens, and what its coordinators go by; likewise. */
err_t config_set_cluster(struct config_values *v, struct config *c) MUST_USE;
/* config_repair.c: sets what automatic repair begins with. */
err_t config_set_auto_repair(struct config_values *v, struct config *c) MUST_USE;
/* config_access.c: sets who may log in, and do what. */
err_t config_set_access(struct config_values *v, struct config *c) MUST_USE;
/* config_guardrails.c */
err_t config_set_guardrails(struct config_values *v, struct config *c) MUST_USE;
/* config_audit.c */
void config_set_audit(struct config_values *v, struct config *c);
/* config_s3.c */
err_t config_set_s3(struct config_values *v, struct config *c) MUST_USE;
/* config_tls.c; the ports of c are set. */
err_t config_set_tls(struct config_values *v, struct config *c) MUST_USE;

/* Returns the number of event loops that is asked for, and raises the default of the shards to
 * it. */
uint32_t config_fit_cores(struct config_values *v, struct machine m);
/* Sets the defaults that say how much memory is used by what the process may use. */
void config_fit_memory(struct config_values *v, uint64_t memory_bytes, uint32_t loops);
/* Lowers the default of the log's size to a part of the disk that it is on. */
void config_fit_disk(struct config_values *v, uint64_t disk_bytes);

/* True for a character that looks like a space or like nothing, but is neither. */
bool config_is_invisible(uint32_t c);

/* config_warn.c: tells in the log what an operator should know of a configuration. */
void config_warn(const struct config_values *v, const struct config *c);
/* The same for the names, of which --print-config warns too. */
void config_warn_of_names(const struct config *c);

/* Return the texts of --help and --print-config. */
struct bytes config_help(struct arena *a);
struct bytes config_print(const struct config_values *v, struct arena *a);

#endif
