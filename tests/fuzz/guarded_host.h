/* The executor of a node that has one shard and an authenticator, for the targets that play a
 * client which has not logged in. */
#ifndef TESTS_FUZZ_GUARDED_HOST_H
#define TESTS_FUZZ_GUARDED_HOST_H

#include "server/execute/execute.h"

#include <stdlib.h>

static struct topology topology = {.shards = 1, .ignore_msb = 8};
static struct request_limits limits = {.frame_bytes_max = 1 << 16,
                                       .output_bytes_max = 1 << 20,
                                       .requests_max = 64,
                                       .memory_bytes_max = 1 << 20,
                                       .prepared_bytes_max = 128 * 1024,
                                       .request_timeout_us = 1000000};
static struct execute_access rules = {
    .authenticates = true, .authorizes = true, .passwords_count = 2};
static struct message_queue out;
static struct execute_host host;

static void require(bool x)
{
    if (!x)
        abort();
}

/* `access` may be NULL. */
static void make_host(struct access *access)
{
    static const struct token token = {0};
    static const struct token *const tokens[] = {&token};
    static const uint32_t one = 1;
    struct member self = {
        .number = 1, .host_id = {{1}}, .dc = bytes_str("dc"), .rack = bytes_str("r")};
    struct schema *schema = schema_initial();
    struct view_input in = {.epoch = 1,
                            .schema = schema,
                            .access = access,
                            .self = self.host_id,
                            .members = &self,
                            .tokens = tokens,
                            .tokens_count = &one,
                            .members_count = 1};
    struct view *v;
    require(view_new(&in, &v, NULL) == OK);
    memset(&host, 0, sizeof host);
    execute_host_init(&host, 0, &topology, &limits, v, 1, &out);
    host.access = &rules;
    view_unref(v);
    schema_unref(schema);
}

#endif
