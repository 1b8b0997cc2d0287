/* internal_topics.c - see internal_topics.h. */
#include "serde/internal_topics.h"

#include "base/reader.h"
#include "serde/schema.h"
#include "text/json.h"

bool serde_is_internal_topic(struct view topic)
{
    return view_is(topic, "__consumer_offsets") || view_is(topic, "__transaction_state") ||
           view_is(topic, "__share_group_state");
}

static const char *topic_of(const struct wire_message *key)
{
    if (strcmp(key->name, "TransactionLogKey") == 0) return "__transaction_state";
    if (strcmp(key->name, "ShareSnapshotKey") == 0 || strcmp(key->name, "ShareUpdateKey") == 0)
        return "__share_group_state";
    return "__consumer_offsets";
}

const struct wire_message *serde_internal_key_message(struct view topic, struct view key)
{
    if (key.size < 2) return NULL;
    int16_t type = (int16_t)load_be16(key.data);
    uint32_t count;
    const struct wire_message *const *messages = wire_messages(&count);
    for (uint32_t i = 0; i < count; i++)
        if (messages[i]->kind == WIRE_COORDINATOR_KEY && messages[i]->api_key == type &&
            view_is(topic, topic_of(messages[i])))
            return messages[i];
    return NULL;
}

const struct wire_message *serde_internal_value_message(const struct wire_message *key)
{
    char name[128];
    size_t stem = strlen(key->name) - strlen("Key");
    (void)snprintf(name, sizeof(name), "%.*sValue", (int)stem, key->name);
    return wire_message_by_name(view_of_string(name));
}

static bool write_message(const struct wire_message *message,
                          int16_t version,
                          struct view body,
                          struct out *json,
                          struct serde_error *error)
{
    const struct wire_form *form = wire_form(message, version);
    if (form == NULL) return serde_fail(error, "%s has no version %d", message->name, version);
    struct json_writer writer = {.out = json};
    JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_TEXT("message", message->name),
             JSON_INT("version", version), JSON_RAW("data", VIEW_EMPTY));
    struct json_written written = json_write(json, form, body);
    json_writer_end(&writer);
    if (written.damaged) return serde_fail(error, "the %s is truncated or corrupt", message->name);
    if (written.size_bytes < body.size)
        return serde_fail(error, "the %s has trailing bytes", message->name);
    return !json->failed || serde_fail(error, "out of memory");
}

void serde_decode_internal(struct view topic,
                           struct view key,
                           const struct view *value,
                           struct out *json,
                           struct serde_decoded *out)
{
    struct view bytes = value != NULL ? *value : key;
    serde_begin(json, out);
    if (bytes.null) return;
    const struct wire_message *message = serde_internal_key_message(topic, key);
    if (message != NULL && value != NULL) message = serde_internal_value_message(message);
    if (message == NULL || bytes.size < 2) {
        serde_fail(&out->problem, "the record type is unknown");
        return;
    }
    int16_t version = (int16_t)(value != NULL ? load_be16(bytes.data) : message->version_max);
    (void)snprintf(out->name, sizeof(out->name), "%s", message->name);
    if (write_message(message, version, view_of(bytes.data + 2, bytes.size - 2), json,
                      &out->problem))
        out->format = "internal";
}
