/* meta_properties.c - meta.properties, and UUIDs as text.
 *
 * The file has Java properties syntax, in any order:
 *
 * | Key          | Value                                                                |
 * | ------------ | -------------------------------------------------------------------- |
 * | version      | 1, or 0 if the directory was first used with ZooKeeper               |
 * | cluster.id   | For example MkU3OEVBNTcwNTJENDM2Qk                                   |
 * | node.id      | An integer; version 0 has broker.id instead                          |
 * | directory.id | 16 bytes as 22 characters of base64url; the IDs 0 to 99 are reserved |
 */
#include "log/format/meta_properties.h"

#include <errno.h>
#include <stdio.h>

#include "base/decimal.h"
#include "base/uuid.h"
#include "log/format/names.h"
#include "record/sink.h"
#include "sys/properties.h"

#define META_NAME      "meta.properties"
#define META_BYTES_MAX (64u * 1024u)

/* With its line break. */
#define DIRECTORY_ID_LINE_BYTES (sizeof("directory.id=") + UUID_BASE64_BYTES)

void log_uuid_print(struct uuid uuid, char out[23])
{
    uuid_to_base64(uuid, out);
    out[UUID_BASE64_BYTES] = '\0';
}

/* The last digit's four unused bits must be zero, so that corruption there is noticed too. */
bool log_uuid_parse(struct view text, struct uuid *out)
{
    return !text.null && uuid_from_base64(text, out) &&
           memchr("AQgw", text.data[UUID_BASE64_BYTES - 1], 4) != NULL;
}

/* ---- meta.properties ------------------------------------------------------------------------- */

static bool meta_is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\f' || c == '\r';
}

static bool meta_integer(struct view text, int32_t *out)
{
    int64_t value = decimal_parse(text, INT32_MAX);
    if (value < 0) return false;
    *out = (int32_t)value;
    return true;
}

/* Sets `*may_hide_id` if a damaged key or line break may have put the directory id in this line. */
static bool meta_set(struct log_meta *meta, struct view key, struct view value, bool *may_hide_id)
{
    while (value.size > 0 && meta_is_space(value.data[value.size - 1]))
        value.size--;
    if (view_is(key, "version")) return meta_integer(value, &meta->version);
    if (view_is(key, "node.id") || view_is(key, "broker.id"))
        return meta_integer(value, &meta->node_id);
    if (view_is(key, "directory.id")) return log_uuid_parse(value, &meta->directory_id);
    if (view_is(key, "cluster.id")) {
        if (value.size == 0 || value.size >= sizeof(meta->cluster_id)) return false;
        memcpy(meta->cluster_id, value.data, value.size);
        meta->cluster_id[value.size] = '\0';
    }
    *may_hide_id |= !view_is(key, "cluster.id") || value.size > DIRECTORY_ID_LINE_BYTES;
    return true; /* Ignore other keys. */
}

static int meta_parse(struct mem *mem, struct view text, struct log_meta *out)
{
    *out = (struct log_meta){.node_id = -1, .version = -1};
    if (text.size == 0) return LOG_META_INVALID;
    struct properties properties = {0};
    struct arena arena;
    uint32_t line;
    arena_init(&arena, mem, 0);
    enum properties_result result = properties_parse(&properties, text, &arena, &line);
    bool good = result == PROPERTIES_OK;
    bool may_hide_id = false;
    for (uint32_t i = 0; i < properties.count; i++)
        good &= meta_set(out, properties.items[i].name, properties.items[i].value, &may_hide_id);
    arena_free(&arena);
    if (result == PROPERTIES_E_NO_MEMORY) return -ENOMEM;
    bool version_0 = out->version == 0;
    bool version_1 = out->version == 1 && out->node_id >= 0 && out->cluster_id[0] != '\0';
    /* Damage must not make the node invent a new directory id. */
    if (may_hide_id && uuid_is_zero(out->directory_id)) return LOG_META_INVALID;
    return good && (version_0 || version_1) ? LOG_META_OK : LOG_META_INVALID;
}

int log_meta_read(struct io *io, const char *path, struct log_meta *out)
{
    struct disk_bytes bytes;
    struct mem *mem = io_mem(io);
    int error = disk_read_whole(io, mem, disk_join(path, META_NAME).text, META_BYTES_MAX, &bytes);
    if (error == -ENOENT || error == -ENOTDIR) return LOG_META_MISSING;
    if (error == -EFBIG) return LOG_META_INVALID;
    if (error < 0) return error;
    int result = meta_parse(mem, view_of(bytes.data, bytes.size_bytes), out);
    disk_free(mem, &bytes);
    return result;
}

int log_meta_write(struct io *io, const char *path, const struct log_meta *meta)
{
    return log_meta_write_after(io, path, meta, (struct disk_needed){0});
}

int log_meta_write_after(struct io *io,
                         const char *path,
                         const struct log_meta *meta,
                         struct disk_needed needed)
{
    assert(meta->node_id >= 0);
    assert(!uuid_is_zero(meta->directory_id));
    int error = io_disk_mkdir(io, path);
    if (error < 0 && error != -EEXIST) return error;

    char id[23];
    log_uuid_print(meta->directory_id, id);
    char text[512];
    int length =
        snprintf(text, sizeof(text), "#\ncluster.id=%s\ndirectory.id=%s\n%s=%d\nversion=%d\n",
                 meta->cluster_id, id, meta->version == 0 ? "broker.id" : "node.id", meta->node_id,
                 meta->version);
    assert(length > 0);
    assert((size_t)length < sizeof(text));
    return disk_replace_after(io, path, META_NAME, view_of(text, (uint32_t)length), needed);
}

/* ---- the contents of a directory ------------------------------------------------------------- */

struct stranger {
    struct io *io;
    const char *path;
    char *name;
    int result;
};

static bool check_entry(void *context, const char *name)
{
    struct stranger *search = context;
    struct io_stat stat;
    if (io_disk_stat(search->io, disk_join(search->path, name).text, &stat) < 0) return true;
    if (!stat.is_directory || names_parse(name).kind != NAMES_BAD) return true;
    (void)snprintf(search->name, 256, "%s", name);
    search->result = LOG_DIR_STRANGER;
    return false;
}

int log_dir_stranger(struct io *io, const char *path, char name[256])
{
    struct stranger search = {io, path, name, 0};
    int error = io_disk_list(io, path, check_entry, &search);
    return error < 0 ? error : search.result;
}

static bool note_partition(void *context, const char *name)
{
    bool *found = context;
    /* The ballast file of any shard but the first has the name of a partition. */
    *found = names_parse(name).kind == NAMES_PARTITION &&
             strncmp(name, LOG_BALLAST_NAME, strlen(LOG_BALLAST_NAME)) != 0;
    return !*found;
}

int log_dir_has_partitions(struct io *io, const char *path)
{
    bool found = false;
    int error = io_disk_list(io, path, note_partition, &found);
    return error < 0 ? error : found;
}
