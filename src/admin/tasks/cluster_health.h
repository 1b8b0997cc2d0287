/* cluster_health.h - whether every broker, voter and replica is in sync and can write.
 *
 * Some faults show only as a lack of progress. So each check takes a first sample, polls until it
 * has seen progress or the time is up, and then reports. No check compares wall clocks.
 *
 * Everything is allocated in the talk's arena. */
#pragma once

#include "admin/tasks/cluster_problems.h"
#include "admin/tasks/cluster_state.h"
#include "admin/tasks/cluster_stop.h"
#include "admin/tasks/disk_forecast.h"
#include "admin/tasks/replication.h"
#include "text/out.h"

#define CLUSTER_HEALTH_KEPT_MAX  50
#define CLUSTER_HEALTH_NOTES_MAX 9

struct health_broker;
struct health_doubt;
struct health_min_isr;

struct health_voter {
    int32_t id;
    bool is_reliable; /* It follows the leader, and could take its place. */
};

/* The order of the problems: causes, then what clients notice, then missing redundancy. */
enum health_rank {
    HEALTH_NODE, /* A broker, a disk or the quorum, or a check that has failed. */
    HEALTH_LOST,
    HEALTH_OFFLINE,
    HEALTH_NO_WRITES, /* With acks=all. */
    HEALTH_REPLICA,   /* Any other problem that a broker reports about a replica. */
    HEALTH_UNDER_REPLICATED,
    HEALTH_REASSIGNED,
};

struct health {
    struct talk *talk;
    int32_t only_broker;                      /* See cluster_health_check(). */
    char texts[CLUSTER_HEALTH_KEPT_MAX][700]; /* Of the first problems, by rank. */
    enum health_rank ranks[CLUSTER_HEALTH_KEPT_MAX];
    struct cluster_problems named;    /* One report for each name among the problems and notes. */
    struct cluster_problems reported; /* By the brokers. */
    char notes[CLUSTER_HEALTH_NOTES_MAX][700]; /* The first of what does not fail it. */
    int note_count;
    struct coverage coverage;
    struct replication replication;
    int problems, partitions, offline, under_replicated, under_min_isr;
    int stalled;                      /* Partitions that commit nothing. */
    bool leader_moved;                /* A broker no longer leads what the metadata says. */
    int unavailable, set_aside_count; /* Leaders that return errors; -stray entries. */
    uint64_t set_aside_bytes;
    struct health_broker *brokers; /* The registered ones. */
    int32_t broker_count;
    struct disk_forecast *filling_disks;
    struct view *fragile_topics; /* That can spare no broker. */
    int32_t fragile_count;
    struct cluster_stop stop;

    /* For the checks. */
    bool restricted;                                              /* The cluster may have ACLs. */
    const struct describe_quorum_response_partition_data *quorum; /* NULL: unknown. */
    struct health_voter *voters;
    int32_t voter_count;
    struct health_min_isr *min_isr;
    struct health_doubt *doubts;
    uint32_t doubt_count, doubt_capacity;
};

/* Runs the checks on a talk that has a deadline. With `only_broker` >= 0, only that broker's disks
 * are checked. True: there is no problem. */
bool cluster_health_check(struct talk *talk, int32_t only_broker, struct health *out);

/* Runs all checks, and sets `out->stop`. True: the node may be stopped, whatever other problems the
 * cluster has. */
bool cluster_health_check_without(struct talk *talk, int32_t node, struct health *out);

/* Checks only the quorum, and adds its problems to `list`, which has the brokers' reports. It waits
 * a few seconds at most, and reports no error. If it may not check the quorum, it adds a gap to
 * `list->coverage`. False: no memory. */
MUST_USE bool cluster_health_check_quorum(struct talk *talk, struct cluster_problems *list);

/* Appends the result as a line of JSON, while the talk is still open. */
void cluster_health_put_json(struct out *out, const struct health *health);

/* ---- for the checks -------------------------------------------------------------------------- */

/* Counts a problem, and keeps its text if that is among the first by rank. */
PRINTF(3, 4)
void cluster_health_problem(struct health *health, enum health_rank rank, const char *format, ...);

PRINTF(2, 3) void cluster_health_note(struct health *health, const char *format, ...);

/* A replica may fail although it is in the ISR. Broker -1: it is not known which one. */
void cluster_health_doubt(struct health *health,
                          struct view topic,
                          int32_t partition,
                          int32_t broker);

/* Only for cluster_stop_examine(). */
bool cluster_health_has_doubt(const struct health *health,
                              struct view topic,
                              int32_t partition,
                              int32_t broker);

/* After the brokers were sampled. A value that cannot be read is 0. It is not limited to the number
 * of replicas. */
void cluster_health_min_isr_load(struct health *health);
int32_t cluster_health_min_isr_of(const struct health *health, struct view topic, int32_t leader);

/* Connect to each broker, and sample its disks and the partitions that it leads. */
void cluster_health_brokers_sample(struct health *health);

/* Ask all brokers that are unfenced and have responded so far, and visit their responses. */
typedef void health_visitor(struct health *health, int32_t broker, const void *response);
void cluster_health_brokers_ask(struct health *health,
                                struct talk_question question,
                                health_visitor *visit);

/* Sample again what is still in doubt. True if something remains so. */
bool cluster_health_brokers_poll(struct health *health);

void cluster_health_brokers_report_disks(struct health *health);
void cluster_health_brokers_report_partitions(struct health *health, int64_t observed_ms);

/* Is this broker missing from the list of brokers, fenced, unreachable or silent? False if the
 * brokers could not be listed. */
bool cluster_health_brokers_is_gone(const struct health *health, int32_t id);

bool cluster_health_brokers_has(const struct health *health, int32_t id);

/* Does it respond to this user's DescribeLogDirs? */
bool cluster_health_brokers_lists_logs(const struct health *health, int32_t id);

/* Is one of its log directories full or hung? */
bool cluster_health_brokers_cannot_write(const struct health *health, int32_t id);

/* Has this node, as a broker, reported the condition of its directories? */
bool cluster_health_brokers_know_disks(const struct health *health, int32_t node_id);

static inline bool cluster_health_has_id(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++)
        if (ids[i] == id) return true;
    return false;
}

/* For a message's array of node ids. */
#define HAS_ID(list, id) cluster_health_has_id((list).items, (list).count, id)

/* A problem that has been counted has this name. */
void cluster_health_name(struct health *health, enum problem problem);
