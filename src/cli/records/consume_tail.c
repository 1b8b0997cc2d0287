/* consume_tail.c - finds the Nth record from the end of a partition.
 *
 * Transaction markers, aborted records and compacted ones have offsets too. So the records are
 * counted, backwards in ranges of offsets that double in size. */
#include "cli/records/consume.h"

#define FETCH_BYTES (256 * 1024)
#define WAIT_MS     1000

struct search {
    struct talk *talk;
    struct topic_reader_options options;
    const struct offset_row *row;
    int64_t count; /* The records that the last scan has passed. */
    int64_t found; /* The offset at which it has stopped, or -1. */
};

/* Stops at the record with the index `wanted`. */
static bool scan(struct search *s, int64_t first, int64_t end, int64_t wanted)
{
    struct topic_reader *reader = topic_reader_new(s->talk, &s->options);
    struct topic_reader_partition *partition =
        reader == NULL ? NULL
                       : topic_reader_add(reader, s->row->topic, s->row->partition, first, end);
    s->count = 0;
    s->found = -1;
    while (partition != NULL && !partition->done && s->found < 0 && cli_stop_signal == 0) {
        struct topic_reader_event event = topic_reader_next(reader, WAIT_MS);
        if (event.kind == READER_MATCH && s->count++ == wanted) s->found = event.position;
    }
    bool counted = partition != NULL && partition->error == KAFKA_NONE;
    topic_reader_free(reader);
    return counted;
}

static bool find_target(struct search *s, struct offset_row *row, int64_t count)
{
    int64_t end = row->stable >= 0 ? row->stable : row->end;
    s->row = row;
    for (int64_t size = count; count > 0 && end - count > row->start && cli_stop_signal == 0;
         size = 2 * MIN(size, INT64_MAX / 2)) {
        int64_t first = end - MIN(size, end - row->start);
        if (!scan(s, first, end, INT64_MAX)) return false;
        if (s->count > count) {
            if (!scan(s, first, end, s->count - count) || s->found < 0) return false;
            row->target = s->found;
            return true;
        }
        count -= s->count;
        end = first;
    }
    row->target = MAX(end - count, row->start);
    return true;
}

void consume_tail(struct consume *consume, int64_t count)
{
    struct search s = {&consume->client.talk, .options = consume_reader_options(consume)};
    bool counted = true;
    s.options.patience_ms = s.talk->timeout_ms;
    s.options.fetch_bytes = FETCH_BYTES;
    for (uint32_t i = 0; counted && count > 0 && i < consume->rows.count; i++) {
        struct offset_row *row = &consume->rows.items[i];
        char name[UINT8_MAX + 1];
        if (row->error != KAFKA_NONE || row->target <= row->start) continue;
        (void)snprintf(name, sizeof(name), "%.*s", (int)row->topic.size,
                       (const char *)row->topic.data);
        counted = find_target(&s, row, count);
        if (!counted)
            cli_warn(consume->client.cli,
                     "could not count the records of %s-%d; the last %lld offsets are read, "
                     "which may hold fewer records",
                     name, row->partition, (long long)count);
    }
}
