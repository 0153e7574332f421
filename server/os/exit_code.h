/* The exit statuses of helenusd. The manual's page on troubleshooting explains them. */
#ifndef SERVER_OS_EXIT_CODE_H
#define SERVER_OS_EXIT_CODE_H

enum exit_code {
    EXIT_CANNOT_GO_ON = 1,
    EXIT_CONFIGURATION = 2, /* systemd does not start the node again */
    EXIT_LOG_FAILED = 3,
    EXIT_SHARD_DAMAGED = 4,
    EXIT_DECOMMISSIONED = 5, /* systemd does not start the node again */
};

#endif
