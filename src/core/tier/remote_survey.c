/* remote_survey.c - see remote_survey.h. */
#include "core/tier/remote_survey.h"

void remote_survey_init(struct remote_survey *survey, struct mem *mem, uint64_t seed)
{
    *survey = (struct remote_survey){0};
    map_init(&survey->by_id, mem, seed);
}

static void drop(struct remote_survey *survey, struct remote_sample *sample)
{
    struct mem *mem = survey->by_id.mem;
    struct view custom = sample->segment.custom_metadata;
    map_remove(&survey->by_id, &sample->by_id);
    if (custom.size > 0) mem_put(mem, sample->custom, custom.size);
    mem_put(mem, sample, sizeof(*sample) + sample->partition.topic.size);
}

static void drop_all_but_recent(struct remote_survey *survey)
{
    for (struct map_node *at = map_next(&survey->by_id, NULL), *next = NULL; at != NULL;
         at = next) {
        struct remote_sample *sample = container_of(at, struct remote_sample, by_id);
        next = map_next(&survey->by_id, at);
        if (sample->recent)
            sample->recent = false;
        else
            drop(survey, sample);
    }
}

void remote_survey_free(struct remote_survey *survey)
{
    drop_all_but_recent(survey);
    map_free(&survey->by_id);
}

static bool add(struct remote_survey *survey, const struct remote_record *record)
{
    struct view topic = record->partition.topic;
    struct remote_sample *sample = mem_get(survey->by_id.mem, sizeof(*sample) + topic.size);
    if (sample == NULL) return false;
    *sample = (struct remote_sample){.partition = record->partition,
                                     .segment = record->segment,
                                     .broker_id = record->broker_id,
                                     .order = survey->records++};
    memcpy(sample->topic, topic.data, topic.size);
    sample->partition.topic = view_of(sample->topic, topic.size);
    sample->segment.custom_metadata = VIEW_NULL;
    sample->segment.epochs = NULL;
    sample->segment.epoch_count = 0;
    sample->by_id.key = view_of(&sample->segment.id, sizeof(sample->segment.id));
    if (map_insert(&survey->by_id, &sample->by_id)) return true;
    mem_put(survey->by_id.mem, sample, sizeof(*sample) + topic.size);
    return false;
}

bool remote_survey_apply(struct remote_survey *survey, const struct remote_record *record)
{
    const struct remote_segment *segment = &record->segment;
    struct map_node *node = map_find(&survey->by_id, view_of(&segment->id, sizeof(segment->id)));
    survey->store_marked |= (record->stamp.flags & REMOTE_STAMP_STORE_MARKED) != 0;
    if (node == NULL) return segment->state != REMOTE_COPY_STARTED || add(survey, record);
    struct remote_sample *sample = container_of(node, struct remote_sample, by_id);
    if (segment->state <= sample->segment.state) return true;
    if (segment->state != REMOTE_COPY_FINISHED) {
        drop(survey, sample);
        return true;
    }
    struct view custom = segment->custom_metadata;
    if (custom.size > 0) {
        sample->custom = mem_take(survey->by_id.mem, custom.size);
        if (sample->custom == NULL) return false;
        memcpy(sample->custom, custom.data, custom.size);
        sample->segment.custom_metadata = view_of(sample->custom, custom.size);
    }
    sample->segment.state = REMOTE_COPY_FINISHED;
    return true;
}

/* By ascending broker, and for each from the latest copy to the earliest. */
static bool precedes(const struct remote_sample *a, const struct remote_sample *b)
{
    return a->broker_id != b->broker_id ? a->broker_id < b->broker_id : a->order > b->order;
}

static const struct remote_sample *first_after(const struct remote_survey *survey,
                                               const struct remote_sample *after)
{
    const struct remote_sample *first = NULL;
    for (struct map_node *node = NULL; (node = map_next(&survey->by_id, node)) != NULL;) {
        const struct remote_sample *sample = container_of(node, struct remote_sample, by_id);
        if (sample->segment.state == REMOTE_COPY_FINISHED &&
            (after == NULL || precedes(after, sample)) &&
            (first == NULL || precedes(sample, first)))
            first = sample;
    }
    return first;
}

const struct remote_sample *remote_survey_next_broker(const struct remote_survey *survey,
                                                      const struct remote_sample *after)
{
    if (after == NULL) return first_after(survey, NULL);
    return first_after(survey, &(struct remote_sample){.broker_id = after->broker_id});
}

const struct remote_sample *remote_survey_earlier(const struct remote_survey *survey,
                                                  const struct remote_sample *sample)
{
    const struct remote_sample *next = first_after(survey, sample);
    return next != NULL && next->broker_id == sample->broker_id ? next : NULL;
}

void remote_survey_prune(struct remote_survey *survey, uint32_t count)
{
    for (const struct remote_sample *last = NULL;
         (last = remote_survey_next_broker(survey, last)) != NULL;) {
        const struct remote_sample *sample = last;
        for (uint32_t i = 0; i < count && sample != NULL; i++) {
            struct map_node *node = map_find(&survey->by_id, sample->by_id.key);
            container_of(node, struct remote_sample, by_id)->recent = true;
            sample = remote_survey_earlier(survey, sample);
        }
    }
    drop_all_but_recent(survey);
}
