/* Lists the branch and leaf pages of a data file, for tests that damage them. */
#ifndef TESTS_TREE_PAGES_H
#define TESTS_TREE_PAGES_H

#include "storage/kv/kv_meta.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

/* In the place of a slot. */
enum { OF_NAMES_TREE = -1, OF_FREE_TREE = -2 };

/* Each page comes before those below it. The caller frees the items. */
struct tree_pages {
    struct tree_page {
        uint64_t number;
        int slot;
        /* 1: a leaf. */
        uint32_t height;
    } *items;
    size_t count;
};

/* Malformed pages are left out. */
static inline void tree_pages_add(struct buf *out, const struct kv_file *f, struct kv_tree t,
                                  int slot)
{
    const uint8_t *page = kv_page_well_formed(f, t.root, t.depth > 1 ? KV_BRANCH : KV_LEAF, t.kind);
    if (page == NULL)
        return;
    buf_put(out, &(struct tree_page){t.root, slot, t.depth}, sizeof(struct tree_page));
    for (uint32_t i = 0; i < kv_page_count(page); i++) {
        const uint8_t *node = kv_page_node(page, i);
        char name[KV_NAME_BYTES] = "";
        if (t.depth > 1) {
            struct kv_tree child = {kv_node_child(node), (uint16_t)(t.depth - 1), t.kind};
            tree_pages_add(out, f, child, slot);
        } else if (t.kind == KV_TREE_NAMES && kv_node_key(node).n < sizeof name) {
            memcpy(name, kv_node_key(node).p, kv_node_key(node).n);
            tree_pages_add(out, f, kv_tree_of_record(kv_node_value(f, node).p, KV_TREE_SLOT),
                           (int)strtol(name + 1, NULL, 10));
        }
    }
}

static inline struct tree_pages tree_pages_of(const char *directory)
{
    char path[1024];
    struct buf out = {0};
    snprintf(path, sizeof path, "%s/data.mdb", directory);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    size_t bytes = (size_t)lseek(fd, 0, SEEK_END);
    uint8_t *map = mmap(NULL, bytes, PROT_READ, MAP_SHARED, fd, 0);
    ensure(map != MAP_FAILED);
    struct kv_file f = {.map = map, .page_bytes = 4096, .pages = bytes / 4096};
    const uint8_t *second = map + f.page_bytes;
    const uint8_t *meta = kv_meta_commit(second) > kv_meta_commit(map) ? second : map;
    tree_pages_add(&out, &f, kv_meta_tree(meta, KV_TREE_FREE), OF_FREE_TREE);
    tree_pages_add(&out, &f, kv_meta_tree(meta, KV_TREE_NAMES), OF_NAMES_TREE);
    munmap(map, bytes);
    close(fd);
    return (struct tree_pages){(void *)out.p, out.n / sizeof(struct tree_page)};
}

#endif
