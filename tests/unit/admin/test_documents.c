/* The documents of backups: a sample of each is decoded and encoded again without a change, and is
 * rejected if any required member is removed, or if any value has another type. */
#include "server/backup/documents/progress.h"
#include "server/backup/documents/setting.h"
#include "server/backup/documents/snapshot_manifest.h"
#include "server/backup/documents/step_message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define ID      "'00000000-0000-4000-8000-000000000001'"
#define RUN     "'0123456789abcdef'"
#define PIECE   "'0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef'"
#define NAMED   "'table':'ks.t','id':" ID
#define TABLE   NAMED ",'rows':1,'bytes':2,'pieces':[" PIECE "]"
#define TABLE_2 TABLE ",'incarnation':-3,'files':4,'lists':[" PIECE "]"
#define HEAD    "'created_ms':5,'cluster':'c','product':'p'"
#define HEAD_2  "'version':2," HEAD ",'cluster_id':" ID ",'consistency':'ALL','keyspaces':['ks']"
#define SHARE                                                                          \
    "'ranges':[[-5000000000000000000,0],[1,2]],'position':{'pk':'00000001','ck':'ff'," \
    "'partition_done':false,'rows_begun':true,'token':-4069959284402364209}"
#define SUM  "'sum':{'low':-1,'high':2,'cutoff_s':-3,'from_s':4,'until_s':5}"
#define STEP "'location':'/b','key_id':'','consistency':4,'bytes_max':0"
#define MAP "'map':{'columns':[0,1],'dropped_us':[-1,7],'same_columns':true,'rows_to_static':false}"

#define SNAPSHOT       "'tag':'a b','created_ms':5,'shards':4,'ignore_msb':8,'product':'p'"
#define SNAPSHOT_TABLE NAMED ",'incarnation':-3,'bytes':2,'shards':[0,3]"

