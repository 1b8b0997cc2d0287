/* consume_where.c - from an offset, from the end, or from a time. See consume.h. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cli/records/consume.h"
#include "cli/timestamp.h"

static bool parse_number(const char *text, int64_t *out)
{
    char *end = NULL;
    if (*text == '\0' || *text == '+' || *text == ' ') return false;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return *end == '\0' && errno == 0 && *out != INT64_MIN;
}

bool consume_from_parse(const char *text, int64_t wall_ms, struct consume_from *out)
{
    if (!parse_number(text, &out->number)) {
        int64_t ms;
        /* A malformed offset must not become a time in 1970. */
        if (text[strspn(text, "0123456789 \t\r\n\v\f")] == '\0') return false;
        if (!timestamp_parse(text, wall_ms, &ms)) return false;
        out->where = ms >= 0                  ? CONSUME_TIME
                     : ms == TIMESTAMP_LATEST ? CONSUME_END
                                              : CONSUME_BEGINNING;
        out->number = MAX(ms, 0);
        return true;
    }
    out->where = out->number < 0 || text[0] == '-' ? CONSUME_LAST : CONSUME_OFFSET;
    if (out->number < 0) out->number = -out->number;
    return true;
}

static enum cli_exit by_time(struct client *client,
                             const char *topic,
                             int64_t time_ms,
                             struct consume_part *parts,
                             uint32_t count)
{
    rd_kafka_topic_partition_list_t *list = client->rd.topic_partition_list_new((int)count);
    for (uint32_t i = 0; i < count; i++)
        client->rd.topic_partition_list_add(list, topic, parts[i].id)->offset = time_ms;
    rd_kafka_resp_err_t error =
        client->rd.offsets_for_times(client->handle, list, client->timeout_ms);
    for (uint32_t i = 0; i < count && error == RD_KAFKA_RESP_ERR_NO_ERROR; i++) {
        const rd_kafka_topic_partition_t *found = &list->elems[i];
        if (found->err != RD_KAFKA_RESP_ERR_NO_ERROR) error = found->err;
        parts[i].at = found->offset >= 0 ? found->offset : parts[i].next;
    }
    client->rd.topic_partition_list_destroy(list);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) return CLI_OK;
    return (enum cli_exit)client_fail(client, "could not look up offsets by timestamp", error,
                                      NULL);
}

/* Sets `low` for RD_KAFKA_OFFSET_BEGINNING or `next` for RD_KAFKA_OFFSET_END, with one request per
 * leader. False if any partition failed; no error is printed. */
static bool list_offsets(struct client *client,
                         const char *topic,
                         int64_t which,
                         struct consume_part *parts,
                         uint32_t count)
{
    rd_kafka_topic_partition_list_t *list = client->rd.topic_partition_list_new((int)count);
    for (uint32_t i = 0; i < count; i++)
        client->rd.topic_partition_list_add(list, topic, parts[i].id)->offset = which;
    bool complete = client->rd.offsets_for_times(client->handle, list, client->timeout_ms) ==
                    RD_KAFKA_RESP_ERR_NO_ERROR;
    for (uint32_t i = 0; i < count && complete; i++) {
        const rd_kafka_topic_partition_t *found = &list->elems[i];
        complete = found->err == RD_KAFKA_RESP_ERR_NO_ERROR && found->offset >= 0;
        *(which == RD_KAFKA_OFFSET_END ? &parts[i].next : &parts[i].low) = found->offset;
    }
    client->rd.topic_partition_list_destroy(list);
    return complete;
}

bool consume_watermarks(struct client *client,
                        const char *topic,
                        struct consume_part *parts,
                        uint32_t count)
{
    return list_offsets(client, topic, RD_KAFKA_OFFSET_BEGINNING, parts, count) &&
           list_offsets(client, topic, RD_KAFKA_OFFSET_END, parts, count);
}

/* After a failure each partition is queried by itself, so that the error names it. */
static enum cli_exit find_watermarks(struct client *client,
                                     const char *topic,
                                     struct consume_part *parts,
                                     uint32_t count)
{
    if (count > 1 && consume_watermarks(client, topic, parts, count)) return CLI_OK;
    for (uint32_t i = 0; i < count; i++) {
        struct consume_part *part = &parts[i];
        char what[320];
        rd_kafka_resp_err_t error = client->rd.query_watermark_offsets(
            client->handle, topic, part->id, &part->low, &part->next, client->timeout_ms);
        /* The metadata listed the partition, so this means that it is offline. */
        if (error == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION)
            error = RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
        (void)snprintf(what, sizeof(what), "partition %d of \"%s\"", part->id, topic);
        if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
            return (enum cli_exit)client_fail(client, what, error, NULL);
    }
    return CLI_OK;
}

enum cli_exit consume_where(struct client *client,
                            const char *topic,
                            const struct consume_from *from,
                            struct consume_part *parts,
                            uint32_t count)
{
    enum cli_exit code = find_watermarks(client, topic, parts, count);
    if (code != CLI_OK) return code;
    int64_t end = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct consume_part *part = &parts[i];
        end = MAX(end, part->next);
        switch (from->where) {
        case CONSUME_TIME:
        case CONSUME_BEGINNING: part->at = part->low; break;
        case CONSUME_END: part->at = part->next; break;
        case CONSUME_OFFSET: part->at = MAX(from->number, part->low); break;
        case CONSUME_LAST: part->at = MAX(part->next - from->number, part->low); break;
        }
    }
    if (from->where == CONSUME_OFFSET && from->number > end)
        cli_warn(client->cli,
                 "offset %" PRId64 " is beyond the end offset, %" PRId64
                 "; write a time as YYYY-MM-DD or @MILLISECONDS",
                 from->number, end);
    return from->where == CONSUME_TIME ? by_time(client, topic, from->number, parts, count)
                                       : CLI_OK;
}
