/* produce_restore.c - writes at given offsets, to a topic that is being restored (core/restore.h).
 *
 * The batches must continue the log without a gap, so a repeated request appends nothing. They are
 * checked as a follower checks them, and get this leader's epoch. */
#include "broker/audit/audit_repeats.h"
#include "broker/produce/produce_internal.h"
#include "broker/replica/incoming.h"
#include "broker/security/auth.h"
#include "core/metadata/copies.h"
#include "core/restore.h"
#include "gen/tags/restore_position.h"
#include "record/crc.h"

static uint8_t *writable(const struct produce_part *part, struct view batch)
{
    struct buf *buf = part->produce->request->buf;
    return buf->data + (batch.data - buf->data);
}

void produce_restore_detach(struct produce_part *part, struct view tags)
{
    struct restore_position position;
    if (!restore_position_read(tags, &position) || part->records.size < BATCH_HEADER_BYTES ||
        load_be64(part->records.data) != RESTORE_MARKED_OFFSET)
        return;
    store_be64(writable(part, part->records), (uint64_t)position.base_offset);
    part->restore_crc = position.id_crc;
    part->keeps_offsets = true;
}

static void audit(const struct produce_part *part, struct view topic, int16_t error)
{
    const struct request *request = part->produce->request;
    struct node *node = part->produce->node;
    struct audit_line line = {0};
    if (!say_on(node->say, SAY_INFO, SAY_IN_AUDIT)) return;
    audit_line_origin(&line, &request->principal);
    audit_line_format(&line, " request=Produce outcome=%s",
                      error == KAFKA_NONE ? "OK" : kafka_error_name(error));
    uint64_t *counter =
        error == KAFKA_NONE ? NULL : audit_repeats_counter(node, AUDIT_REPEAT_FAILURE, &line);
    audit_line_field(&line, "client", request->client_id);
    if (error == KAFKA_NONE && copies_state(node->image, topic) == COPIES_MIRRORING) {
        audit_line_format(&line, " mirror=true");
        counter = audit_repeats_counter(node, AUDIT_REPEAT_MIRROR, &line);
    }
    audit_line_field(&line, "topic", topic);
    if (error == KAFKA_NONE && counter == NULL)
        counter = audit_repeats_counter(node, AUDIT_REPEAT_COMMIT, &line);
    if (counter != NULL)
        ++*counter;
    else
        say(node->say, SAY_INFO, SAY_IN_AUDIT, "%s restore=%d:%lld", line.text, part->out->index,
            (long long)load_be64(part->records.data));
}

void produce_restore_audit(const struct produce_part *part, int16_t error)
{
    audit(part, log_topic(part->wait.replica->log), error);
}

/* The source may have stored any producer fields that a client sent. Only markers need an id. */
static bool has_valid_producer(const struct batch_header *header)
{
    return header->producer_id >= 0 || (header->attributes & BATCH_CONTROL) == 0;
}

/* Whole batches with consecutive offsets, which fit one segment. The log checks the CRCs. */
static bool are_consecutive(struct view records)
{
    int64_t first = (int64_t)load_be64(records.data);
    int64_t next = first;
    if (first < 0 || first > INT64_MAX / 2) return false;
    while (records.size > 0) {
        struct batch_header header;
        if (batch_check(records, BATCH_CHECK_COUNTS, &header) != RECORD_OK || header.magic != 2 ||
            header.base_offset != next || !has_valid_producer(&header))
            return false;
        next = batch_last_offset(&header) + 1;
        if (next - first > INT32_MAX) return false;
        records = view_of(records.data + batch_size(&header), records.size - batch_size(&header));
    }
    return true;
}

static int16_t check(struct produce_part *part, const struct image_topic *topic, struct view name)
{
    const struct request *request = part->produce->request;
    if (!auth_allows(request, AUTH_ALTER, AUTH_CLUSTER, AUTH_CLUSTER_NAME))
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    if (!auth_allows(request, AUTH_WRITE, AUTH_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    if (topic == NULL || image_partition(topic, part->out->index) == NULL)
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (part->produce->acks != -1) return KAFKA_INVALID_REQUIRED_ACKS;
    if (!are_consecutive(part->records)) return KAFKA_INVALID_RECORD;
    struct replica *replica = NULL;
    int16_t error = replica_leader(part->produce->node, topic, part->out->index, -1, &replica);
    if (error == KAFKA_NONE) replica_wait_on(replica, &part->wait);
    return error;
}

void produce_restore_validate(struct produce_part *part,
                              const struct image_topic *topic,
                              struct view name)
{
    int16_t error = check(part, topic, name);
    if (error == KAFKA_NONE) return;
    audit(part, name, error);
    produce_fail(part, error);
}

static bool refuse(struct produce_part *part, int16_t error, const char *message)
{
    if (part->keeps_offsets) produce_restore_audit(part, error);
    part->out->error_message = view_of_string(message);
    produce_refuse(part, error);
    return false;
}

bool produce_restore_admit(struct produce_part *part)
{
    struct replica *replica = part->wait.replica;
    if (!replica_is_restoring(replica))
        return refuse(part, KAFKA_POLICY_VIOLATION, "the topic is not being restored or mirrored");
    struct view id = copies_id(replica->node->image, log_topic(replica->log));
    if (!part->keeps_offsets)
        return refuse(
            part, KAFKA_POLICY_VIOLATION,
            copies_state_of_id(id) != COPIES_RESTORING
                ? "the topic is a read-only mirror; `dohle mirror promote` makes it writable"
                : "the topic is being restored; if `dohle restore` has stopped, run it again");
    if (crc_32c(id.data, id.size) != part->restore_crc)
        return refuse(part, KAFKA_POLICY_VIOLATION,
                      "another restore, mirror or promotion has taken over the topic");
    if ((int64_t)load_be64(part->records.data) != log_end_assigned(replica->log))
        return refuse(part, KAFKA_OFFSET_OUT_OF_RANGE, "the log ends at another offset");
    if (incoming_copy_must_wait(replica, part->records.size))
        return refuse(
            part, KAFKA_KAFKA_STORAGE_ERROR,
            "the records do not fit below the leader's dohle.disk.max.bytes; raise that limit, or free space with `dohle topic delete-records`");
    struct batch_scan scan = batch_scan_of(part->records);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch))
        batch_stamp(writable(part, batch), header.base_offset,
                    partition_leader_epoch(replica->state));
    return true;
}
