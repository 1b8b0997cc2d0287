/* group_describe.c - `dohle group describe`: state, members with what they hold, offsets and lag.
 */
#include "cli/client/talk.h"

#include "base/bytes.h"
#include "cli/admin/group_share_offsets.h"
#include "core/join.h"

#include "gen/consumer_group_describe_request.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/consumer_protocol_assignment.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "gen/metadata_response.h"
#include "gen/share_group_describe_request.h"
#include "gen/share_group_describe_response.h"
#include "gen/streams_group_describe_request.h"
#include "gen/streams_group_describe_response.h"

/* A member of any type of group. */
struct member {
    struct view id, instance, client_id, host;
    struct view assignment; /* A ConsumerProtocolAssignment; null: see `held`. */
    const struct consumer_group_describe_response_member *held;
    const struct share_group_describe_response_assignment *shared;
    const struct streams_group_describe_response_assignment *tasks;
    const struct streams_group_describe_response_topology *topology;
};

struct description {
    struct view type, state, protocol;
    int32_t epoch; /* -1: a classic group does not tell. */
    struct member *members;
    uint32_t count;
    int32_t coordinator;
    struct group_offsets offsets;
    int64_t *lags; /* Of a share group, whose records are acknowledged in any order; else NULL. */
};

/* ---- asking -----------------------------------------------------------------------------------
 */

static int16_t classic_error(const void *answer)
{
    const struct describe_groups_response *described = answer;
    return described->groups.count == 1 ? described->groups.items[0].error_code
                                        : (int16_t)KAFKA_NONE;
}

static int16_t consumer_error(const void *answer)
{
    const struct consumer_group_describe_response *described = answer;
    return described->groups.count == 1 ? described->groups.items[0].error_code
                                        : (int16_t)KAFKA_NONE;
}

static int16_t share_error(const void *answer)
{
    const struct share_group_describe_response *described = answer;
    return described->groups.count == 1 ? described->groups.items[0].error_code
                                        : (int16_t)KAFKA_NONE;
}

static int16_t streams_error(const void *answer)
{
    const struct streams_group_describe_response *described = answer;
    return described->groups.count == 1 ? described->groups.items[0].error_code
                                        : (int16_t)KAFKA_NONE;
}

/* 1: described, 0: not of this kind, -1: said. */
static int describe_classic(struct talk *talk,
                            struct dial *dial,
                            const char *group,
                            struct description *out)
{
    struct view name = view_of_string(group);
    struct describe_groups_request *ask = talk_new(talk, &wire_describe_groups_request);
    if (ask == NULL) return -1;
    ask->groups.items = &name;
    ask->groups.count = 1;
    const struct describe_groups_response *answer = talk_ask(
        talk, dial, &(struct talk_question){&wire_describe_groups_request, ask, 6, classic_error});
    if (answer == NULL || answer->groups.count != 1) return -1;
    const struct describe_groups_response_described_group *found = &answer->groups.items[0];
    if (found->error_code == KAFKA_GROUP_ID_NOT_FOUND || view_is(found->group_state, "Dead"))
        return 0;
    if (found->error_code != KAFKA_NONE) {
        (void)talk_fail(talk, "could not describe the group", found->error_code);
        return -1;
    }
    *out = (struct description){
        .type = VIEW("classic"),
        .state = found->group_state,
        .protocol = found->protocol_data,
        .epoch = -1,
        .members = talk_get(talk, (size_t)MAX(found->members.count, 0) * sizeof(struct member)),
    };
    if (out->members == NULL) return -1;
    for (int32_t i = 0; i < found->members.count; i++)
        out->members[out->count++] = (struct member){
            .id = found->members.items[i].member_id,
            .instance = found->members.items[i].group_instance_id,
            .client_id = found->members.items[i].client_id,
            .host = found->members.items[i].client_host,
            .assignment = found->members.items[i].member_assignment,
        };
    return 1;
}

/* The response of a group type's describe API. Otherwise NULL, and `*result` is 0 or -1 as above.
 */
