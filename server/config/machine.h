/* What the process may use of its machine: a container, systemd or taskset may leave it less than
 * there is. */
#ifndef SERVER_CONFIG_MACHINE_H
#define SERVER_CONFIG_MACHINE_H

#include <stdint.h>

struct machine {
    /* The number of processors, a part of one counted as a whole one; at least 1. */
    uint32_t cores;
    uint64_t memory_bytes;
};

/* Returns what this process may use now. */
struct machine machine_of_process(void);
/* Returns how many memory maps a process may have: vm.max_map_count. */
uint32_t machine_maps_max(void);
/* Returns the size of the file system in which a directory is, or will be made; UINT64_MAX if that
 * cannot be told. */
uint64_t machine_disk_bytes(const char *directory);
/* Lowers *m to the limits of control groups, of version 1 or 2. `mounted` is the folder in which
 * they are mounted (/sys/fs/cgroup); `own` is the file that says in which of them the process is
 * (/proc/self/cgroup). What cannot be read limits nothing. */
void machine_limit(struct machine *m, const char *mounted, const char *own);

#endif
