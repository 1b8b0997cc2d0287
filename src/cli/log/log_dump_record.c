/* log_dump_record.c - keys and values of Kafka's own topics, decoded by the schema's tables.
 *
 *   __consumer_offsets, __transaction_state, __share_group_state
 *       see serde/internal_topics.h
 *   __cluster_metadata
 *       value: uvarint frame version 1, uvarint type, uvarint version, message
 *   control records
 *       key: i16 version, i16 type; value: a message whose first field is its version */
#include "base/reader.h"
#include "cli/log/log_dump.h"
#include "record/control.h"
#include "serde/internal_topics.h"
#include "text/json.h"
#include "text/json_writer.h"

/* "name: Message v1 {...}", or the bytes if they are not such. */
static void print_message(struct dump *dump,
                          const char *name,
                          const struct wire_message *message,
                          int16_t version,
                          struct view body)
{
    const struct wire_form *form = message == NULL ? NULL : wire_form(message, version);
    if (form == NULL) {
        dump_bytes(dump, name, body);
        return;
    }
    if (dump->json) {
        JSON_PUT(&dump->line, JSON_OBJECT(name), JSON_TEXT("message", message->name),
                 JSON_INT("version", version), JSON_RAW("data", VIEW_EMPTY));
    } else {
        dump_name(dump, name);
        out_format(dump->out, "%s v%d ", message->name, version);
    }
    struct json_written written = json_write(dump->out, form, body);
    if (dump->json) JSON_PUT(&dump->line, JSON_END);
    if (written.damaged)
        dump_text(dump, "damage", "the message is truncated or corrupt");
    else if (written.size_bytes < body.size)
        dump_text(dump, "damage", "trailing bytes");
}

static struct view behind(struct view bytes, uint32_t size)
{
    return view_of(bytes.data + size, bytes.size - size);
}

static bool print_coordinator(struct dump *dump, const char *topic, const struct record *record)
{
    const struct wire_message *message =
        serde_internal_key_message(view_of_string(topic), record->key);
    if (message == NULL) return false;
    print_message(dump, "key", message, message->version_max, behind(record->key, 2));
    if (record->value.null || record->value.size < 2) {
        dump_bytes(dump, "payload", record->value);
        return true;
    }
    int16_t version = (int16_t)load_be16(record->value.data);
    message = serde_internal_value_message(message);
    if (message != NULL && wire_form(message, version) != NULL)
        print_message(dump, "payload", message, version, behind(record->value, 2));
    else
        dump_bytes(dump, "payload", record->value);
    return true;
}

static bool print_metadata(struct dump *dump, const struct record *record)
{
    if (record->value.null) return false;
    struct reader in = reader_of(record->value);
    uint32_t frame = reader_uvarint(&in);
    uint32_t type = reader_uvarint(&in);
    uint32_t version = reader_uvarint(&in);
    if (in.fault != READER_OK || frame != 1 || version > INT16_MAX) return false;
    uint32_t count;
    const struct wire_message *const *messages = wire_messages(&count);
    for (uint32_t i = 0; i < count; i++) {
        const struct wire_message *message = messages[i];
        bool remote = strncmp(message->name, "Remote", 6) == 0;
        if (message->kind != WIRE_METADATA || remote || message->api_key != (int16_t)type) continue;
        if (wire_form(message, (int16_t)version) == NULL) return false;
        print_message(dump, "payload", message, (int16_t)version,
                      behind(record->value, (uint32_t)(in.at - in.start)));
        return true;
    }
    return false;
}

static void print_control(struct dump *dump, const struct record *record)
{
    static const char *const names[] = {
        [CONTROL_LEADER_CHANGE] = "LeaderChangeMessage",
        [CONTROL_SNAPSHOT_HEADER] = "SnapshotHeaderRecord",
        [CONTROL_SNAPSHOT_FOOTER] = "SnapshotFooterRecord",
        [CONTROL_KRAFT_VERSION] = "KRaftVersionRecord",
        [CONTROL_KRAFT_VOTERS] = "VotersRecord",
    };
    enum control_type type;
    struct control_marker marker;
    if (control_marker_parse(record->key, record->value, &marker)) {
        dump_text(dump, "endTxnMarker", marker.commit ? "COMMIT" : "ABORT");
        dump_number(dump, "coordinatorEpoch", marker.coordinator_epoch);
        return;
    }
    bool known = control_key_parse(record->key, &type) && type >= CONTROL_LEADER_CHANGE;
    if (!known || record->value.null || record->value.size < 2) {
        dump_bytes(dump, "key", record->key);
        dump_bytes(dump, "payload", record->value);
        return;
    }
    dump_text(dump, "controlType", control_name(type));
    int16_t version = (int16_t)load_be16(record->value.data);
    print_message(dump, "payload", wire_message_by_name(view_of_string(names[type])), version,
                  record->value);
}

void dump_record_data(struct dump *dump,
                      const struct dump_file *file,
                      const struct batch_header *header,
                      const struct record *record)
{
    if (header->magic == 2 && (header->attributes & BATCH_CONTROL) != 0) {
        print_control(dump, record);
        return;
    }
    bool metadata =
        strcmp(file->topic, "__cluster_metadata") == 0 || strstr(file->name, ".checkpoint") != NULL;
    if (metadata && print_metadata(dump, record)) return;
    if (!metadata && print_coordinator(dump, file->topic, record)) return;
    if (dump->json || !record->key.null) dump_bytes(dump, "key", record->key);
    dump_bytes(dump, "payload", record->value);
}