static const void *request_typed(struct talk *talk,
                                 struct dial *dial,
                                 const struct talk_question *question,
                                 int *result)
{
    int16_t key = question->request->api_key;
    bool served = dial->apis[key].max >= MAX(dial->apis[key].min, question->request->version_min);
    const void *response = served ? talk_ask(talk, dial, question) : NULL;
    *result = served ? -1 : 0;
    if (response == NULL || question->error(response) == KAFKA_NONE) return response;
    int16_t error = question->error(response);
    if (error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_UNSUPPORTED_VERSION)
        *result = 0;
    else
        (void)talk_fail(talk, "could not describe the group", error);
    return NULL;
}

/* The fields that the three responses have in common. */
#define TYPED_DESCRIPTION(talk, name, of)                                                          \
    ((struct description){                                                                         \
        .type = VIEW(name),                                                                        \
        .state = (of)->group_state,                                                                \
        .protocol = (of)->assignor_name,                                                           \
        .epoch = (of)->group_epoch,                                                                \
        .count = (uint32_t)(of)->members.count,                                                    \
        .members = talk_get(talk, (size_t)(of)->members.count * sizeof(struct member)),            \
    })
#define MEMBER_NAMES(of)                                                                           \
    .id = (of)->member_id, .client_id = (of)->client_id, .host = (of)->client_host

static int describe_consumer(struct talk *talk,
                             struct dial *dial,
                             struct view id,
                             struct description *out)
{
    struct consumer_group_describe_request in = {.group_ids.items = &id, .group_ids.count = 1};
    int result;
    const struct consumer_group_describe_response *response = request_typed(
        talk, dial,
        &(struct talk_question){&wire_consumer_group_describe_request, &in, 1, consumer_error},
        &result);
    if (response == NULL || response->groups.count != 1) return result;
    const struct consumer_group_describe_response_described_group *found = response->groups.items;
    *out = TYPED_DESCRIPTION(talk, "consumer", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct consumer_group_describe_response_member *member = &found->members.items[i];
        out->members[i] =
            (struct member){MEMBER_NAMES(member), .instance = member->instance_id, .held = member};
    }
    return out->members == NULL ? -1 : 1;
}

static int describe_share(struct talk *talk,
                          struct dial *dial,
                          struct view id,
                          struct description *out)
{
    struct share_group_describe_request in = {.group_ids.items = &id, .group_ids.count = 1};
    int result;
    const struct share_group_describe_response *response = request_typed(
        talk, dial,
        &(struct talk_question){&wire_share_group_describe_request, &in, 1, share_error}, &result);
    if (response == NULL || response->groups.count != 1) return result;
    const struct share_group_describe_response_described_group *found = response->groups.items;
    *out = TYPED_DESCRIPTION(talk, "share", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct share_group_describe_response_member *member = &found->members.items[i];
        out->members[i] = (struct member){MEMBER_NAMES(member), .instance = VIEW_NULL,
                                          .shared = &member->assignment};
    }
    return out->members == NULL ? -1 : 1;
}

static int describe_streams(struct talk *talk,
                            struct dial *dial,
                            struct view id,
                            struct description *out)
{
    struct streams_group_describe_request in = {.group_ids.items = &id, .group_ids.count = 1};
    int result;
    const struct streams_group_describe_response *response = request_typed(
        talk, dial,
        &(struct talk_question){&wire_streams_group_describe_request, &in, 1, streams_error},
        &result);
    if (response == NULL || response->groups.count != 1) return result;
    const struct streams_group_describe_response_described_group *found = response->groups.items;
    *out = TYPED_DESCRIPTION(talk, "streams", found);
    for (uint32_t i = 0; out->members != NULL && i < out->count; i++) {
        const struct streams_group_describe_response_member *member = &found->members.items[i];
        out->members[i] =
            (struct member){MEMBER_NAMES(member), .instance = member->instance_id,
                            .tasks = &member->assignment, .topology = found->topology};
    }
    return out->members == NULL ? -1 : 1;
}

/* ---- what members hold ------------------------------------------------------------------------
 */

typedef void (*each_held)(void *context, struct view topic, int32_t partition);

