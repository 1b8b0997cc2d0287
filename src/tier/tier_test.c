/* tier_test.c - uploads segments to the simulated store and reads them back: in every format, with
 * damaged objects, under memory pressure, and with a store that fails. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>

#include "base/uuid.h"
#include "io/sim/sim_object.h"
#include "record/batch_build.h"
#include "record/crc.h"
#include "sys/memory.h"
#include "tier/cache.h"
#include "tier/keyring.h"
#include "tier/transfer.h"

#define MIB         (1024U * 1024U)
#define BASE        1000
#define RECORDS     3 /* In each batch. */
#define BATCHES_MAX 4096
#define GOLDEN      "test/golden/tiered/"

/* A segment as the log would hand it over. Record N has the timestamp 10 N. */
struct made {
    struct sink log, offsets, times, txns;
    uint8_t snapshot[10];
    uint32_t count, at[BATCHES_MAX + 1];
    int64_t base[BATCHES_MAX + 1];
    struct remote_epoch epochs[2];
    struct remote_segment segment;
};

struct rig {
    struct mem mem;
    struct sim_world *world;
    struct sim_node *node;
    struct io_object_config config;
    struct tier_format format;
    struct tier_keyring *keyring;
    struct tier_store store;
    struct tier_cache *cache;
    struct remote_partition partition;
    struct made made;
    struct tier_transfer transfer;
    uint64_t peak_bytes;
};

static struct view load_file(const char *path, uint8_t *room, size_t size)
{
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t got = fread(room, 1, size, file);
    assert_true(got < size);
    assert_int_equal(fclose(file), 0);
    return view_of(room, (uint32_t)got);
}

static void turn(struct rig *rig)
{
    io_turn(rig->store.io, io_now_ms(rig->store.io) + TIER_BUSY_RETRY_MS);
    if (rig->cache != NULL)
        rig->peak_bytes = MAX(rig->peak_bytes, tier_cache_counts(rig->cache).used_bytes);
}

static void close_cache(struct rig *rig)
{
    if (rig->cache != NULL) tier_cache_stop(rig->cache);
    while (rig->cache != NULL && !tier_cache_idle(rig->cache))
        turn(rig);
    tier_cache_free(rig->cache);
    rig->cache = NULL;
}

static void new_cache(struct rig *rig, uint64_t limit_bytes)
{
    close_cache(rig);
    rig->peak_bytes = 0;
    rig->cache = tier_cache_new(
        &(struct tier_cache_options){.store = &rig->store, .limit_bytes = limit_bytes});
    assert_non_null(rig->cache);
}

static void open_store(struct rig *rig, uint32_t part_bytes)
{
    char error[IO_OBJECT_ERROR_BYTES];
    io_object_close(rig->store.objects);
    rig->config = (struct io_object_config){
        .backend = IO_OBJECT_FOLDER, .root = "/bucket", .part_bytes = part_bytes};
    assert_int_equal(io_object_open(rig->store.io, &rig->config, &rig->store.objects, error), 0);
}

static int set_up(void **state)
{
    struct rig *rig = *state = calloc(1, sizeof(*rig));
    uint8_t public[4096], private[4096];
    memory_init(&rig->mem, 0);
    rig->world = sim_world_new(7, &(struct sim_options){.waits = true, .unhashed = true});
    rig->node = sim_node_new(rig->world, "n");
    rig->store = (struct tier_store){.io = sim_node_start(rig->node), .format = &rig->format};
    open_store(rig, 0);
    rig->keyring = tier_keyring_new();
    assert_null(
        tier_keyring_add(rig->keyring, VIEW("test"),
                         load_file(GOLDEN "encrypted/public.pem", public, sizeof(public)),
                         load_file(GOLDEN "encrypted/private.pem", private, sizeof(private))));
    rig->format =
        (struct tier_format){.prefix = "p/", .keyring = rig->keyring, .chunk_bytes = 1000};
    rig->partition = (struct remote_partition){VIEW("a-b.c"), {{1, 2, 3}}, 7};
    struct sink *sinks[] = {&rig->made.log, &rig->made.offsets, &rig->made.times, &rig->made.txns};
    for (size_t i = 0; i < ARRAY_SIZE(sinks); i++)
        sink_init(sinks[i], &rig->mem, INT32_MAX);
    new_cache(rig, 64 * MIB);
    return 0;
}

