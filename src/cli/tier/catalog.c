/* catalog.c - see catalog.h. */
#include "cli/tier/catalog.h"

#include "admin/partition_io.h"
#include "gen/metadata_request.h"
#include "record/batch.h"

#define METADATA_VERSION_MAX 12
#define FETCH_BYTES          (4 * 1024 * 1024)

void catalog_init(struct catalog *catalog, struct arena *arena)
{
    *catalog = (struct catalog){.arena = arena, .last = &catalog->first};
    map_init(&catalog->segments, arena->mem, 1);
    map_init(&catalog->partitions, arena->mem, 1);
}

void catalog_free(struct catalog *catalog)
{
    map_free(&catalog->segments);
    map_free(&catalog->partitions);
}

struct catalog_segment *catalog_segment(const struct catalog *catalog, struct uuid id)
{
    struct map_node *node = map_find(&catalog->segments, view_of(&id, sizeof(id)));
    return node == NULL ? NULL : container_of(node, struct catalog_segment, by_id);
}

struct catalog_partition *catalog_partition(const struct catalog *catalog,
                                            const struct remote_partition *name)
{
    struct catalog_partition wanted = {
        .key = {name->topic_id, name->partition}
    };
    struct map_node *node =
        map_find(&catalog->partitions, view_of(&wanted.key, sizeof(wanted.key)));
    return node == NULL ? NULL : container_of(node, struct catalog_partition, by_key);
}

static struct catalog_partition *add_partition(struct catalog *catalog,
                                               const struct remote_partition *name)
{
    struct catalog_partition *partition = catalog_partition(catalog, name);
    if (partition != NULL) return partition;
    partition = arena_get(catalog->arena, sizeof(*partition));
    if (partition == NULL) return NULL;
    *partition = (struct catalog_partition){
        .key = {name->topic_id, name->partition},
          .name = *name, .last = &partition->first
    };
    partition->by_key.key = view_of(&partition->key, sizeof(partition->key));
    if (!map_insert(&catalog->partitions, &partition->by_key)) return NULL;
    *catalog->last = partition;
    catalog->last = &partition->next;
    return partition;
}

/* False: out of memory. */
static bool apply(struct catalog *catalog, struct view value)
{
    struct remote_record record;
    if (!remote_record_decode(arena_copy(catalog->arena, value), catalog->arena, &record)) {
        catalog->invalid_records++;
        return !catalog->arena->failed;
    }
    struct catalog_segment *known = catalog_segment(catalog, record.segment.id);
    uint8_t state = record.segment.state;
    struct catalog_partition *partition = catalog_partition(catalog, &record.partition);
    if (partition != NULL) {
        if (!remote_fence_admits(&partition->fence, &record.stamp, state,
                                 known == NULL ? NULL : &known->segment))
            return true;
        remote_fence_apply(&partition->fence, &record.stamp);
    }
    if (known != NULL && state > known->segment.state &&
        (state != REMOTE_DELETE_FINISHED || known->segment.state == REMOTE_DELETE_STARTED)) {
        known->segment.state = state;
        if (state == REMOTE_DELETE_STARTED) known->deletion_stamped = record.stamp.flags != 0;
        known->segment.custom_metadata = record.segment.custom_metadata;
    }
    if (known != NULL || state != REMOTE_COPY_STARTED) return true;
    if (partition == NULL && (partition = add_partition(catalog, &record.partition)) != NULL)
        remote_fence_apply(&partition->fence, &record.stamp);
    struct catalog_segment *added =
        partition == NULL ? NULL : arena_get(catalog->arena, sizeof(*added));
    if (added == NULL) return false;
    *added = (struct catalog_segment){.partition = partition, .segment = record.segment};
    added->by_id.key = view_of(&added->segment.id, sizeof(added->segment.id));
    *partition->last = added;
    partition->last = &added->next;
    return map_insert(&catalog->segments, &added->by_id);
}

static void report_corrupt(struct cli *cli, int32_t partition, int64_t offset)
{
    (void)cli_fail(cli, CLI_FAILED, REMOTE_METADATA_TOPIC "-%d has a corrupt batch at offset %lld",
                   partition, (long long)offset);
    cli_hint(cli, "`dohle repair` lists damaged partitions");
}

