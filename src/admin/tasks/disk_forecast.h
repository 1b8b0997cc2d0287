/* disk_forecast.h - the disks that their logs will fill soon, and the topics that grow most there.
 *
 * It assumes that each log goes on growing as its broker has measured (gen/tags/log_growth.h).
 * Everything is allocated in the talk's arena. */
#pragma once

#include "admin/talk.h"
#include "gen/describe_log_dirs_response.h"
#include "text/json_writer.h"

#define DISK_FORECAST_HOURS  24
#define DISK_FORECAST_TOPICS 3

struct disk_forecast {
    struct disk_forecast *next; /* The soonest first. */
    int32_t broker;
    struct view directory; /* The first log directory on the disk. */
    int64_t free_bytes, bytes_per_hour;
    struct disk_forecast_topic {
        struct view name;
        int64_t bytes_per_hour;     /* 0: unused. */
    } topics[DISK_FORECAST_TOPICS]; /* The fastest of those that the user may describe. */
};

typedef struct describe_log_dirs_response_describe_log_dirs_result disk_directory;
typedef struct describe_log_dirs_response_describe_log_dirs_topic disk_topic;

/* Whether two directories of one response seem to be on the same file system. */
bool disk_forecast_is_same_disk(const disk_directory *one, const disk_directory *other);

/* The bytes per hour of a topic in a response to LOG_GROWTH_REQUEST. */
int64_t disk_forecast_growth_of(const disk_topic *topic);

/* Adds the disks of such a response that will be full within DISK_FORECAST_HOURS. Apache Kafka and
 * release 0.7.0 report no growth. */
void disk_forecast_add(struct talk *talk,
                       struct disk_forecast **list,
                       int32_t broker,
                       const struct describe_log_dirs_response *response);

/* One line, without a newline. */
void disk_forecast_describe(const struct disk_forecast *disk, char *out, size_t size_bytes);

/* Writes the array `fillingDisks`. */
void disk_forecast_put_json(struct json_writer *w, const struct disk_forecast *list);
