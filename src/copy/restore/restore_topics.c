/* restore_topics.c - creates the topics of a restore, and at its end opens them to producers. */
#include "copy/cluster/denied_topics.h"
#include "copy/restore/restore_inside.h"
#include "core/restore.h"
#include "gen/create_partitions_request.h"
#include "gen/create_partitions_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/tags/source_epoch.h"
#include "text/view_text.h"

struct survey {
    struct restore *restore;
    uint32_t count;
};

void restore_refuse_existing(struct copy_job *job, struct view topic)
{
    (void)copy_fail(job, "topic \"%.*s\" exists, and a restore overwrites nothing",
                    VIEW_ARG(topic));
}

void restore_hint_at_existing(const struct restore *restore)
{
    copy_hint(restore->job,
              "use --rename TOPIC=NEW or --exclude-topic TOPIC, or run `dohle topic delete TOPIC`");
    if (restore->state.groups.count > 0)
        copy_hint(restore->job,
                  "to restore only a group's offsets, use --offsets-only --group GROUP");
}

/* Counts the topics that belong to another restore or a mirror. */
static void check_existing(void *context, struct backup_topic *topic, const topic_configs *configs)
{
    struct survey *survey = context;
    struct copy_job *job = survey->restore->job;
    struct view id = brokers_config(configs, VIEW(RESTORE_CONFIG));
    struct restore_topic *own = restore_topic_of(survey->restore, topic);
    if (restore_plan_tail(survey->restore, topic, id)) return;
    own->has_plain_id = own->plain_id.size > 0 && view_equal(id, own->plain_id);
    topic->exists = own->has_plain_id || view_equal(id, backup_config(topic, RESTORE_CONFIG));
    if (topic->exists || restore_plan_adoption(survey->restore, topic, configs)) return;
    survey->count++;
    if (view_skip(&id, RESTORE_MIRROR_PREFIX))
        restore_refuse_existing(job, topic->target);
    else if (survey->restore->choice.accepts_loss &&
             view_skip(&id, view_string(view_format(&survey->restore->arena, "%s --accept-loss/",
                                                    survey->restore->option))))
        (void)copy_fail(
            job, "topic \"%.*s\" belongs to an unfinished restore that accepted another loss",
            VIEW_ARG(topic->target));
    else
        (void)copy_fail(
            job,
            "topic \"%.*s\" belongs to another unfinished restore; to resume that one, repeat its command with %s",
            VIEW_ARG(topic->target),
            view_string(backup_copy(&survey->restore->arena, view_until(&id, '/'))));
}

static enum copy_result find_existing(struct restore *restore)
{
    struct survey survey = {restore, 0};
    backup_foreach (topic, restore->state.topics)
        restore_topic_of(restore, topic)->adoption.state = ADOPTION_NONE;
    enum copy_result result =
        brokers_describe(&restore->brokers, -1, &restore->state, check_existing, &survey);
    if (result == COPY_OK) result = restore_check_adoptions(restore);
    if (result == COPY_OK) result = restore_check_tails(restore);
    if (survey.count == 0) return result;
    if (result != COPY_FAILED) restore_hint_at_existing(restore);
    return COPY_FAILED;
}

static void hint_at_option(struct copy_job *job, int16_t error, struct view message)
{
    if (error == KAFKA_INVALID_REPLICATION_FACTOR)
        copy_hint(job, "start more brokers, or use --replication-factor N");
    else if (error == KAFKA_INVALID_CONFIG && message.size > 0 &&
             strstr((const char *)backup_copy(&job->arena, message).data, RESTORE_CONFIG) != NULL)
        copy_hint(job, "this needs a cluster whose nodes all run Dohle");
    else if (error == KAFKA_INVALID_CONFIG)
        copy_hint(job, RESTORE_CONFIG_HINT);
}