static int tear_down(void **state)
{
    struct rig *rig = *state;
    close_cache(rig);
    io_object_close(rig->store.objects);
    turn(rig);
    assert_int_equal(mem_used(io_mem(rig->store.io)), 0);
    io_free(rig->store.io);
    sim_world_free(rig->world);
    tier_keyring_free(rig->keyring);
    struct sink *sinks[] = {&rig->made.log, &rig->made.offsets, &rig->made.times, &rig->made.txns};
    for (size_t i = 0; i < ARRAY_SIZE(sinks); i++)
        sink_free(sinks[i]);
    free(rig);
    return 0;
}

/* ---- making and uploading a segment ---------------------------------------------------------- */

static void add_batch(struct made *made, uint32_t value_bytes, int32_t epoch)
{
    uint32_t i = made->count++;
    struct batch_build_options options = batch_build_plain;
    struct batch_build build;
    struct view batch;
    uint8_t *value = malloc(value_bytes);
    batch_build_begin(&build, NULL, &made->log, &options);
    for (int64_t offset = made->base[i]; offset < made->base[i] + RECORDS; offset++) {
        memset(value, (uint8_t)offset, value_bytes);
        batch_build_add(&build, &(struct record_input){.timestamp_ms = 10 * offset,
                                                       .key = VIEW_NULL,
                                                       .value = view_of(value, value_bytes)});
    }
    free(value);
    assert_int_equal(batch_build_finish(&build, -1, &batch), RECORD_OK);
    batch_stamp(made->log.data + made->at[i], made->base[i], epoch);
    made->at[i + 1] = made->log.size_bytes;
    int64_t last = made->base[i] + RECORDS - 1;
    if (i % 4 != 3) return;
    sink_put_be32(&made->offsets, (uint32_t)(last - BASE));
    sink_put_be32(&made->offsets, made->at[i]);
    sink_put_be64(&made->times, (uint64_t)(10 * last));
    sink_put_be32(&made->times, (uint32_t)(last - BASE));
}

/* `gap` offsets are missing after every batch, as after compaction. The second half has epoch 5. */
static void make(struct rig *rig, uint32_t batches, uint32_t value_bytes, int64_t gap)
{
    struct made *made = &rig->made;
    struct sink *sinks[] = {&made->log, &made->offsets, &made->times, &made->txns};
    for (size_t i = 0; i < ARRAY_SIZE(sinks); i++)
        sink_reset(sinks[i]);
    made->count = 0;
    for (uint32_t i = 0; i <= batches; i++)
        made->base[i] = BASE + i * (RECORDS + gap);
    for (uint32_t i = 0; i < batches; i++)
        add_batch(made, value_bytes, i < batches / 2 ? 2 : 5);
    sink_put_be16(&made->txns, 0);
    for (uint64_t field = 0; field < 4; field++) /* Producer, first offset, marker, last stable. */
        sink_put_be64(&made->txns, field == 0 ? 9 : BASE + field - 1);
    store_be16(made->snapshot, 1);
    store_be32(made->snapshot + 2, crc_32c(made->snapshot + 6, 4));
    made->epochs[0] = (struct remote_epoch){BASE, 2};
    made->epochs[1] = (struct remote_epoch){made->base[batches / 2], 5};
    made->segment = (struct remote_segment){
        .id = io_random_uuid(rig->store.io),
        .offset_first = BASE,
        .offset_end = MAX(made->base[batches], BASE + RECORDS),
        .max_timestamp_ms = 10 * (made->base[batches] - gap - 1),
        .custom_metadata = VIEW_NULL,
        .epochs = made->epochs,
        .epoch_count = 2,
        .size_bytes = made->log.size_bytes,
    };
}

static struct tier_source source_of(const struct made *made)
{
    return (struct tier_source){
        .file_crc = crc_32c(made->log.data, made->log.size_bytes),
        .indexes = {sink_view(&made->offsets), sink_view(&made->times),
                    view_of(made->snapshot, sizeof(made->snapshot)), VIEW("0\n1\n2 0\n"),
                    sink_view(&made->txns)},
    };
}

static void transfer_done(struct tier_transfer *transfer)
{
    assert_null(transfer->work);
}