static const struct sample {
    codec_members *members;
    const char *text;
    const char *optional; /* keys, each in quotes */
    enum step_kind reply_kind;
    bool is_only_decoded;
    const char *unlimited; /* keys whose range is wider than in the other documents */
} samples[] = {
    {.members = manifest_members,
     .text = "{'version':1," HEAD ",'schema':[{'keyspace':'ks'}],'tables':[{" TABLE "}]}",
     .is_only_decoded = true},
    {.members = manifest_members,
     .text =
         "{" HEAD_2
         ",'is_base':true,'finished_ms':6,'schema':'YQ==','roles':'YWI=','tables':[{" TABLE_2 "}]}",
     .optional = "'is_base'"},
    {.members = manifest_members,
     .text = "{" HEAD_2 ",'finished_ms':6,'schema':'','roles':'','tables':[{" TABLE_2
             ",'sections':[{'ranges':[[1,2]]," SUM ",'drops':-1,'list':" PIECE
             ",'files':1,'rows':2,'bytes':3}]}]}",
     .optional = "'sections'"},
    {.members = step_request_members,
     .text = "{'kind':'backup'," STEP ",'run':" RUN "," NAMED "," SHARE "," SUM ",'list':" PIECE
             ",'checked':1}",
     .optional = "'position' 'sum' 'list'"},
    {.members = step_reply_members,
     .text = "{'epoch':1,'checked':2,'checked_bytes':3}",
     .optional = "'checked'",
     .reply_kind = STEP_BACKUP},
    {.members = record_members,
     .text =
         "{" HEAD_2 ",'tag':'a','run':" RUN ",'host':" ID
         ",'recorded_ms':7,'stopped':true,'base_without':['a'],'asked':['ks'],'tables':[{" TABLE_2
         ",'left':[{" SHARE "}]}]}",
     .optional = "'stopped' 'base_without' 'left' 'position'"},
    {.members = cluster_state_members,
     .text = "{'version':2,'keyspaces':['ks'],'tables':[],'replicas':{'ks':[[" ID
             "]]},'schema':'YWJj','roles':''}",
     .optional = "'ks'"},
    {.members = piece_list_members, .text = "[" PIECE "]"},
    {.members = step_request_members,
     .text = "{'kind':'backup'," STEP ",'run':" RUN "," NAMED "," SHARE
             ",'keeps_tombstones':true,'check_period':2,'check_turn':1}",
     .optional = "'position' 'keeps_tombstones' 'check_period'"},
    {.members = step_request_members,
     .text =
         "{'kind':'restore'," STEP ",'tag':'a','pieces':[" PIECE "]," NAMED "," MAP ",'at_ms':1}",
     .optional = "'at_ms'"},
    {.members = step_request_members,
     .text = "{'kind':'replay'," STEP ",'tag':'a','pieces':['a/b'],'cluster_id':" ID
             ",'at_ms':1,'targets':{" ID ":{" NAMED "," MAP
             ",'incarnation':0,'is_transactional':false}}}",
     .optional = ID},
    {.members = step_request_members,
     .text = "{'kind':'verify'," STEP ",'tag':'a','pieces':[" PIECE "]}"},
    {.members = step_reply_members,
     .text = "{'epoch':1,'rows':2,'bytes':3," SHARE ",'pieces':[" PIECE
             "],'written':1,'written_bytes':4," SUM "}",
     .optional = "'position' 'sum'",
     .reply_kind = STEP_BACKUP},
    {.members = step_reply_members,
     .text = "{'epoch':1,'steps':8,'replayed':2,'bytes':3,'done':1,'problems':{'a/b':'damaged'},"
             "'error':'e','may_pass':true,'is_unavailable':false,'is_unseen':true}",
     .optional = "'a/b' 'is_unseen' 'steps'",
     .reply_kind = STEP_REPLAY},
    {.members = backup_setting_members,
     .text = "{'id':" RUN ",'cluster_id':" ID
             ",'since_ms':1,'directory':'s3://b','key_file':'/k','key_id':" RUN
             ",'consistency':'ONE','keep_s':2,'base_interval_s':3}",
     .optional = "'key_file'"},
    {.members = archive_progress_members,
     .text = "{'id':" RUN ",'lacks_state':0,'epoch':1,'from_ms':2,'segment':3,'offset':4,"
             "'part':5,'gap_ms':6,'base_ms':7,'gap_began_ms':8,'earliest_ms':9}",
     .optional = "'epoch' 'base_ms' 'earliest_ms'"},
    {.members = archive_report_members,
     .text = "{'id':" RUN ",'base_ms':1,'covered_ms':2,'earliest_ms':3,'problem':'p'}",
     .optional = "'earliest_ms' 'problem'"},
    {.members = restore_progress_members,
     .text = "{'command':'a','source':'b','targets':'c','began_ms':1,'done':2,"
             "'generation':0,'consistency':'ONE',"
             "'tag':'a','at_ms':3,'merged':['ks.t'],'shortfall':'s'}",
     .optional = "'shortfall'"},
    {.members = snapshot_manifest_members,
     .text = "{'version':1," SNAPSHOT ",'tables':[{" SNAPSHOT_TABLE "}],'kept':true}",
     .optional = "'kept'",
     .unlimited = "version tag"},
    {.members = snapshot_manifest_members,
     .text = "{'version':2," SNAPSHOT ",'tables':[{" SNAPSHOT_TABLE
             ",'dumped':[3]},{" SNAPSHOT_TABLE "}],'expires_ms':185544000000000000}",
     .optional = "'dumped' 'expires_ms'",
     .unlimited = "version tag"},
};

static struct arena arena;
static union {
    struct manifest manifest;
    struct snapshot_manifest snapshot;
    struct cluster_state state;
    struct step_request request;
    struct step_reply reply;
    struct backup_setting setting;
    struct archive_progress archive;
    struct restore_progress restore;
} decoded;

static json_t *parse(const char *text)
{
    char *copy = arena_cstr(&arena, bytes_str(text));
    for (char *quote = copy; (quote = strchr(quote, '\''));)
        *quote = '"';
    json_t *json = json_loads(copy, JSON_DECODE_ANY, NULL);
    assert_non_null(json);
    return json;
}