static void each_of_bytes(struct talk *talk, struct view bytes, each_held each, void *context)
{
    struct consumer_protocol_assignment in;
    struct reader reader;
    int16_t version;
    if (bytes.size < 2) return;
    version = (int16_t)load_be16(bytes.data);
    version = MAX(0, MIN(version, wire_consumer_protocol_assignment.version_max));
    reader = reader_of(view_of(bytes.data + 2, bytes.size - 2));
    if (!wire_decode(&reader, wire_form(&wire_consumer_protocol_assignment, version), &talk->arena,
                     &in))
        return; /* Another protocol's, or damaged: nothing can be told. */
    for (int32_t i = 0; i < in.assigned_partitions.count; i++)
        for (int32_t j = 0; j < in.assigned_partitions.items[i].partitions.count; j++)
            each(context, in.assigned_partitions.items[i].topic,
                 in.assigned_partitions.items[i].partitions.items[j]);
}

/* A subtopology has as many tasks as its largest input, so a smaller one lacks some partitions. */
static void each_input(struct talk *talk,
                       struct view topic,
                       const struct streams_group_describe_response_task_ids *tasks,
                       each_held each,
                       void *context)
{
    for (int32_t t = 0; t < talk->metadata->topics.count; t++) {
        if (!view_equal(talk->metadata->topics.items[t].name, topic)) continue;
        for (int32_t p = 0; p < tasks->partitions.count; p++)
            if (tasks->partitions.items[p] < talk->metadata->topics.items[t].partitions.count)
                each(context, topic, tasks->partitions.items[p]);
    }
}

static void each_of_tasks(struct talk *talk,
                          const struct member *member,
                          each_held each,
                          void *context)
{
    for (int32_t s = 0; s < member->topology->subtopologies.count; s++) {
        const struct streams_group_describe_response_subtopology *sub =
            &member->topology->subtopologies.items[s];
        for (int32_t a = 0; a < member->tasks->active_tasks.count; a++) {
            const struct streams_group_describe_response_task_ids *tasks =
                &member->tasks->active_tasks.items[a];
            if (!view_equal(tasks->subtopology_id, sub->subtopology_id)) continue;
            for (int32_t i = 0; i < sub->source_topics.count; i++)
                each_input(talk, sub->source_topics.items[i], tasks, each, context);
            for (int32_t i = 0; i < sub->repartition_source_topics.count; i++)
                each_input(talk, sub->repartition_source_topics.items[i].name, tasks, each,
                           context);
        }
    }
}

static void each_partition(struct talk *talk,
                           const struct member *member,
                           each_held each,
                           void *context)
{
    if (member->topology != NULL) each_of_tasks(talk, member, each, context);
    for (int32_t i = 0; member->shared != NULL && i < member->shared->topic_partitions.count; i++) {
        const struct share_group_describe_response_topic_partitions *topic =
            &member->shared->topic_partitions.items[i];
        for (int32_t j = 0; j < topic->partitions.count; j++)
            each(context, topic->topic_name, topic->partitions.items[j]);
    }
    if (member->held == NULL) {
        each_of_bytes(talk, member->assignment, each, context);
        return;
    }
    const struct consumer_group_describe_response_assignment *held = &member->held->assignment;
    for (int32_t i = 0; i < held->topic_partitions.count; i++)
        for (int32_t j = 0; j < held->topic_partitions.items[i].partitions.count; j++)
            each(context, held->topic_partitions.items[i].topic_name,
                 held->topic_partitions.items[i].partitions.items[j]);
}

/* Who holds a partition. */
struct holder {
    const struct group_offset *of;
    bool found;
};

static void is_held(void *context, struct view topic, int32_t partition)
{
    struct holder *holder = context;
    holder->found = holder->found ||
                    (partition == holder->of->partition && view_equal(topic, holder->of->topic));
}

static const struct member *holder_of(struct talk *talk,
                                      const struct description *description,
                                      const struct group_offset *offset)
{
    for (uint32_t i = 0; i < description->count; i++) {
        struct holder holder = {.of = offset};
        each_partition(talk, &description->members[i], is_held, &holder);
        if (holder.found) return &description->members[i];
    }
    return NULL;
}

/* ---- telling ----------------------------------------------------------------------------------
 */