static struct tier_transfer *new_transfer(struct rig *rig)
{
    rig->transfer = (struct tier_transfer){.store = &rig->store,
                                           .partition = &rig->partition,
                                           .segment = &rig->made.segment,
                                           .done = transfer_done};
    return &rig->transfer;
}

/* Cancels it after `turns`. */
static enum tier_result finish_transfer(struct rig *rig, uint32_t turns)
{
    for (; rig->transfer.work != NULL; turn(rig))
        if (turns-- == 0) tier_transfer_cancel(&rig->transfer);
    return rig->transfer.result;
}

static struct io_file *write_file(struct rig *rig, struct view bytes)
{
    struct io_file *file;
    int flags = IO_OPEN_WRITE | IO_OPEN_CREATE | IO_OPEN_TRUNCATE;
    assert_int_equal(io_disk_open(rig->store.io, "/segment", flags, &file), 0);
    if (bytes.size > 0)
        assert_int_equal(io_disk_write(rig->store.io, file, bytes.data, bytes.size, 0), bytes.size);
    return file;
}

static void upload(struct rig *rig)
{
    struct tier_source source = source_of(&rig->made);
    source.file = write_file(rig, sink_view(&rig->made.log));
    open_store(rig, rig->made.log.size_bytes / 3 + 1);
    assert_true(tier_transfer_upload(new_transfer(rig), &source));
    assert_int_equal(finish_transfer(rig, UINT32_MAX), TIER_OK);
    io_disk_close(rig->store.io, source.file);
}

static void delete_all(struct rig *rig)
{
    assert_true(tier_transfer_delete(new_transfer(rig)));
    assert_int_equal(finish_transfer(rig, UINT32_MAX), TIER_OK);
    assert_int_equal(sim_object_count(rig->world), 0);
}

#define FORMATS 5

static void use_format(struct rig *rig, int number)
{
    rig->format.layout = number == 4 ? TIER_LAYOUT_LOCAL : TIER_LAYOUT_AIVEN;
    rig->format.compress = number & 1;
    rig->format.encrypt_key_id = number & 2 ? "test" : NULL;
}

/* ---- reading --------------------------------------------------------------------------------- */

#define AWAIT(rig, call)                                                                           \
    ({                                                                                             \
        enum tier_result awaited;                                                                  \
        while ((awaited = (call)) == TIER_LATER || awaited == TIER_BUSY)                           \
            turn(rig);                                                                             \
        awaited;                                                                                   \
    })

static struct tier_ref ref_of(const struct rig *rig)
{
    return (struct tier_ref){&rig->partition, &rig->made.segment};
}

/* If the read succeeds, it must return the uploaded bytes from the right batch on. */
static enum tier_result try_read(struct rig *rig, struct tier_read *read)
{
    const struct made *made = &rig->made;
    struct tier_batches out;
    enum tier_result result = tier_cache_read(rig->cache, read, &out);
    if (result != TIER_OK) return result;
    uint32_t first = 0, end;
    while (first < made->count && made->base[first] + RECORDS <= read->offset)
        first++;
    for (end = first; made->at[end] - made->at[first] < out.data.bytes.size;)
        end++;
    assert_int_equal(made->at[end] - made->at[first], out.data.bytes.size);
    assert_int_equal(first == end, first == made->count);
    assert_true(out.data.bytes.size <= read->max_bytes || end == first + 1);
    if (end > first) {
        assert_int_equal(
            memcmp(out.data.bytes.data, made->log.data + made->at[first], out.data.bytes.size), 0);
        assert_int_equal(out.offset_first, made->base[first]);
    }
    read->offset = end > first ? made->base[end - 1] + RECORDS : made->segment.offset_end;
    assert_int_equal(out.offset_next, read->offset);
    buf_release(out.data.buf);
    return TIER_OK;
}

static enum tier_result read_from(struct rig *rig, int64_t offset, uint32_t max_bytes, int reads)
{
    struct tier_read read = {ref_of(rig), offset, INT64_MAX, max_bytes, true};
    enum tier_result result = TIER_OK;
    while (result == TIER_OK && read.offset < rig->made.segment.offset_end && reads-- != 0)
        result = AWAIT(rig, try_read(rig, &read));
    return result;
}

