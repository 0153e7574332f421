/* Requests to the API server of Kubernetes, with the pod's service account, and to the admin
 * interface of the pod's node. They block, for a few seconds at most. The caller owns each answer.
 */
#ifndef TOOLS_POD_ASK_H
#define TOOLS_POD_ASK_H

#include "cql/base/err.h"

#include <jansson.h>

enum kind { KIND_CONFIG_MAP, KIND_NODE, KIND_POD, KIND_STATEFUL_SET };

/* Gets an object of the pod's namespace, or a Node. ERR_NOT_FOUND if there is none.
 * ERR_UNAUTHORIZED if the token has expired, or if the service account or its permissions are gone,
 * as after helm uninstall. */
err_t ask_kubernetes(enum kind kind, const char *name, json_t **out, struct fail *fail) MUST_USE;
/* Stores an object that ask_kubernetes() gave. ERR_BUSY if the object has changed since. */
err_t ask_kubernetes_to_store(enum kind kind, const json_t *object, struct fail *fail) MUST_USE;
/* Returns the answer to GET /api/v1/<command>, or NULL. */
json_t *ask_node(const char *command, struct arena *a);
/* Reads a small text file into fail->arena. ERR_NOT_FOUND if there is none; *out is then NULL. */
err_t ask_file(const char *path, const char **out, struct fail *fail) MUST_USE;

#endif
