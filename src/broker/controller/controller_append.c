/* controller_append.c - the metadata log takes the records of a step, or says why not.
 *
 * A step that the log does not take has not happened (cluster_refused): its caller gets an error,
 * periodic work is put off. So a full disk or a lack of memory stops changes of the metadata, and
 * nothing else, for as long as it lasts. What may give room back uses the directory's last room
 * (log_append.last_room). A batch that is in the log and that there is no memory to apply is
 * applied before anything else is decided (controller_retry_unapplied). A failed directory
 * ends the control part.
 *
 * A record that cannot be decoded or applied would stop every node, at every start. So a step is
 * checked and applied before it is appended, and an invalid one fails only its request. */
#include <errno.h>

#include "broker/controller/controller_inside.h"
#include "gen/config_record.h"
#include "gen/create_topics_response.h"
#include "gen/partition_record.h"
#include "gen/problems.h"
#include "gen/topic_record.h"
#include "net/watermark.h"

#define RECORD_BYTES 1024u /* Of memory that a record takes: a replica and its log, */
#define IMAGE_BYTES  512u  /* and its place in the image of a shard. */

/* A large record costs copies of its bytes instead: in each shard's image and ACL index, and in the
 * controller's image, the encoder and the batch. */
#define SHARD_COPIES      2u
#define CONTROLLER_COPIES 4u

/* A larger record does not use the last eighth of the memory. A topic's config may have more, in
 * proportion to its partitions, because a throttled reassignment lists their replicas in one. */
#define RESERVE_RECORD_BYTES    4096u
#define RESERVE_PARTITION_BYTES 64u

#define RESTART_BYTES 1024u /* Per partition, for the leader elections of a restart. */

#define INVALID_RECORD "the controller wrote a record that it cannot apply"

#define AGAIN_MS 1000  /* Periodic work that was refused. */
#define SAID_MS  30000 /* Between two lines about refusals that go on. */

void controller_step_start(struct controller *c, struct step *step, struct arena *arena)
{
    step_begin(step, arena, io_now_ms(c->node->io), io_wall_ms(c->node->io));
    step->horizon_ms = sooner_ms(watermark_of_controller(c->node->shard), c->pause.began_ms);
    step->watermark = watermark_controller_callback;
    step->watermark_context = c->node->shard;
    step->random[0] = io_random(c->node->io, IO_RANDOM_IDS) | 1;
    step->random[1] = io_random(c->node->io, IO_RANDOM_IDS);
    step->offset_next = controller_log_end(c);
}

/* ---- applying -------------------------------------------------------------------------------- */

void controller_forget_unapplied(struct controller *c)
{
    buf_release(c->unapplied);
    c->unapplied = NULL;
    c->behind.at_ms = 0;
}

static void apply_later(struct controller *c)
{
    if (follow_again_set(&c->behind, io_now_ms(c->node->io)))
        say(c->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "the controller does not have enough memory to apply metadata; retrying (see "
            "dohle.memory.max)");
}

void controller_retry_unapplied(struct controller *c)
{
    if (c->behind.at_ms > io_now_ms(c->node->io)) return;
    struct view batch = view_of(c->unapplied->data, c->unapplied->size_bytes);
    switch (follow_batches(c->node->mem, cluster_image(c->cluster), batch, NULL)) {
    case FOLLOW_DONE:
        cluster_applied(c->cluster);
        controller_forget_unapplied(c);
        break;
    case FOLLOW_MEMORY: apply_later(c); break;
    case FOLLOW_FAULT: raft_fail(controller_raft(c), INVALID_RECORD); break;
    }
}

/* ---- refusing -------------------------------------------------------------------------------- */

/* Does it pass by itself, or with the request? */
static bool result_passes(int result)
{
    return result == LOG_E_FULL || result == LOG_E_BUSY || result == LOG_E_MEMORY ||
           result == LOG_E_SEGMENT || result == LOG_E_INVALID;
}

static const char *log_dir_path(const struct controller *c)
{
    struct log_dir_info info;
    logs_dir_info(c->node->logs, c->node->options.metadata_dir, &info);
    return info.path;
}