/* Another default in this cluster must not delete records that the source would have kept. */
static void keep_source_defaults(struct arena *arena,
                                 struct backup_topic *topic,
                                 const struct create_topics_response_creatable_topic_result *result)
{
    backup_foreach (inherited, topic->defaults) {
        bool needed = !inherited->value.null && backup_value(&topic->configs, inherited->name).null;
        backup_foreach (config, result->configs)
            if (view_equal(config->name, inherited->name) &&
                view_equal(config->value, inherited->value))
                needed = false;
        if (needed) backup_set(arena, &topic->configs, inherited->name, inherited->value);
    }
}

enum creation { CREATION_VALIDATE, CREATION_EXECUTE };

static enum copy_result create(struct brokers *brokers,
                               struct arena *arena,
                               struct backup_topic *topic,
                               enum creation creation)
{
    struct create_topics_request_creatable_topic wanted = {
        topic->target, (int32_t)topic->partitions.count,
        .replication_factor = (int16_t)topic->replication_factor};
    struct create_topics_request request = {.topics.items = &wanted,
                                            .topics.count = 1,
                                            .timeout_ms = brokers->talk.timeout_ms / 10 * 9,
                                            .validate_only = creation == CREATION_VALIDATE};
    BACKUP_ARRAY(&brokers->talk.arena, wanted.configs.items, topic->configs.count);
    backup_foreach (config, topic->configs)
        wanted.configs.items[wanted.configs.count++] =
            (struct create_topics_request_creatable_topic_config){config->name,
                                                                  .value = config->value};
    uint8_t tags[SOURCE_EPOCH_AT_CREATION_TAGS_BYTES];
    backup_foreach (config, wanted.configs)
        if (view_is(config->name, RESTORE_CONFIG))
            config->tags = source_epoch_at_creation_write(topic->source_epoch, tags);
    const struct create_topics_response *response =
        brokers_ask(brokers, -1, &wire_create_topics_request, &request, 7);
    if (response == NULL || response->topics.count != 1) return COPY_RETRY;
    const struct create_topics_response_creatable_topic_result *in = response->topics.items;
    enum copy_result result = brokers_check(brokers, in->error_code, in->error_message,
                                            "create topic \"%.*s\"", VIEW_ARG(topic->target));
    hint_at_option(brokers->job, in->error_code, in->error_message);
    if (result == COPY_OK && creation == CREATION_VALIDATE) keep_source_defaults(arena, topic, in);
    topic->exists = result == COPY_OK && creation == CREATION_EXECUTE;
    return result;
}

static enum copy_result refuse_denied(struct restore *restore)
{
    denied_topics denied;
    enum copy_result result = denied_topics_find(&restore->brokers, &restore->state, &denied);
    if (result == COPY_OK)
        result = denied_topics_explain(&restore->brokers, &restore->state, &denied);
    if (result != COPY_OK) return result;
    backup_foreach (topic, denied) {
        if (topic->problem == NULL) continue;
        (void)copy_fail(restore->job, "could not restore topic \"%.*s\": %s", VIEW_ARG(topic->name),
                        topic->problem);
        result = COPY_FAILED;
    }
    return result;
}

enum copy_result restore_await_topics(void *context)
{
    struct restore *restore = context;
    enum copy_result result = refuse_denied(restore);
    backup_foreach (topic, restore->state.topics)
        if (result == COPY_OK && talk_find_partition(&restore->brokers.talk, topic->target,
                                                     (int32_t)topic->partitions.count - 1) == NULL)
            result = brokers_later(&restore->brokers, "topic \"%.*s\" is not in the metadata yet",
                                   VIEW_ARG(topic->target));
    return result;
}

static enum copy_result create_all(struct restore *restore, enum creation creation)
{
    enum copy_result result = find_existing(restore);
    if (result == COPY_OK) result = refuse_denied(restore);
    if (result == COPY_OK && creation == CREATION_EXECUTE) result = restore_adopt_topics(restore);
    if (result == COPY_OK && creation == CREATION_EXECUTE) result = restore_lock_tails(restore);
    backup_foreach (topic, restore->state.topics)
        if (result == COPY_OK && !topic->exists &&
            restore_adoption_of(restore, topic)->state == ADOPTION_NONE)
            result = create(&restore->brokers, &restore->arena, topic, creation);
    return result;
}

