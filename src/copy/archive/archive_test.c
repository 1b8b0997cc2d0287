/* archive_test.c - manifests that no backup writes. test/cli/backup_archive has whole archives. */
#include "copy/archive/archive.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "copy/archive/document.h"
#include "io/backend.h"
#include "io/object_backend.h"
#include "sys/memory.h"

#define MANIFEST(members)                                                                          \
    VIEW("{\"version\":1,\"name\":\"m\",\"parent\":\"\",\"state\":\"s\",\"stateCrc\":0,"           \
         "\"pointMs\":0" members "}")

static struct mem mem;
static struct arena arena;

static int set_up(void **state)
{
    memory_init(&mem, 256U << 20);
    arena_init(&arena, &mem, 0);
    return 0;
}

static int tear_down(void **state)
{
    arena_free(&arena);
    return mem_used(&mem) != 0;
}

/* A cached frame needs no store. */
static enum archive_result read_frame(struct view frame)
{
    struct archive archive = {.store.hides_damage = true};
    struct archive_entry entry = {.name = VIEW("m"), .cached = &frame};
    struct backup_manifest manifest;
    return archive_read_manifest(&archive, &entry, &arena, &manifest);
}

static void allocates_nothing_for_an_impossible_content_size(void **state)
{
    assert_int_equal(read_frame(VIEW("\x28\xb5\x2f\xfd\xa0\0\0\0\x30\x09\0\0{")), ARCHIVE_DAMAGED);
}

static void reads_a_frame_of_the_highest_ratio(void **state)
{
    struct view manifest = MANIFEST("");
    uint32_t size_bytes = 8U << 20;
    char *text = memset(backup_get(&arena, size_bytes), ' ', size_bytes);
    memcpy(text, manifest.data, manifest.size);
    assert_int_equal(read_frame(archive_compress(view_of(text, size_bytes), VIEW_EMPTY, &arena)),
                     ARCHIVE_OK);
}

static void reads_an_optional_string_in_base64(void **state)
{
    struct backup_manifest manifest;
    assert_int_equal(
        document_read_manifest(MANIFEST(",\"stateBaseBase64\":\"/w==\""), &arena, &manifest),
        DOCUMENT_OK);
    assert_true(view_is(manifest.state_base, "\xff"));
    assert_false(manifest.oldest_data.null);
    assert_int_equal(manifest.oldest_data.size, 0);
}

/* A store in which every object has this size. */
static uint64_t object_bytes;

static void submit(struct io_object_store *store,
                   struct io_object_op *op,
                   const struct io_object_request *request)
{
    op->object_bytes = object_bytes;
    op->result = (int64_t)MIN(request->size, object_bytes - MIN(request->offset, object_bytes));
    op->in_flight = false;
}

static void close_store(struct io_object_store *store)
{
}

static int open_store(struct io *io,
                      const struct io_object_config *config,
                      struct io_object_store **out,
                      char error[IO_OBJECT_ERROR_BYTES])
{
    static const struct io_object_methods methods = {.submit = submit, .close = close_store};
    static struct io_object_store store = {.methods = &methods};
    *out = &store;
    return 0;
}

static uint32_t no_events(struct io *io, int64_t until_ms)
{
    return 0;
}

static uint32_t read_size(int64_t position, int64_t size_bytes)
{
    static const struct io_backend backend = {.turn = no_events, .object_open = open_store};
    struct io io = {.backend = &backend};
    struct copy_job job = {.mem = &mem, .io = &io};
    struct archive_range range = {VIEW("data"), position + size_bytes, position, size_bytes};
    struct archive_store store;
    struct view bytes;
    assert_int_equal(archive_store_open(&job, "/archive", ARCHIVE_EXISTING, &store), JOB_OK);
    assert_true(archive_store_prefetch(&store, range));
    assert_int_equal(archive_store_read(&store, range, &bytes), ARCHIVE_OK);
    archive_store_close(&store);
    return bytes.size;
}

static void reads_only_what_an_object_has(void **state)
{
    object_bytes = 100;
    assert_int_equal(read_size(10, INT32_MAX), 90);
    assert_int_equal(read_size(200, INT32_MAX), 0);
    object_bytes = 70 << 20;
    assert_int_equal(read_size(1 << 20, 65 << 20), 65 << 20);
    assert_int_equal(read_size(1 << 20, INT32_MAX), 69 << 20);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(allocates_nothing_for_an_impossible_content_size),
        TEST(reads_a_frame_of_the_highest_ratio),
        TEST(reads_only_what_an_object_has),
        TEST(reads_an_optional_string_in_base64),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
