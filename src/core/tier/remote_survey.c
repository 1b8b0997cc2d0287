/* remote_survey.c - see remote_survey.h. */
#include "core/tier/remote_survey.h"

void remote_survey_init(struct remote_survey *survey, struct mem *mem, uint64_t seed)
{
    *survey = (struct remote_survey){0};
    map_init(&survey->by_id, mem, seed);
    arena_init(&survey->arena, mem, 0);
}

void remote_survey_free(struct remote_survey *survey)
{
    map_free(&survey->by_id);
    arena_free(&survey->arena);
}

static bool add(struct remote_survey *survey, const struct remote_record *record)
{
    struct remote_sample *sample = arena_get(&survey->arena, sizeof(*sample));
    if (sample == NULL) return false;
    *sample = (struct remote_sample){.partition = record->partition,
                                     .segment = record->segment,
                                     .broker_id = record->broker_id,
                                     .order = survey->records++};
    sample->partition.topic = arena_copy(&survey->arena, record->partition.topic);
    sample->segment.custom_metadata = VIEW_NULL;
    sample->segment.epochs = NULL;
    sample->segment.epoch_count = 0;
    sample->by_id.key = view_of(&sample->segment.id, sizeof(sample->segment.id));
    return !survey->arena.failed && map_insert(&survey->by_id, &sample->by_id);
}

bool remote_survey_apply(struct remote_survey *survey, const struct remote_record *record)
{
    const struct remote_segment *segment = &record->segment;
    struct map_node *node = map_find(&survey->by_id, view_of(&segment->id, sizeof(segment->id)));
    survey->store_marked |= (record->stamp.flags & REMOTE_STAMP_STORE_MARKED) != 0;
    if (node == NULL) return segment->state != REMOTE_COPY_STARTED || add(survey, record);
    struct remote_sample *sample = container_of(node, struct remote_sample, by_id);
    if (segment->state <= sample->segment.state) return true;
    if (segment->state == REMOTE_COPY_FINISHED)
        sample->segment.custom_metadata = arena_copy(&survey->arena, segment->custom_metadata);
    sample->segment.state = segment->state;
    return !survey->arena.failed;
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