static enum tier_result find_record(struct rig *rig, uint32_t batch)
{
    int64_t offset = rig->made.base[batch] + 1;
    struct tier_time_query query = {ref_of(rig), 10 * offset - 5, BASE, INT64_MAX, false};
    struct tier_time_found found;
    enum tier_result result = AWAIT(rig, tier_cache_find_time(rig->cache, &query, &found));
    if (result != TIER_OK) return result;
    assert_int_equal(found.offset, offset);
    assert_int_equal(found.timestamp_ms, 10 * offset);
    assert_int_equal(found.leader_epoch, batch < rig->made.count / 2 ? 2 : 5);
    return TIER_OK;
}

static enum tier_result read_index(struct rig *rig, enum tier_index index)
{
    struct tier_bytes file;
    enum tier_result result = AWAIT(rig, tier_cache_index(rig->cache, ref_of(rig), index, &file));
    if (result == TIER_OK)
        assert_true(view_equal(file.bytes, source_of(&rig->made).indexes[index]));
    buf_release(file.buf);
    return result;
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void names_objects_as_the_plugins_do(void **state)
{
    static const char *const keys[] = {
        "p/a-b.c-AQIDAAAAAAAAAAAAAAAAAA/7/00000000000000001000-_wAAAAAAAAAAAAAAAAAAAA.rsm-manifest",
        "p/a-b.c-7-AQIDAAAAAAAAAAAAAAAAAA/00000000000000001000-_wAAAAAAAAAAAAAAAAAAAA.txnindex",
    };
    struct rig *rig = *state;
    struct remote_segment segment = {.id = {{255}}, .offset_first = BASE};
    struct tier_parsed_key parsed;
    char key[IO_OBJECT_KEY_BYTES];
    for (int local = 1; local >= 0; local--) {
        enum tier_object object = local ? TIER_OBJECT_COUNT - 1 : TIER_OBJECT_MANIFEST;
        use_format(rig, 4 * local);
        tier_format_key(&rig->format, &rig->partition, &segment, object, key);
        assert_string_equal(key, keys[local]);
        assert_true(tier_format_parse_key(&rig->format, key, &parsed));
        assert_true(view_is(parsed.partition.topic, "a-b.c") && parsed.partition.partition == 7);
        assert_true(parsed.object == object && parsed.offset_first == BASE);
        assert_false(tier_format_parse_key(&rig->format, keys[!local], &parsed));
        for (size_t size = strlen(key); size-- > 0;) {
            key[size] = '\0';
            assert_false(tier_format_parse_key(&rig->format, key, &parsed));
        }
    }
    uint8_t room[TIER_CUSTOM_METADATA_BYTES];
    assert_true(tier_format_custom_metadata(&rig->format, &rig->partition, &segment, 1, room).null);
    rig->format.custom_fields =
        TIER_CUSTOM_REMOTE_SIZE | TIER_CUSTOM_OBJECT_PREFIX | TIER_CUSTOM_OBJECT_KEY;
    segment.custom_metadata =
        tier_format_custom_metadata(&rig->format, &rig->partition, &segment, 300, room);
    assert_int_equal(segment.custom_metadata.size, 13 + 74);
    assert_memory_equal(room, "\3\0\2\xd8\4\1\3\3p/\2\x4b\x4b", 13);
    assert_memory_equal(room + 13, keys[0] + 2, 74);
    rig->format.prefix = "changed/";
    tier_format_key(&rig->format, &rig->partition, &segment, TIER_OBJECT_MANIFEST, key);
    assert_string_equal(key, keys[0]);
}

static void check_everything(struct rig *rig)
{
    const struct made *made = &rig->made;
    struct tier_description description;
    for (uint32_t i = 0; i < made->count; i += 1 + made->count / 12) {
        assert_int_equal(read_from(rig, made->base[i] + 1, 1, 1), TIER_OK);
        assert_int_equal(read_from(rig, made->base[i] + RECORDS, 2000, 1), TIER_OK);
        assert_int_equal(find_record(rig, i), TIER_OK);
    }
    assert_int_equal(read_from(rig, BASE, 300000, -1), TIER_OK);
    for (enum tier_index index = 0; index < TIER_INDEX_COUNT; index++)
        assert_int_equal(read_index(rig, index), TIER_OK);
    assert_int_equal(AWAIT(rig, tier_cache_describe(rig->cache, ref_of(rig), &description)),
                     TIER_OK);
    assert_int_equal(description.segment.size_bytes, made->segment.size_bytes);
    assert_int_equal(description.complete, rig->format.layout == TIER_LAYOUT_AIVEN);
    if (!description.complete) return;
    assert_int_equal(description.segment.offset_end, made->segment.offset_end);
    assert_int_equal(description.segment.epochs[1].start, made->epochs[1].start);
}

static void reads_what_it_uploaded(void **state)
{
    static const struct {
        uint32_t batches, value_bytes, gap, chunk_bytes;
    } shapes[] = {
        {0,   0,      0, 1000            },
        {1,   5,      0, 1               },
        {40,  100,    0, 1000            },
        {40,  100,    9, TIER_CHUNK_BYTES},
        {150, 6000,   0, 4096            },
        {3,   400000, 2, 1500000         },
    };
    struct rig *rig = *state;
    for (int format = 0; format < FORMATS; format++) {
        for (size_t i = 0; i < ARRAY_SIZE(shapes); i++) {
            use_format(rig, format);
            rig->format.chunk_bytes = shapes[i].chunk_bytes;
            make(rig, shapes[i].batches, shapes[i].value_bytes, shapes[i].gap);
            if (i % 2 == 0) sink_reset(&rig->made.txns);
            upload(rig);
            uint64_t stored_bytes = 0;
            for (uint32_t k = 0; k < sim_object_count(rig->world); k++)
                stored_bytes += sim_object_peek(rig->world, sim_object_key(rig->world, k)).size;
            assert_int_equal(rig->transfer.stored_bytes, stored_bytes);
            check_everything(rig);
            delete_all(rig);
        }
    }
}

static void writes_the_manifest_that_the_plugin_wrote(void **state)
{
    static uint8_t log[16384], indexes[1024], manifest[1024];
    static const uint32_t ends[] = {64, 160, 308, 316, 350};
    static const struct remote_epoch epoch = {80, 0};
    struct rig *rig = *state;
    struct remote_segment *segment = &rig->made.segment;
    struct tier_source source = {.broker_id = 1};
    struct view golden[3];
    uint8_t *rooms[] = {log, indexes, manifest};
    char keys[3][IO_OBJECT_KEY_BYTES], path[2 * IO_OBJECT_KEY_BYTES];
    rig->format = (struct tier_format){.prefix = "tiered/", .chunk_bytes = 4096};
    rig->partition = (struct remote_partition){.topic = VIEW("plain")};
    *segment = (struct remote_segment){.offset_first = 80,
                                       .offset_end = 163,
                                       .max_timestamp_ms = 1798249822927,
                                       .epochs = &epoch,
                                       .epoch_count = 1,
                                       .size_bytes = 13047};
    assert_true(uuid_from_base64(VIEW("N_9ZTSiYTMmD3zm7tChF7g"), &rig->partition.topic_id));
    assert_true(uuid_from_base64(VIEW("JAuAC_BtRIma7TVpsg57GA"), &segment->id));
    for (enum tier_object i = 0; i <= TIER_OBJECT_MANIFEST; i++) {
        tier_format_key(&rig->format, &rig->partition, segment, i, keys[i]);
        (void)snprintf(path, sizeof(path), GOLDEN "bucket/%.1024s", keys[i]);
        golden[i] = load_file(path, rooms[i], i == TIER_OBJECT_LOG ? sizeof(log) : sizeof(indexes));
    }
    for (uint32_t i = 0, at = 0; i < TIER_INDEX_COUNT; at = ends[i++])
        source.indexes[i] = view_of(indexes + at, ends[i] - at);
    source.file = write_file(rig, golden[TIER_OBJECT_LOG]);
    source.file_crc = crc_32c(golden[TIER_OBJECT_LOG].data, golden[TIER_OBJECT_LOG].size);
    sim_node_wall_jump(rig->node, 1798249827679 - io_wall_ms(rig->store.io));
    io_turn(rig->store.io, 0);
    assert_true(tier_transfer_upload(new_transfer(rig), &source));
    assert_int_equal(finish_transfer(rig, UINT32_MAX), TIER_OK);
    io_disk_close(rig->store.io, source.file);
    assert_true(view_equal(sim_object_peek(rig->world, keys[0]), golden[0]));
    assert_true(view_equal(sim_object_peek(rig->world, keys[1]), golden[1]));
    /* Only the checksums are added, at the end of the member that the plugin ignores. */
    struct view written = sim_object_peek(rig->world, keys[2]);
    assert_memory_equal(written.data, manifest, golden[2].size - 2);
    assert_memory_equal(written.data + golden[2].size - 2, ",\"indexCrc32c\":[", 16);
}

/* Every answer is right, or an error that names an object of the segment. Counts the errors. */
static uint32_t probe(struct rig *rig)
{
    char key[IO_OBJECT_KEY_BYTES];
    uint32_t errors = 0;
    tier_format_key(&rig->format, &rig->partition, &rig->made.segment, TIER_OBJECT_LOG, key);
    *strrchr(key, '.') = '\0';
    new_cache(rig, 64 * MIB);
    for (int step = 0; step < 4 && errors == 0; step++) {
        enum tier_result result = step == 0
                                      ? read_from(rig, rig->made.base[rig->made.count - 2], 1, -1)
                                  : step == 1 ? read_from(rig, BASE, MIB, -1)
                                  : step == 2 ? find_record(rig, rig->made.count - 1)
                                              : read_index(rig, TIER_INDEX_PRODUCERS);
        if (result == TIER_OK && step == 3 && rig->format.layout == TIER_LAYOUT_AIVEN)
            result = read_index(rig, TIER_INDEX_TXN);
        if (result == TIER_OK) continue;
        assert_true(result >= TIER_E_MISSING && result <= TIER_E_UNSUPPORTED);
        assert_non_null(strstr(tier_cache_error(rig->cache), key));
        errors++;
    }
    return errors;
}

/* Flips one bit of every `stride`-th byte in turn, then truncates the object, then removes it. */
static void damage_object(struct rig *rig, const char *stored_key, uint32_t stride)
{
    char key[IO_OBJECT_KEY_BYTES];
    (void)snprintf(key, sizeof(key), "%s", stored_key);
    struct view stored = sim_object_peek(rig->world, key);
    uint32_t size = stored.size;
    uint8_t *copy = memcpy(malloc(size), stored.data, size);
    bool is_log = strcmp(strrchr(key, '.'), ".log") == 0;
    for (uint32_t at = 0; at < size; at += stride) {
        copy[at] ^= (uint8_t)(1 << at % 7);
        sim_object_write(rig->world, key, view_of(copy, size));
        uint32_t errors = probe(rig);
        if (is_log && !rig->format.compress) assert_int_equal(errors, 1);
        copy[at] ^= (uint8_t)(1 << at % 7);
    }
    bool needed = is_log || rig->format.layout == TIER_LAYOUT_AIVEN;
    sim_object_write(rig->world, key, view_of(copy, size - 1));
    assert_true(probe(rig) == 1 || !needed);
    assert_true(sim_object_remove(rig->world, key));
    assert_true(probe(rig) == 1 || !needed);
    sim_object_write(rig->world, key, view_of(copy, size));
    assert_int_equal(probe(rig), 0);
    free(copy);
}

static void damage_gives_an_error_never_wrong_data(void **state)
{
    struct rig *rig = *state;
    rig->format.chunk_bytes = 300;
    for (int format = 0; format < FORMATS; format++) {
        use_format(rig, format);
        make(rig, 6, 4, 0);
        upload(rig);
        for (uint32_t i = 0; i < sim_object_count(rig->world); i++)
            damage_object(rig, sim_object_key(rig->world, i),
                          format & 2 ? 23 : 1); /* RSA is slow. */
        delete_all(rig);
    }
}

/* LocalTieredStorage's indexes have no checksum, and a segment of one block does not use them. */
static void a_wrong_index_skips_no_record(void **state)
{
    struct rig *rig = *state;
    char key[IO_OBJECT_KEY_BYTES];
    use_format(rig, 4);
    make(rig, 12, 30000, 0);
    upload(rig);
    for (int index = TIER_INDEX_OFFSET; index <= TIER_INDEX_TIME; index++) {
        tier_format_key(&rig->format, &rig->partition, &rig->made.segment,
                        TIER_OBJECT_FIRST_INDEX + index, key);
        damage_object(rig, key, 1);
    }
}

/* Kafka uploads its own index. An entry may name an offset inside its batch, or in a later one. */
static void indexes_of_old_kafka_releases_lead_to_every_record(void **state)
{
    struct rig *rig = *state;
    struct made *made = &rig->made;
    use_format(rig, 4);
    make(rig, 12, 30000, 0);
    store_be32(made->offsets.data, (uint32_t)(made->base[3] - BASE));
    store_be32(made->offsets.data + INDEX_OFFSET_BYTES + 4, made->at[5]);
    upload(rig);
    for (int64_t offset = made->segment.offset_end - 1; offset >= BASE; offset--)
        assert_int_equal(read_from(rig, offset, 1, 1), TIER_OK);
    for (uint32_t batch = 0; batch < made->count; batch++)
        assert_int_equal(find_record(rig, batch), TIER_OK);
}

static void a_corrupt_length_causes_no_large_download(void **state)
{
    struct rig *rig = *state;
    make(rig, 1, 3 * MIB, 0);
    upload(rig);
    assert_int_equal(read_from(rig, BASE, 1, -1), TIER_OK);
    make(rig, 10, 350000, 0);
    store_be32(rig->made.log.data + BATCH_AT_LENGTH, 9 * MIB);
    upload(rig);
    new_cache(rig, 64 * MIB);
    assert_int_equal(read_from(rig, BASE, MIB, 1), TIER_E_DAMAGED);
    assert_in_range(tier_cache_counts(rig->cache).download_bytes, MIB, 2 * MIB);
}

static void an_unknown_key_pair_is_named(void **state)
{
    struct rig *rig = *state;
    use_format(rig, 2);
    make(rig, 2, 10, 0);
    upload(rig);
    rig->format.keyring = NULL;
    assert_int_equal(read_from(rig, BASE, MIB, 1), TIER_E_UNSUPPORTED);
    assert_non_null(strstr(tier_cache_error(rig->cache), "key pair \"test\""));
    assert_non_null(tier_keyring_add(rig->keyring, VIEW("other"), VIEW("no key"), VIEW_EMPTY));
}

/* Each reader has its own partition; all share one segment's objects, through copies of the keys.
 */
static void many_readers_progress_in_bounded_memory(void **state)
{
    enum { READERS = 50 };
    struct rig *rig = *state;
    struct remote_partition partitions[READERS];
    struct tier_read reads[READERS];
    rig->format.chunk_bytes = MIB;
    use_format(rig, 1);
    make(rig, 2, 400000, 0); /* Every batch is longer than a block. */
    upload(rig);
    for (int i = 0; i < READERS; i++) {
        partitions[i] =
            (struct remote_partition){rig->partition.topic, rig->partition.topic_id, 100 + i};
        reads[i] = (struct tier_read){
            {&partitions[i], &rig->made.segment},
            BASE, INT64_MAX, 1000, true
        };
        for (enum tier_object object = 0; object <= TIER_OBJECT_MANIFEST; object++) {
            char from[IO_OBJECT_KEY_BYTES], to[IO_OBJECT_KEY_BYTES];
            tier_format_key(&rig->format, &rig->partition, &rig->made.segment, object, from);
            tier_format_key(&rig->format, &partitions[i], &rig->made.segment, object, to);
            sim_object_write(rig->world, to, sim_object_peek(rig->world, from));
        }
    }
    sim_object_set_faults(rig->world, &(struct sim_object_faults){
                                          .delay = {600000, 900000}
    });
    new_cache(rig, 8 * MIB);
    int64_t began_ms = io_now_ms(rig->store.io);
    for (int busy = READERS; busy > 0; turn(rig)) {
        busy = 0;
        for (int i = 0; i < READERS; i++) {
            if (reads[i].offset == rig->made.segment.offset_end) continue;
            assert_in_range(try_read(rig, &reads[i]), TIER_OK, TIER_BUSY);
            busy++;
        }
        assert_true(io_now_ms(rig->store.io) - began_ms < 600000);
    }
    assert_in_range(rig->peak_bytes, 4 * MIB, 8 * MIB + 4 * MIB);
    assert_in_range(tier_cache_counts(rig->cache).requests, 4 * READERS, 8 * READERS);
    while (tier_cache_expire(rig->cache) != INT64_MAX)
        io_turn(rig->store.io, io_now_ms(rig->store.io) + 10000);
    assert_int_equal(tier_cache_counts(rig->cache).used_bytes, 0);
    new_cache(rig, 1); /* Smaller than anything. */
    assert_int_equal(read_from(rig, BASE + RECORDS, MIB, -1), TIER_OK);
}

static void reads_ahead_and_downloads_once(void **state)
{
    struct rig *rig = *state;
    make(rig, 200, 20000, 0);
    upload(rig);
    sim_object_set_faults(rig->world, &(struct sim_object_faults){
                                          .delay = {30000, 30000}
    });
    int64_t began_ms = io_now_ms(rig->store.io);
    assert_int_equal(read_from(rig, BASE, MIB, -1), TIER_OK);
    uint32_t blocks = rig->made.segment.size_bytes / MIB + 1;
    assert_int_equal(tier_cache_counts(rig->cache).requests, 1 + blocks);
    assert_in_range(io_now_ms(rig->store.io) - began_ms, 60, 30 * blocks / 2); /* Simulated time. */
}

static void a_single_reader_gets_all_of_the_read_ahead(void **state)
{
    struct rig *rig = *state;
    make(rig, 200, 20000, 0);
    upload(rig);
    new_cache(rig, 8 * MIB);
    sim_object_set_faults(rig->world, &(struct sim_object_faults){
                                          .delay = {30000, 30000}
    });
    assert_int_equal(read_from(rig, BASE, MIB, 2), TIER_OK);
    assert_true(rig->made.segment.size_bytes > 8 * MIB);
    /* The manifest and the blocks. With the share of one of two readers, there would be five. */
    assert_true(tier_cache_counts(rig->cache).requests >= 1 + 6);
}

static void survives_a_failing_store_and_failed_allocations(void **state)
{
    struct rig *rig = *state;
    make(rig, 30, 100, 0);
    struct tier_source source = source_of(&rig->made);
    source.file = write_file(rig, sink_view(&rig->made.log));
    uint32_t results[TIER_E_CANCELED + 1] = {0};
    for (uint32_t round = 0; round < 90; round++) {
        use_format(rig, round % 2 == 0 ? 1 : 4);
        new_cache(rig, MIB);
        struct sim_object_faults faults = {.fail_per_million = round % 3 == 0 ? 150000 : 0};
        sim_object_set_faults(rig->world, &faults);
        if (round % 3 == 1) sim_node_fail_memory(rig->node, 1 + round / 3, false);
        enum tier_result result = TIER_E_MEMORY;
        if (tier_transfer_upload(new_transfer(rig), &source))
            result = finish_transfer(rig, round % 3 == 2 ? round / 6 : UINT32_MAX);
        results[result]++;
        if (round % 3 == 2) sim_node_fail_memory(rig->node, 1 + round % 11, false);
        while (result == TIER_OK &&
               (read_from(rig, BASE, 999, -1) != TIER_OK || find_record(rig, 9) != TIER_OK))
            turn(rig);
        sim_node_heal(rig->node);
        sim_object_set_faults(rig->world, NULL);
        io_turn(rig->store.io, io_now_ms(rig->store.io) + 1000);
        delete_all(rig);
    }
    assert_true(results[TIER_OK] > 0 && results[TIER_E_STORE] > 0);
    assert_true(results[TIER_E_MEMORY] > 0 && results[TIER_E_CANCELED] > 0);
    rig->made.segment.size_bytes++;
    assert_true(tier_transfer_upload(new_transfer(rig), &source));
    assert_int_equal(finish_transfer(rig, UINT32_MAX), TIER_E_LOCAL);
    assert_int_equal(sim_object_count(rig->world), 0);
    io_disk_close(rig->store.io, source.file);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        CASE(names_objects_as_the_plugins_do),
        CASE(reads_what_it_uploaded),
        CASE(writes_the_manifest_that_the_plugin_wrote),
        CASE(damage_gives_an_error_never_wrong_data),
        CASE(a_wrong_index_skips_no_record),
        CASE(indexes_of_old_kafka_releases_lead_to_every_record),
        CASE(a_corrupt_length_causes_no_large_download),
        CASE(an_unknown_key_pair_is_named),
        CASE(many_readers_progress_in_bounded_memory),
        CASE(reads_ahead_and_downloads_once),
        CASE(a_single_reader_gets_all_of_the_read_ahead),
        CASE(survives_a_failing_store_and_failed_allocations),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
