/* See share.h. */
#include "server/backup/commands/share.h"

#include <stdlib.h>

/* Each cell costs a request to the location, so their number is limited in case the first piece
 * has made the table seem much too large. */
enum { CELL_BYTES_MIN = 16 << 20, CELLS_PER_NODE_MAX = 512 };

struct share *share_new(const struct backup_share *left)
{
    struct share *s = xcalloc(1, sizeof *s + left->ranges_count * sizeof *s->ranges);
    memcpy(s->ranges, left->ranges, left->ranges_count * sizeof *s->ranges);
    s->left = (struct backup_share){.ranges = s->ranges, .ranges_count = left->ranges_count};
    backup_position_copy(&s->left.at, &left->at);
    return s;
}

void share_free(struct share *s)
{
    if (s == NULL)
        return;
    buf_free(&s->left.at.pk);
    buf_free(&s->left.at.ck);
    names_free(&s->pieces);
    free(s);
}

/* Returns the token from which the range with that index is still to be read. */
static struct token start_of(const struct share *s, size_t i)
{
    return i == 0 && s->left.at.begun ? token_of_key(buf_bytes(&s->left.at.pk))
                                      : s->left.ranges[i].after;
}

static uint64_t tokens_between(struct token after, struct token to)
{
    return (uint64_t)to.value - (uint64_t)after.value;
}

double share_part_left(const struct share *s)
{
    uint64_t tokens = 0;
    for (size_t i = 0; i < s->left.ranges_count; i++)
        tokens += tokens_between(start_of(s, i), s->left.ranges[i].to);
    return (double)tokens / 0x1p64;
}

void share_advance(struct share *s, const struct backup_share *left, uint64_t bytes,
                   uint32_t nodes_count)
{
    double part = share_part_left(s);
    s->left.ranges += s->left.ranges_count - left->ranges_count;
    s->left.ranges_count = left->ranges_count;
    backup_position_copy(&s->left.at, &left->at);
    part -= share_part_left(s);
    for (uint64_t cells = 2;
         !s->is_measured && cells <= (uint64_t)CELLS_PER_NODE_MAX * nodes_count &&
         part * (double)cells * CELL_BYTES_MIN <= (double)bytes;
         cells *= 2)
        s->grid_bits++;
    s->is_measured = true;
}

/* The share keeps the tokens up to `to`, which lies in its range i. */
static struct share *split_at(struct share *s, size_t i, struct token to)
{
    struct backup_range *ranges = s->ranges + (s->left.ranges - s->ranges);
    size_t first = to.value == ranges[i].to.value ? i + 1 : i;
    if (first == s->left.ranges_count)
        return NULL;
    struct share *rest = share_new(&(struct backup_share){
        .ranges = ranges + first, .ranges_count = s->left.ranges_count - first});
    rest->is_measured = true;
    rest->grid_bits = s->grid_bits;
    if (first == i)
        rest->ranges[0].after = ranges[i].to = to;
    s->left.ranges_count = i + 1;
    s->grid_bits = 0;
    return rest;
}

/* It takes half a cell's worth of tokens, and goes on to the end of that cell or range. */
struct share *share_split(struct share *s)
{
    uint64_t cell_mask = UINT64_MAX >> s->grid_bits, wanted = cell_mask / 2;
    for (size_t i = 0; s->grid_bits && i < s->left.ranges_count; i++) {
        struct token start = start_of(s, i), end = s->left.ranges[i].to;
        if (tokens_between(start, end) >= wanted) {
            struct token to = {(int64_t)(((uint64_t)start.value + wanted) | cell_mask)};
            return split_at(s, i, to.value < end.value ? to : end);
        }
        wanted -= tokens_between(start, end);
    }
    return NULL;
}
