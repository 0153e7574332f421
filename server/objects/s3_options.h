/* The node's options for S3. A text that is NULL is taken from the environment, as the AWS tools
 * do. */
#ifndef SERVER_OBJECTS_S3_OPTIONS_H
#define SERVER_OBJECTS_S3_OPTIONS_H

#include <stdbool.h>

struct s3_options {
    const char *endpoint, *region, *ca_file, *credentials_file;
    /* "auto", "path" or "virtual" */
    const char *addressing_style;
    /* The values of the headers for server-side encryption. NULL: the header is not sent. */
    const char *encryption, *kms_key_id;
    bool uses_instance_profile;
};

#endif
