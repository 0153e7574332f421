/* The options for backups in S3. */
#include "server/config/config.h"
#include "server/config/config_values.h"

enum { KMS_KEY_ID_BYTES_MAX = 2048 };

err_t config_set_s3(struct config_values *v, struct config *c)
{
    const char *encryption = config_text(v, "backup_s3_server_side_encryption"),
               *key = config_text(v, "backup_s3_kms_key_id");
    if (key && *key == 0)
        key = NULL;
    if (key && strncmp(encryption, "aws:kms", 7) != 0)
        return config_wrong(v, "backup_s3_kms_key_id",
                            "it needs backup_s3_server_side_encryption: aws:kms");
    /* The key goes into a header. No option can contain a control character. */
    if (key && (strchr(key, ' ') || strlen(key) > KMS_KEY_ID_BYTES_MAX))
        return config_wrong(v, "backup_s3_kms_key_id",
                            "it must be the ARN, id or alias of a key, without spaces");
    c->s3 = (struct s3_options){.endpoint = config_text(v, "backup_s3_endpoint"),
                                .region = config_text(v, "backup_s3_region"),
                                .ca_file = config_text(v, "backup_s3_ca_file"),
                                .credentials_file = config_text(v, "backup_s3_credentials_file"),
                                .addressing_style = config_text(v, "backup_s3_addressing_style"),
                                .encryption = strcmp(encryption, "default") ? encryption : NULL,
                                .kms_key_id = key,
                                .uses_instance_profile =
                                    config_number(v, "backup_s3_use_instance_profile")};
    return OK;
}
