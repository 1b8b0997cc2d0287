/* disk_forecast.c - see disk_forecast.h. */
#include "admin/tasks/disk_forecast.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/bytes_text.h"
#include "gen/tags/log_growth.h"
#include "text/view_text.h"

/* What may be written between the reports of two directories. */
#define SAME_DISK_BYTES (1 << 20)
#define GROWTH_MAX      (INT64_C(1) << 50) /* No sum overflows, whatever a broker sends. */

/* The protocol does not name file systems. Two equal disks that are equally full look like one,
 * until they have replicas. */
bool disk_forecast_is_same_disk(const disk_directory *one, const disk_directory *other)
{
    return one->total_bytes == other->total_bytes &&
           llabs(one->usable_bytes - other->usable_bytes) < SAME_DISK_BYTES;
}

static int64_t bounded(int64_t bytes)
{
    return MAX(MIN(bytes, GROWTH_MAX), -GROWTH_MAX);
}

int64_t disk_forecast_growth_of(const disk_topic *topic)
{
    int64_t sum = 0, bytes = 0;
    for (int32_t i = 0; i < topic->partitions.count; i++)
        if (log_growth_read(topic->partitions.items[i].tags, &bytes))
            sum = bounded(sum + bounded(bytes));
    return sum;
}

static void rank_topic(struct disk_forecast *disk, struct disk_forecast_topic topic)
{
    for (int i = 0; i < DISK_FORECAST_TOPICS; i++) {
        if (topic.bytes_per_hour <= disk->topics[i].bytes_per_hour) continue;
        struct disk_forecast_topic slower = disk->topics[i];
        disk->topics[i] = topic;
        topic = slower;
    }
}

static bool is_on_disk(const disk_directory *directory, const disk_directory *first)
{
    return directory->error_code == KAFKA_NONE && disk_forecast_is_same_disk(directory, first);
}

/* `first` is the disk's first directory. A topic can be in several of them. */
static void measure(struct talk *talk,
                    const struct describe_log_dirs_response *response,
                    const disk_directory *first,
                    struct disk_forecast *disk)
{
    const struct metadata_response *metadata = talk->metadata;
    int64_t *by_topic = NULL;
    for (const disk_directory *at = first; at < response->results.items + response->results.count;
         at++)
        for (int32_t t = 0; is_on_disk(at, first) && t < at->topics.count; t++) {
            int64_t bytes = disk_forecast_growth_of(&at->topics.items[t]);
            const topic_metadata *topic = talk_find_topic(talk, at->topics.items[t].name);
            disk->bytes_per_hour = bounded(disk->bytes_per_hour + bytes);
            if (topic == NULL) continue;
            by_topic = by_topic ?: talk_get(talk, (size_t)metadata->topics.count * sizeof(int64_t));
            if (by_topic == NULL) return;
            int64_t *sum = &by_topic[topic - metadata->topics.items];
            *sum = bounded(*sum + bytes);
        }
    for (int32_t t = 0; by_topic != NULL && t < metadata->topics.count; t++)
        rank_topic(disk, (struct disk_forecast_topic){metadata->topics.items[t].name, by_topic[t]});
}

static int64_t seconds_left(const struct disk_forecast *disk)
{
    return (int64_t)((double)disk->free_bytes / (double)disk->bytes_per_hour * 3600);
}

static bool is_first_on_disk(const disk_directory *all, const disk_directory *directory)
{
    for (const disk_directory *other = all; other < directory; other++)
        if (is_on_disk(other, directory)) return false;
    return directory->error_code == KAFKA_NONE;
}

void disk_forecast_add(struct talk *talk,
                       struct disk_forecast **list,
                       int32_t broker,
                       const struct describe_log_dirs_response *response)
{
    int64_t room_bytes = 0;
    if (!log_growth_list_read(response->tags, &room_bytes)) return;
    for (int32_t i = 0; i < response->results.count; i++) {
        const disk_directory *directory = &response->results.items[i];
        struct disk_forecast disk = {.broker = broker,
                                     .directory = directory->log_dir,
                                     .free_bytes = directory->usable_bytes};
        /* A broker that reaches dohle.disk.max.bytes first stops growing there. */
        if (disk.free_bytes < 0 || room_bytes < disk.free_bytes ||
            !is_first_on_disk(response->results.items, directory))
            continue;
        measure(talk, response, directory, &disk);
        if (disk.bytes_per_hour * DISK_FORECAST_HOURS <= disk.free_bytes) continue;
        struct disk_forecast **place = list;
        while (*place != NULL && seconds_left(*place) <= seconds_left(&disk))
            place = &(*place)->next;
        struct disk_forecast *added = talk_get(talk, sizeof(*added));
        if (added == NULL) return;
        *added = disk;
        added->next = *place;
        *place = added;
    }
}

void disk_forecast_describe(const struct disk_forecast *disk, char *out, size_t size_bytes)
{
    char free_text[CLIENT_NUMBER_BYTES], rate[CLIENT_NUMBER_BYTES];
    int64_t minutes = MAX(seconds_left(disk) / 60, 1);
    bool in_hours = minutes >= 120;
    int at = snprintf(
        out, size_bytes,
        "node %d: the log directory \"%.*s\" will be full in about %lld %s: %s are free, and its logs grow by %s an hour",
        disk->broker, VIEW_ARG(disk->directory), (long long)(in_hours ? minutes / 60 : minutes),
        in_hours       ? "hours"
        : minutes == 1 ? "minute"
                       : "minutes",
        client_bytes_text((uint64_t)disk->free_bytes, free_text),
        client_bytes_text((uint64_t)disk->bytes_per_hour, rate));
    for (int i = 0; i < DISK_FORECAST_TOPICS && disk->topics[i].bytes_per_hour > 0 && at >= 0 &&
                    (size_t)at < size_bytes;
         i++)
        at += snprintf(out + at, size_bytes - (size_t)at, "%s%.*s (%s)",
                       i == 0 ? ", most of all " : ", ", VIEW_ARG(disk->topics[i].name),
                       client_bytes_text((uint64_t)disk->topics[i].bytes_per_hour, rate));
    if (at >= 0 && (size_t)at < size_bytes)
        (void)snprintf(out + at, size_bytes - (size_t)at,
                       "; `dohle help disk-full` says how to make room");
}

void disk_forecast_put_json(struct json_writer *w, const struct disk_forecast *list)
{
    JSON_PUT(w, JSON_ARRAY("fillingDisks"));
    for (const struct disk_forecast *disk = list; disk != NULL; disk = disk->next) {
        JSON_PUT(w, JSON_OBJECT(NULL), JSON_INT("broker", disk->broker),
                 JSON_STRING("directory", disk->directory), JSON_INT("freeBytes", disk->free_bytes),
                 JSON_INT("growthBytesPerHour", disk->bytes_per_hour),
                 JSON_INT("fullInSeconds", seconds_left(disk)), JSON_ARRAY("topics"));
        for (int i = 0; i < DISK_FORECAST_TOPICS && disk->topics[i].bytes_per_hour > 0; i++)
            JSON_ELEMENT(w, JSON_STRING("topic", disk->topics[i].name),
                         JSON_INT("growthBytesPerHour", disk->topics[i].bytes_per_hour));
        JSON_PUT(w, JSON_END, JSON_END);
    }
    JSON_PUT(w, JSON_END);
}
