/* The operations and the errors of the API, by number and by name. The functions are in call.c. */
#ifndef SERVER_DYNAMODB_API_H
#define SERVER_DYNAMODB_API_H

#include "cql/base/bytes.h"

enum api_error {
#define X(name, ...) API_##name,
#include "server/dynamodb/errors.def"
#undef X
    API_ERRORS
};

enum api_operation {
#define X(service, operation, function) API_OPERATION_##operation,
#include "server/dynamodb/operations.def"
#undef X
    API_OPERATIONS
};

/* Returns the operation that the header X-Amz-Target names, or API_OPERATIONS. */
enum api_operation api_operation_of(struct bytes target);
/* Returns a name such as "GetItem", or "Unknown" for API_OPERATIONS. */
const char *api_operation_name(enum api_operation operation);
/* Returns a name such as "ValidationException". */
const char *api_error_name(enum api_error e);

#endif
