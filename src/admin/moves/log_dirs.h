/* log_dirs.h - what a DescribeLogDirs response says about a broker's room and replicas. */
#pragma once

#include "admin/talk.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"

typedef struct describe_log_dirs_response log_dirs;
typedef struct describe_log_dirs_response_describe_log_dirs_result log_directory;
typedef struct describe_log_dirs_request_describable_log_dir_topic log_dirs_topic;

/* The requests to one broker. Start those of all brokers before waiting for any. */
struct log_dirs_query;

/* A `count` of -1 lists all topics. The query is in the client's arena, and borrows `topics` until
 * log_dirs_finish(), which must follow. NULL: out of memory, which is reported. */
MUST_USE struct log_dirs_query *log_dirs_start(struct talk *talk,
                                               int32_t broker,
                                               log_dirs_topic *topics,
                                               int32_t count);

/* Waits for the response; may be repeated. NULL: `query` is NULL, or see talk->problem. */
MUST_USE const log_dirs *log_dirs_finish(struct talk *talk, struct log_dirs_query *query);

typedef void log_dirs_visitor(void *context, int32_t broker, struct view topic, int32_t partition);

/* The replicas with damaged ranges, from a finished query. Apache Kafka reports none, and a failure
 * is ignored. */
void log_dirs_each_damaged(const struct log_dirs_query *query,
                           log_dirs_visitor *visit,
                           void *context);

/* Whether it is online and not cordoned. */
bool log_dirs_takes_replicas(const log_directory *directory);

/* Whether a directory from `first` up to it takes replicas and seems to be on the same disk. */
bool log_dirs_shares_disk(const log_directory *first, const log_directory *directory);

/* Whether Dohle reports it as full, hung or slow, whatever its free space. */
bool log_dirs_is_sick(const log_dirs *response, const log_directory *directory);

/* The sum of all listed replicas. */
int64_t log_dirs_used_bytes(const log_dirs *response);

/* Sets the broker's `room_bytes`, `capacity_bytes` and `limited` from its disks and its disk limit.
 * What the response does not tell stays as it is. The response must list all topics. */
struct balance_broker;
void log_dirs_read_room(const log_dirs *response, struct balance_broker *broker);