enum copy_result restore_check_topics(void *context)
{
    struct restore *restore = context;
    struct copy_job *job = restore->job;
    enum copy_result result = create_all(restore, CREATION_VALIDATE);
    if (result != COPY_OK ||
        (job->options.topic_config.count == 0 && job->options.replication_factor == 0))
        return result;
    backup_foreach (topic, restore->state.topics)
        if (topic->exists)
            copy_warn(job, "topic \"%.*s\" keeps the configs and replicas that it was created with",
                      VIEW_ARG(topic->target));
    return result;
}

/* Continues a restore without --accept-loss, if that has stopped before the holes. */
static enum copy_result take_over(struct restore *restore, struct backup_topic *topic)
{
    struct backup_state one = {.topics.items = topic, .topics.count = 1};
    struct offset_rows rows = brokers_rows(&restore->brokers, &one);
    brokers_list_offsets(&restore->brokers, &rows, OFFSETS_END);
    enum copy_result result = brokers_check_rows(&restore->brokers, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        const struct holes *holes =
            &restore_topic_of(restore, topic)->partitions[row->partition].holes;
        if (holes->ranges.count == 0 || row->end <= holes->ranges.items[0].start) continue;
        (void)copy_fail(restore->job, "%.*s-%d already has records that the archive has lost since",
                        VIEW_ARG(row->topic), row->partition);
        copy_hint(restore->job,
                  "resume without --accept-loss, or restore a second copy with --rename TOPIC=NEW");
        return COPY_FAILED;
    }
    return brokers_set_restore_id(&restore->brokers, &one, backup_config(topic, RESTORE_CONFIG));
}

enum copy_result restore_create_topics(void *context)
{
    struct restore *restore = context;
    enum copy_result result = create_all(restore, CREATION_EXECUTE);
    backup_foreach (topic, restore->state.topics)
        if (result == COPY_OK && restore_topic_of(restore, topic)->has_plain_id)
            result = take_over(restore, topic);
    return result;
}

enum copy_result restore_create_topic(struct brokers *brokers,
                                      struct arena *arena,
                                      struct backup_topic *topic)
{
    enum copy_result result = create(brokers, arena, topic, CREATION_VALIDATE);
    return result == COPY_OK ? create(brokers, arena, topic, CREATION_EXECUTE) : result;
}

/* The second request also has the defaults that the first has added. */
enum copy_result restore_validate_topic(struct brokers *brokers,
                                        struct arena *arena,
                                        struct backup_topic *topic)
{
    enum copy_result result = create(brokers, arena, topic, CREATION_VALIDATE);
    return result == COPY_OK ? create(brokers, arena, topic, CREATION_VALIDATE) : result;
}

enum copy_result restore_add_partitions(struct brokers *brokers, const struct backup_topic *topic)
{
    struct create_partitions_request_create_partitions_topic wanted = {
        topic->target, (int32_t)topic->partitions.count, .assignments.count = -1};
    struct create_partitions_request request = {.topics.items = &wanted,
                                                .topics.count = 1,
                                                .timeout_ms = brokers->talk.timeout_ms / 10 * 9};
    const struct create_partitions_response *response =
        brokers_ask(brokers, -1, &wire_create_partitions_request, &request, 3);
    if (response == NULL || response->results.count != 1) return COPY_RETRY;
    /* The metadata may not show yet that it has them. */
    if (response->results.items->error_code == KAFKA_INVALID_PARTITIONS) return COPY_OK;
    return brokers_check(brokers, response->results.items->error_code,
                         response->results.items->error_message, "add partitions to topic \"%.*s\"",
                         VIEW_ARG(topic->target));
}

enum copy_result restore_open_topics(void *context)
{
    struct restore *restore = context;
    return brokers_set_restore_id(&restore->brokers, &restore->state, VIEW_NULL);
}
