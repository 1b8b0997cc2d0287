/* search.c - the least that a client must do to find a text in a topic of one node.
 *
 *   search PORT TOPIC PARTITIONS TEXT
 *
 * It checks the CRC of each batch, decompresses it in one call, and searches all its bytes. Only a
 * batch with a hit is parsed, and its values that have the text are printed. It knows nothing of
 * transactions, escapes or schemas, and reads only uncompressed, lz4 and zstd batches. */
#include <lz4frame.h>
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "admin/partition_io.h"
#include "bench/lib/client.h"
#include "record/batch.h"
#include "sys/memory.h"

#define PARTITIONS_MAX 1000
#define FETCH_BYTES    (1 << 20)
#define FETCH_VERSION  12
#define PLAIN_BYTES    (64u << 20)

struct floor {
    struct client client;
    struct view topic, text;
    int32_t partition_count;
    int64_t next[PARTITIONS_MAX], end[PARTITIONS_MAX];
    ZSTD_DCtx *zstd;
    LZ4F_dctx *lz4;
    uint8_t plain[PLAIN_BYTES];
};

/* False: no partition has more. */
static bool ask(struct floor *floor)
{
    struct fetch_request_fetch_partition partitions[PARTITIONS_MAX];
    struct fetch_request_fetch_topic topic;
    struct fetch_request request;
    partition_io_begin_fetch(&request, &topic, partitions);
    request.max_bytes = FETCH_BYTES;
    for (int32_t i = 0; i < floor->partition_count; i++)
        if (floor->next[i] < floor->end[i])
            partition_io_add_fetch(&request, (struct partition_fetch){floor->topic, .partition = i,
                                                                      .leader_epoch = -1,
                                                                      .offset = floor->next[i],
                                                                      .max_bytes = FETCH_BYTES});
    if (request.topics.count > 0)
        client_ask(&floor->client, wire_fetch_request.api_key, FETCH_VERSION, &request);
    return request.topics.count > 0;
}

static struct view decompress(struct floor *floor, uint8_t codec, struct view packed)
{
    size_t size = PLAIN_BYTES, used = packed.size;
    if (codec == CODEC_NONE) return packed;
    if (codec == CODEC_ZSTD)
        size = ZSTD_decompressDCtx(floor->zstd, floor->plain, size, packed.data, used);
    else if (codec != CODEC_LZ4 ||
             LZ4F_decompress(floor->lz4, floor->plain, &size, packed.data, &used,
                             &(LZ4F_decompressOptions_t){.stableDst = 1}) != 0)
        size = SIZE_MAX;
    if (size > PLAIN_BYTES) client_die("a batch could not be decompressed");
    return view_of(floor->plain, (uint32_t)size);
}

static bool has_text(const struct floor *floor, struct view bytes)
{
    return bytes.size > 0 &&
           memmem(bytes.data, bytes.size, floor->text.data, floor->text.size) != NULL;
}

static void search(struct floor *floor, struct view batches)
{
    struct batch_header header;
    struct view batch;
    for (struct batch_scan scan = batch_scan_of(batches); batch_next(&scan, &header, &batch);) {
        struct record record;
        uint32_t used;
        if (!batch_crc_valid(&header, batch)) client_die("a CRC does not match");
        struct view rest =
            decompress(floor, batch_codec(&header),
                       view_of(batch.data + BATCH_HEADER_BYTES, batch.size - BATCH_HEADER_BYTES));
        if (!has_text(floor, rest)) continue;
        for (; record_parse(rest, &record, &used) == RECORD_OK;
             rest = view_of(rest.data + used, rest.size - used))
            if (has_text(floor, record.value))
                printf("%.*s\n", (int)record.value.size, (const char *)record.value.data);
    }
}

static void advance(struct floor *floor, const struct fetch_response_partition_data *data)
{
    struct batch_header header;
    struct view batch;
    if (data->error_code != 0) client_die("a partition has the error %d", data->error_code);
    floor->end[data->partition_index] = data->high_watermark;
    for (struct batch_scan scan = batch_scan_of(data->records); batch_next(&scan, &header, &batch);)
        floor->next[data->partition_index] = batch_last_offset(&header) + 1;
}

int main(int argc, char **argv)
{
    static struct floor floor;
    struct mem mem;
    long count = argc == 5 ? strtol(argv[3], NULL, 10) : 0;
    if (count < 1 || count > PARTITIONS_MAX) client_die("usage: search PORT TOPIC PARTITIONS TEXT");
    memory_init(&mem, 0);
    client_open(&floor.client, &mem, "127.0.0.1", (uint16_t)strtol(argv[1], NULL, 10));
    floor.topic = view_of_string(argv[2]);
    floor.text = view_of_string(argv[4]);
    floor.partition_count = (int32_t)count;
    floor.zstd = ZSTD_createDCtx();
    (void)LZ4F_createDecompressionContext(&floor.lz4, LZ4F_VERSION);
    for (int32_t i = 0; i < floor.partition_count; i++)
        floor.end[i] = INT64_MAX;
    for (bool more = ask(&floor); more;) {
        const struct fetch_response *response = client_answer(&floor.client);
        if (response->responses.count != 1) client_die("the response lacks the topic");
        const struct fetch_response_fetchable_topic_response *topic = response->responses.items;
        for (int32_t i = 0; i < topic->partitions.count; i++)
            advance(&floor, &topic->partitions.items[i]);
        more = ask(&floor); /* The node works during the search. */
        for (int32_t i = 0; i < topic->partitions.count; i++)
            search(&floor, topic->partitions.items[i].records);
    }
    return 0;
}