static void refused_say(struct controller *c, int result)
{
    int64_t now_ms = io_now_ms(c->node->io);
    metric_add(&c->node->shard->metrics, METRIC_METADATA_REFUSED, 1);
    c->refused++;
    if (c->refused > 1 && now_ms - c->refused_said_ms < SAID_MS) return;
    c->refused_said_ms = now_ms;
    if (result == LOG_E_FULL)
        say(c->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
            "metadata changes are rejected with KAFKA_STORAGE_ERROR (%u so far): log directory "
            "\"%s\" is full; free disk space or delete topics (no restart is needed)" SEE_DISK_FULL,
            c->refused, log_dir_path(c));
    else
        say(c->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
            "metadata changes are rejected with REQUEST_TIMED_OUT (%u so far): out of memory; "
            "raise dohle.memory.max, or delete topics to recover without a restart",
            c->refused);
}

/* Something was taken again, or could be. */
static void refused_end(struct controller *c)
{
    if (c->refused == 0) return;
    say(c->node->say, SAY_INFO, SAY_IN_CONTROLLER,
        "the metadata log accepts changes again; %u were rejected", c->refused);
    c->refused = 0;
}

void controller_refused_turn(struct controller *c)
{
    struct log_dir_info info;
    if (c->refused == 0) return;
    logs_dir_info(c->node->logs, c->node->options.metadata_dir, &info);
    if (c->refused_for == LOG_E_FULL && info.error == 0 && !info.full) refused_end(c);
}

/* The memory that a restart would need after this step; 0 if the step adds no partition. */
static uint64_t restart_bytes(const struct controller *c, const struct step *step)
{
    const struct image *image = cluster_image(c->cluster);
    uint64_t partitions = 0, topics = image_count(image, IMAGE_TOPIC);
    for (uint32_t i = 0; i < step->record_count; i++) {
        partitions += step->records[i].value.message == &wire_partition_record;
        topics += step->records[i].value.message == &wire_topic_record;
    }
    if (partitions == 0 || c->node->options.controller_only) return 0;
    partitions += image_count(image, IMAGE_PARTITION);
    return partitions * (RECORD_BYTES + RESTART_BYTES) +
           (partitions + topics) * c->node->count * IMAGE_BYTES;
}

/* Whether a record may be needed to keep the cluster running, or to give room back. */
static bool may_use_reserve(const struct image *image,
                            const struct step_part *record,
                            size_t size_bytes)
{
    if (record->message != &wire_config_record) return size_bytes <= RESERVE_RECORD_BYTES;
    const struct config_record *config = record->value;
    if (config->value.null) return true;
    if (config->resource_type != IMAGE_RESOURCE_TOPIC)
        return config->resource_type == IMAGE_RESOURCE_BROKER && size_bytes <= RESERVE_RECORD_BYTES;
    const struct image_topic *topic = image_topic(image, config->resource_name);
    size_t partitions = topic == NULL ? 0 : (size_t)topic->partition_count;
    return size_bytes <= MAX(RESERVE_RECORD_BYTES, partitions * RESERVE_PARTITION_BYTES);
}

/* Does the metadata grow into the last eighth of a bounded memory? What is in the log must be
 * applied by all shards, and their replicas made; and who deletes a topic needs memory too. */
static bool grows_too_big(const struct controller *c, const struct step *step, int how)
{
    const struct mem *mem = c->node->mem;
    if (mem->limit_bytes == 0) return false;
    const struct image *image = cluster_image(c->cluster);
    bool has_reserve = (how & APPEND_LAST_ROOM) != 0;
    uint64_t shard_copies = (uint64_t)c->node->count * SHARD_COPIES, need = 0;
    for (uint32_t i = 0; i < step->record_count; i++) {
        size_t size_bytes = step_encoded_size(&step->records[i].value);
        if (has_reserve && may_use_reserve(image, &step->records[i].value, size_bytes)) continue;
        need += MAX(RECORD_BYTES + (uint64_t)c->node->count * IMAGE_BYTES,
                    size_bytes * (CONTROLLER_COPIES + shard_copies));
    }
    if (need == 0) return false;
    need += raft_unpublished_bytes(controller_raft(c)) * shard_copies;
    uint64_t restart = has_reserve ? 0 : restart_bytes(c, step);
    return MAX(mem_used(mem) + need, restart) > mem->limit_bytes - mem->limit_bytes / 8;
}

/* The steps validate their requests, so this is a bug, and is logged as an error. */
static int refuse_invalid(const struct controller *c, const char *fault)
{
    say(c->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
        "a metadata change was rejected, because it would have written %s", fault);
    return LOG_E_INVALID;
}