/* Of a malformed batch, this applies the same records as a broker does. */
static bool apply_batches(struct catalog *catalog,
                          struct cli *cli,
                          int32_t partition,
                          struct view batches,
                          int64_t *position)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct compress_work work;
    struct view batch;
    bool memory = true, intact = true;
    compress_work_init(&work, cli->mem);
    while (memory && intact && batch_next(&scan, &header, &batch)) {
        struct record_iter iter;
        struct record record;
        intact = header.magic == 2 && batch_crc_valid(&header, batch);
        if (intact && (header.attributes & BATCH_CONTROL) == 0) {
            record_iter_begin(&iter, &work, &header, batch);
            while (memory && record_next(&iter, &record)) {
                if (record.offset < *position) continue;
                memory = apply(catalog, record.value);
                *position = MIN(record.offset, batch_last_offset(&header)) + 1;
            }
            enum record_fault fault = record_iter_end(&iter);
            memory = memory && fault != RECORD_MEMORY;
            catalog->invalid_records += fault != RECORD_OK;
        }
        if (intact) *position = MAX(*position, batch_last_offset(&header) + 1);
    }
    compress_work_free(&work);
    intact = intact && scan.fault == RECORD_OK;
    if (!memory)
        (void)cli_fail(cli, CLI_FAILED, "out of memory");
    else if (!intact)
        report_corrupt(cli, partition, *position);
    return memory && intact;
}

static bool fetch(struct catalog *catalog,
                  struct talk *talk,
                  const struct offset_row *row,
                  int64_t *position)
{
    struct talk_call call = {0};
    struct partition_read read = {row->topic, row->partition, *position, .max_bytes = FETCH_BYTES};
    const struct fetch_response_partition_data *data = partition_io_read(talk, &call, &read);
    if (data != NULL && !apply_batches(catalog, talk->cli, row->partition, data->records, position))
        return false;
    if (*position > read.offset) return true;
    if (data != NULL || call.error == KAFKA_CORRUPT_MESSAGE)
        report_corrupt(talk->cli, row->partition, *position);
    else
        talk_fail_call(talk, "reading " REMOTE_METADATA_TOPIC, &call);
    return false;
}

bool catalog_topic_error(struct talk *talk, struct view topic, int16_t *out)
{
    struct metadata_request_metadata_request_topic wanted = {.name = topic};
    struct metadata_request request = {
        .topics = {&wanted, 1},
          .allow_auto_topic_creation = false
    };
    const struct metadata_response *response = talk_ask(
        talk, TALK_ANY,
        &(struct talk_question){&wire_metadata_request, &request, METADATA_VERSION_MAX, NULL});
    if (response == NULL) return false;
    *out = KAFKA_UNKNOWN_SERVER_ERROR;
    if (response->topics.count == 1) *out = response->topics.items[0].error_code;
    return true;
}

static bool may_describe(struct talk *talk)
{
    int16_t error;
    if (!catalog_topic_error(talk, VIEW(REMOTE_METADATA_TOPIC), &error)) return false;
    if (error != KAFKA_TOPIC_AUTHORIZATION_FAILED) return true;
    (void)cli_fail(
        talk->cli, CLI_FAILED,
        "not authorized: this user needs the permissions Describe and Read on the topic " REMOTE_METADATA_TOPIC);
    return false;
}

bool catalog_read(struct catalog *catalog, struct talk *talk)
{
    struct offset_rows rows = {0};
    if (talk_find_topic(talk, VIEW(REMOTE_METADATA_TOPIC)) == NULL && catalog->positions == NULL)
        return may_describe(talk);
    if (!offsets_add_topic(talk, &rows, REMOTE_METADATA_TOPIC) ||
        !offsets_list(talk, &rows, OFFSETS_START) || !offsets_list(talk, &rows, OFFSETS_END) ||
        !offsets_report(talk, &rows))
        return false;
    if (catalog->positions == NULL) {
        catalog->positions = arena_get(catalog->arena, (rows.count + 1) * sizeof(int64_t));
        catalog->position_count = rows.count;
    }
    if (catalog->positions == NULL || rows.count != catalog->position_count) {
        (void)cli_fail(talk->cli, CLI_FAILED, "%s",
                       catalog->positions == NULL ? "out of memory"
                                                  : REMOTE_METADATA_TOPIC
                           " has changed; run the command again");
        return false;
    }
    for (uint32_t i = 0; i < rows.count; i++) {
        int64_t *position = &catalog->positions[i];
        *position = MAX(*position, rows.items[i].start);
        while (*position < rows.items[i].end)
            if (!fetch(catalog, talk, &rows.items[i], position)) return false;
    }
    return true;
}