struct listing {
    struct out *out;
    bool json, any;
};

static void put_held(void *context, struct view topic, int32_t partition)
{
    struct listing *listing = context;
    if (listing->json) {
        out_text(listing->out, listing->any ? ",{\"topic\":" : "{\"topic\":");
        out_quoted(listing->out, topic);
        out_format(listing->out, ",\"partition\":%d}", partition);
    } else {
        out_text(listing->out, listing->any ? " " : "  holds ");
        out_escaped(listing->out, topic);
        out_format(listing->out, "-%d", partition);
    }
    listing->any = true;
}

static void put_task_list(struct talk *talk,
                          const char *role,
                          const struct streams_group_describe_response_task_ids *items,
                          int32_t count)
{
    struct out *out = &talk->cli->out;
    bool json = cli_has(talk->cli, "json"), first = true;
    const char *separator = json ? "," : " ";
    if (json || count > 0) out_format(out, json ? ",\"%sTasks\":[" : "  %s tasks ", role);
    for (int32_t i = 0; i < count; i++)
        for (int32_t p = 0; p < items[i].partitions.count; p++, first = false) {
            struct view task = JOIN(&talk->arena, items[i].subtopology_id, VIEW("_"),
                                    join_number(&talk->arena, items[i].partitions.items[p]));
            if (!first) out_text(out, separator);
            (json ? out_quoted : out_escaped)(out, task);
        }
    if (json) out_char(out, ']');
}

static void put_tasks(struct talk *talk,
                      const struct streams_group_describe_response_assignment *of)
{
    if (of == NULL) return;
    put_task_list(talk, "active", of->active_tasks.items, of->active_tasks.count);
    put_task_list(talk, "standby", of->standby_tasks.items, of->standby_tasks.count);
}

/* -1: unknown. */
static long long lag_of(const struct description *d, uint32_t i)
{
    const struct group_offset *offset = &d->offsets.items[i];
    if (offset->error != KAFKA_NONE) return -1;
    return d->lags != NULL ? d->lags[i] : MAX(offset->found - offset->committed, 0);
}

static void text_offsets(struct talk *talk, const struct description *d)
{
    struct out *out = &talk->cli->out;
    if (d->offsets.count > 0)
        out_text(out,
                 "offsets: TOPIC-PARTITION, CURRENT-OFFSET, LOG-END-OFFSET, LAG, CONSUMER-ID\n");
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct group_offset *offset = &d->offsets.items[i];
        const struct member *holder = d->lags != NULL ? NULL : holder_of(talk, d, offset);
        out_text(out, "  ");
        out_escaped(out, offset->topic);
        out_format(out, "-%d", offset->partition);
        out_column(out, 40);
        out_format(out, " %lld", (long long)offset->committed);
        if (lag_of(d, i) >= 0)
            out_format(out, "  %lld  %lld", (long long)offset->found, lag_of(d, i));
        else
            out_text(out, "  -  -");
        if (holder != NULL) {
            out_text(out, "  ");
            out_escaped(out, holder->id);
        }
        out_char(out, '\n');
    }
}

static void text(struct talk *talk, const char *group, const struct description *d)
{
    struct out *out = &talk->cli->out;
    out_text(out, "group ");
    out_literal(out, view_of_string(group));
    out_text(out, ": ");
    out_escaped(out, d->type);
    out_text(out, ", ");
    out_escaped(out, d->state);
    if (d->epoch >= 0) out_format(out, ", epoch %d", d->epoch);
    if (d->protocol.size > 0) {
        out_text(out, ", assignor ");
        out_escaped(out, d->protocol);
    }
    out_format(out, ", coordinator %d\n", d->coordinator);
    out_format(out, "members: %u\n", d->count);
    for (uint32_t i = 0; i < d->count; i++) {
        const struct member *member = &d->members[i];
        struct listing listing = {.out = out};
        out_text(out, "  ");
        out_escaped(out, member->id);
        if (!member->instance.null) {
            out_text(out, " (static ");
            out_escaped(out, member->instance);
            out_char(out, ')');
        }
        out_char(out, ' ');
        out_escaped(out, member->host);
        each_partition(talk, member, put_held, &listing);
        put_tasks(talk, member->tasks);
        out_char(out, '\n');
    }
    text_offsets(talk, d);
}

