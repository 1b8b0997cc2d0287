/* remote_survey.h - the segments of a whole cluster, by which a store without the cluster's marker
 * can be recognized.
 *
 * Segment ids are random, so a store that has such an object has this cluster's copies. Brokers may
 * have copied to different stores, so the store must have a recent copy of each of them.
 *
 * Pure. Memory: the struct mem of remote_survey_init(), about 300 bytes per segment that is neither
 * deleted nor pruned. */
#pragma once

#include "base/map.h"
#include "core/tier/remote_record.h"

struct remote_survey {
    struct map by_id;
    uint64_t records;
    bool store_marked; /* A broker has seen the marker. */
};

struct remote_sample {
    struct map_node by_id;
    struct remote_partition partition;
    struct remote_segment segment; /* Without its epochs. */
    int32_t broker_id;             /* That copied it. */
    uint64_t order;                /* Of the record that began the copy. */
    /* Private: */
    bool recent;
    uint8_t *custom;
    char topic[];
};

void remote_survey_init(struct remote_survey *survey, struct mem *mem, uint64_t seed);
void remote_survey_free(struct remote_survey *survey);

/* Copies what it needs. False: no memory. */
MUST_USE bool remote_survey_apply(struct remote_survey *survey, const struct remote_record *record);

/* Keep only the last `count` finished segments of each broker. No further record may concern the
 * segments so far. O(n) for each that is kept. */
void remote_survey_prune(struct remote_survey *survey, uint32_t count);

/* The last finished segment of the broker that follows `after`'s; with NULL, of the first broker.
 * NULL: there is none. Valid until the survey is changed. O(n). */
const struct remote_sample *remote_survey_next_broker(const struct remote_survey *survey,
                                                      const struct remote_sample *after);

/* Likewise, the finished segment that the same broker copied before `sample`. */
const struct remote_sample *remote_survey_earlier(const struct remote_survey *survey,
                                                  const struct remote_sample *sample);