static const char *decode(const struct sample *s, json_t *document)
{
    arena_free(&arena);
    memset(&decoded, 0, sizeof decoded);
    decoded.reply.kind = s->reply_kind;
    return codec_decode(s->members, document, &arena, &decoded);
}

static void samples_are_encoded_as_they_were(void **state)
{
    (void)state;
    for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *s; s++) {
        json_t *document = parse(s->text);
        const char *bad_key = decode(s, document);
        if (bad_key)
            fail_msg("%s is rejected in %s", bad_key, s->text);
        json_t *encoded = s->is_only_decoded ? NULL : codec_encode(s->members, &decoded);
        if (encoded && !json_equal(encoded, document))
            fail_msg("%s has become %s", s->text, json_dumps(encoded, JSON_COMPACT));
        json_decref(encoded);
        json_decref(document);
    }
}

/* Spoils each value below `part` in turn, and puts it back. No member is a real number. */
static void spoil(const struct sample *s, json_t *document, json_t *part)
{
    json_t *original = json_copy(part), *value;
    const char *key;
    size_t i;
    json_array_foreach(original, i, value)
    {
        json_array_set_new(part, i, json_real(0.5));
        assert_non_null(decode(s, document));
        json_array_set(part, i, value);
        spoil(s, document, value);
    }
    json_object_foreach(original, key, value)
    {
        char quoted[64];
        snprintf(quoted, sizeof quoted, "'%s'", key);
        bool is_optional = s->optional && strstr(s->optional, quoted);
        json_object_del(part, key);
        if ((decode(s, document) == NULL) != is_optional)
            fail_msg("%s is wrongly %s in %s", key, is_optional ? "required" : "optional", s->text);
        json_object_set_new(part, key, json_real(0.5));
        if (decode(s, document) == NULL)
            fail_msg("%s may have any type in %s", key, s->text);
        json_object_set(part, key, value);
        spoil(s, document, value);
    }
    json_decref(original);
}

static void missing_and_mistyped_members_are_rejected(void **state)
{
    (void)state;
    for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *s; s++) {
        json_t *document = parse(s->text);
        spoil(s, document, document);
        json_object_set_new(document, "of_a_later_version", json_true());
        assert_null(decode(s, document));
        assert_non_null(decode(s, NULL));
        json_decref(document);
    }
}

static void values_out_of_range_are_rejected(void **state)
{
    static const char *const wrong[][2] = {{"created_ms", "-1"},
                                           {"created_ms", "9223372036854775807"},
                                           {"version", "3"},
                                           {"tag", "'../a'"},
                                           {"run", "'1'"},
                                           {"cluster_id", "'../a'"},
                                           {"pieces", "['../a']"},
                                           {"roles", "'Y'"},
                                           {"roles", "'Y=Q='"},
                                           {"ranges", "[[1,1]]"},
                                           {"ranges", "[[1,3],[2,4]]"},
                                           {"ranges", "[[1]]"},
                                           {"kind", "'other'"},
                                           {"consistency", "99"},
                                           {"location", "'relative'"},
                                           {"done", "-1"},
                                           {"keep_s", "0"}};
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        size_t tried = 0;
        for (const struct sample *s = samples; s < samples + sizeof samples / sizeof *s; s++) {
            json_t *document = parse(s->text);
            bool is_unlimited = s->unlimited && strstr(s->unlimited, wrong[i][0]);
            if (json_object_get(document, wrong[i][0]) && !is_unlimited) {
                json_object_set_new(document, wrong[i][0], parse(wrong[i][1]));
                const char *bad_key = decode(s, document);
                assert_string_equal(bad_key ? bad_key : "none", wrong[i][0]);
                tried++;
            }
            json_decref(document);
        }
        assert_true(tried > 0);
    }
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(samples_are_encoded_as_they_were),
        cmocka_unit_test(missing_and_mistyped_members_are_rejected),
        cmocka_unit_test(values_out_of_range_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