static void json_view(struct out *out, const char *name, struct view value)
{
    out_format(out, "\"%s\":", name);
    if (value.null)
        out_text(out, "null");
    else
        out_quoted(out, value);
}

static void json_members(struct talk *talk, const struct description *d)
{
    struct out *out = &talk->cli->out;
    for (uint32_t i = 0; i < d->count; i++) {
        const struct member *member = &d->members[i];
        struct listing listing = {.out = out, .json = true};
        out_text(out, i > 0 ? ",{" : "{");
        json_view(out, "member", member->id);
        out_char(out, ',');
        json_view(out, "instance", member->instance);
        out_char(out, ',');
        json_view(out, "client", member->client_id);
        out_char(out, ',');
        json_view(out, "host", member->host);
        out_text(out, ",\"partitions\":[");
        each_partition(talk, member, put_held, &listing);
        out_char(out, ']');
        put_tasks(talk, member->tasks);
        out_char(out, '}');
    }
}

static void json(struct talk *talk, const char *group, const struct description *d)
{
    struct out *out = &talk->cli->out;
    out_char(out, '{');
    json_view(out, "group", view_of_string(group));
    out_char(out, ',');
    json_view(out, "type", d->type);
    out_char(out, ',');
    json_view(out, "state", d->state);
    out_char(out, ',');
    json_view(out, "assignor", d->protocol);
    if (d->epoch >= 0) out_format(out, ",\"epoch\":%d", d->epoch);
    out_format(out, ",\"coordinator\":%d,\"members\":[", d->coordinator);
    json_members(talk, d);
    out_text(out, "],\"offsets\":[");
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct group_offset *offset = &d->offsets.items[i];
        out_text(out, i > 0 ? ",{" : "{");
        json_view(out, "topic", offset->topic);
        out_format(out, ",\"partition\":%d,\"committed\":%lld", offset->partition,
                   (long long)offset->committed);
        if (lag_of(d, i) >= 0)
            out_format(out, ",\"end\":%lld,\"lag\":%lld", (long long)offset->found, lag_of(d, i));
        out_char(out, '}');
    }
    out_text(out, "]}\n");
}

static int describe(struct talk *talk, const char *group)
{
    struct description d = {.count = 0};
    int32_t coordinator;
    struct dial *dial = talk_coordinator(talk, group, &coordinator);
    if (dial == NULL) return CLI_FAILED;
    int found = describe_classic(talk, dial, group, &d);
    if (found == 0) found = describe_consumer(talk, dial, view_of_string(group), &d);
    if (found == 0) found = describe_share(talk, dial, view_of_string(group), &d);
    if (found == 0) found = describe_streams(talk, dial, view_of_string(group), &d);
    if (found == 0)
        return cli_fail(talk->cli, CLI_FAILED, "consumer group \"%s\" does not exist", group);
    d.coordinator = coordinator;
    if (found < 0) return CLI_FAILED;
    bool fetched = view_is(d.type, "share")
                       ? group_share_offsets_fetch(talk, dial, group, &d.offsets, &d.lags)
                       : talk_offsets_fetch(talk, dial, group, &d.offsets);
    if (!fetched || !talk_offsets_find(talk, &d.offsets, -1)) return CLI_FAILED;
    if (cli_has(talk->cli, "json"))
        json(talk, group, &d);
    else
        text(talk, group, &d);
    return CLI_OK;
}

static int run(struct cli *cli)
{
    struct talk talk;
    int code = (int)talk_open(cli, &talk);
    for (int i = 0; i < cli->word_count && code == CLI_OK; i++)
        code = describe(&talk, cli->words[i]);
    talk_close(&talk);
    return code;
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_group_describe;
const struct cli_command command_group_describe = {
    .name = "group describe",
    .group = CLI_TALK,
    .summary = "show state, members, assignments, offsets and lag",
    .arguments = "GROUP... [-b HOST:PORT] [--json]",
    .about = "Supports classic, consumer, share and streams groups. `dohle explain "
             "member` shows why a member was removed.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
};