/* As raft_append(). Unless the result is LOG_OK, the caller must take the step back. */
static int apply_and_append(struct controller *c, const struct step *step, int how)
{
    struct raft_appended appended = {0};
    int64_t base = controller_log_end(c);
    if (!step->arena->failed && !step_encodable(step))
        return refuse_invalid(c, "a record that cannot be encoded");
    if (step->arena->failed || grows_too_big(c, step, how)) return LOG_E_MEMORY;
    enum image_result applied = cluster_apply_records(c->cluster, step, base);
    if (applied == IMAGE_E_FAULT) return refuse_invalid(c, image_fault(cluster_image(c->cluster)));
    int result = raft_append(controller_raft(c), step, how, &appended);
    if (result != LOG_OK) return result;
    assert(appended.base_offset == base);
    if (c->refused_for == LOG_E_MEMORY) refused_end(c);
    if (applied == IMAGE_OK) {
        cluster_applied(c->cluster);
    } else {
        c->unapplied = buf_hold(appended.batch);
        apply_later(c);
    }
    return LOG_OK;
}

int controller_commit_step(struct controller *c, const struct step *step, int how)
{
    int result = step->record_count == 0 ? LOG_OK : apply_and_append(c, step, how);
    if (result == LOG_OK) return LOG_OK;
    if (result == -EMFILE || result == -ENFILE || result == -ENOMEM) result = LOG_E_BUSY;
    cluster_refused(c->cluster, step);
    if (!result_passes(result)) {
        raft_fail(controller_raft(c), raft_error_text(result));
    } else {
        c->again_ms = io_now_ms(c->node->io) + AGAIN_MS;
        if (result == LOG_E_FULL || result == LOG_E_MEMORY) {
            c->refused_for = result;
            refused_say(c, result);
        }
    }
    return result;
}

/* ---- what a refused request is answered ------------------------------------------------------ */

int16_t controller_refused_error(int result)
{
    switch (result) {
    case LOG_E_FULL: return KAFKA_KAFKA_STORAGE_ERROR;
    case LOG_E_MEMORY: return KAFKA_REQUEST_TIMED_OUT;
    case LOG_E_INVALID: return KAFKA_INVALID_REQUEST;
    default: return KAFKA_UNKNOWN_SERVER_ERROR;
    }
}

static struct view refused_words(int16_t error)
{
    switch (error) {
    case KAFKA_KAFKA_STORAGE_ERROR:
        return VIEW(
            "the metadata log directory is full; nothing was changed; free disk space and retry");
    case KAFKA_REQUEST_TIMED_OUT:
        return VIEW("the controller is out of memory; nothing was changed; raise dohle.memory.max");
    case KAFKA_INVALID_REQUEST:
        return VIEW("the request would write an invalid metadata record; nothing was changed");
    default:
        return VIEW(
            "too many metadata records for one batch; nothing was changed; split the request");
    }
}

/* What only a topic that was created has. */
static void refused_topics(struct create_topics_response *out)
{
    for (int32_t i = 0; i < out->topics.count; i++) {
        struct create_topics_response_creatable_topic_result *topic = &out->topics.items[i];
        if (topic->error_code == KAFKA_NONE) {
            topic->topic_id = (struct uuid){0};
            topic->num_partitions = topic->replication_factor = -1;
            topic->configs.count = 0;
        }
    }
}

bool controller_refuse_items(const struct controller *c,
                             const struct controller_call *call,
                             int16_t error)
{
    const struct api_errors *errors = &node_api(c->node, call->api_key)->errors;
    struct wire_array items;
    if (errors->item_bytes == 0) return false;
    if (call->api_key == API_CREATE_TOPICS) refused_topics(call->out);
    memcpy(&items, (const uint8_t *)call->out + errors->items_at, sizeof(items));
    for (int32_t i = 0; i < items.count; i++) {
        uint8_t *item = (uint8_t *)items.items + (size_t)i * errors->item_bytes;
        int16_t *code = (int16_t *)(void *)(item + errors->code_at);
        if (*code != KAFKA_NONE) continue;
        *code = error;
        *(struct view *)(void *)(item + errors->message_at) = refused_words(error);
    }
    return items.count > 0;
}
