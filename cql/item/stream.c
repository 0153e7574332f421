/* See stream.h. */
#include "cql/item/stream.h"

#include "cql/base/time.h"
#include "cql/types/calendar.h"

const char *const item_stream_members[] = {
    "StreamSpecification", "LatestStreamLabel", "StreamTag", "StreamBeginsMs",
    "StreamEndsMs",        "EarlierStreams",    NULL};

/* Returns a member that has milliseconds, or absent_us if it is not a valid time. */
static int64_t time_us(const struct json *j, const char *name, int64_t absent_us)
{
    int64_t ms = json_get_integer(j, name, -1);
    return ms >= 0 && ms <= ITEM_STREAM_US_MAX / 1000 ? ms * 1000 : absent_us;
}

static struct item_stream read_stream(const struct json *j, struct bytes label,
                                      struct bytes view_type)
{
    return (struct item_stream){.label = label,
                                .view_type = view_type,
                                .tag = (uint64_t)json_get_integer(j, "StreamTag", 0) %
                                       ITEM_STREAM_TAGS,
                                .begins_us = time_us(j, "StreamBeginsMs", 0),
                                .limit_us = ITEM_STREAM_US_MAX,
                                .ends_us = time_us(j, "StreamEndsMs", INT64_MAX)};
}

/* Replicas refuse the writes of a stream once they know its successor. */
static void set_limit(struct item_stream *s, const struct item_stream *end)
{
    for (const struct item_stream *later = s + 1; later < end; later++) {
        int64_t us = later->begins_us + (later->tag == s->tag ? 0 : NODES_APART_S * 1000000);
        s->limit_us = us < s->limit_us ? us : s->limit_us;
    }
}

struct item_streams item_streams_read(const struct json *definition, struct arena *a)
{
    const struct json *earlier = json_get(definition, "EarlierStreams");
    struct bytes label = json_get_text(definition, "LatestStreamLabel"),
                 view_type =
                     json_get_text(json_get(definition, "StreamSpecification"), "StreamViewType");
    size_t count = 0;
    if (label.n == 0 || view_type.n == 0)
        return (struct item_streams){0};
    struct item_stream *all = arena_array(a, struct item_stream, json_count(earlier) + 1);
    json_each(e, earlier)
    {
        all[count] =
            read_stream(e, json_get_text(e, "StreamLabel"), json_get_text(e, "StreamViewType"));
        count += all[count].label.n && all[count].view_type.n && all[count].ends_us != INT64_MAX &&
                 count + 1 < ITEM_STREAMS_MAX;
    }
    all[count++] = read_stream(definition, label, view_type);
    for (size_t i = 0; i < count; i++)
        set_limit(&all[i], all + count);
    return (struct item_streams){all, count};
}

int64_t item_stream_created_ms(const struct item_stream *s)
{
    int64_t ms = s->begins_us / 1000;
    (void)timestamp_parse(s->label, NULL, &ms);
    return ms;
}

static void write_stream(struct json *j, const struct item_stream *s, struct arena *a)
{
    json_set(a, j, "StreamTag", s->tag ? json_of_integer(a, s->tag) : NULL);
    json_set(a, j, "StreamBeginsMs", json_of_integer(a, s->begins_us / 1000));
    json_set(a, j, "StreamEndsMs",
             s->ends_us == INT64_MAX ? NULL : json_of_integer(a, s->ends_us / 1000));
}

static struct json *list_kept(struct item_streams streams, int64_t now_us, struct arena *a)
{
    struct json *list = json_new(a, JSON_LIST);
    for (size_t i = 0; i < streams.count; i++) {
        struct item_stream s = streams.all[i];
        struct json *e = json_new(a, JSON_MAP);
        s.ends_us = s.ends_us < now_us ? s.ends_us : now_us;
        json_set(a, e, "StreamLabel", json_of_text(a, s.label));
        json_set(a, e, "StreamViewType", json_of_text(a, s.view_type));
        write_stream(e, &s, a);
        if (!item_stream_is_gone(&s, now_us))
            json_append(a, list, e);
    }
    return list;
}

bool item_stream_begin(struct json *definition, struct item_streams earlier, struct bytes view_type,
                       int64_t now_ms, struct arena *a)
{
    struct json *kept = list_kept(earlier, now_ms * 1000, a), *setting = json_new(a, JSON_MAP);
    struct item_stream s = {.begins_us = now_ms * 1000, .ends_us = INT64_MAX};
    struct buf label = buf_in(a);
    if (kept->count >= ITEM_STREAMS_MAX)
        return false;
    if (kept->count)
        s.tag = (item_streams_latest(earlier)->tag + 1) % ITEM_STREAM_TAGS;
    else /* the writers' clocks may be behind */
        s.begins_us -= NODES_APART_S * 1000000;
    timestamp_print(now_ms, &label);
    label.n--; /* the zone */
    json_set(a, setting, "StreamEnabled", json_of_truth(a, true));
    json_set(a, setting, "StreamViewType", json_of_text(a, view_type));
    json_set(a, definition, "StreamSpecification", setting);
    json_set(a, definition, "LatestStreamLabel", json_of_text(a, buf_bytes(&label)));
    json_set(a, definition, "EarlierStreams", kept->count ? kept : NULL);
    write_stream(definition, &s, a);
    return true;
}

void item_stream_end(struct json *definition, int64_t now_ms, struct arena *a)
{
    struct json *setting = json_copy_map(a, json_get(definition, "StreamSpecification"));
    json_set(a, setting, "StreamEnabled", json_of_truth(a, false));
    json_set(a, definition, "StreamSpecification", setting);
    json_set(a, definition, "StreamEndsMs", json_of_integer(a, now_ms));
}
