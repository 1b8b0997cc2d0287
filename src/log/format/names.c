/* names.c - see names.h. */
#include "log/format/names.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/limits.h"
#include "log/log_manager.h"

#define UUID_HEX_SIZE    32u
#define TOPIC_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static bool names_hex(const char *text, size_t size)
{
    for (size_t i = 0; i < size; i++)
        if (!((text[i] >= '0' && text[i] <= '9') || (text[i] >= 'a' && text[i] <= 'f')))
            return false;
    return true;
}

static struct uuid names_uuid(const char *text)
{
    struct uuid id = {{0}};
    for (size_t i = 0; i < sizeof(id.bytes); i++)
        id.bytes[i] = (uint8_t)hex_number(text + 2 * i, 2);
    return id;
}

/* Split "TOPIC-PARTITION" of `size` bytes at its last dash. */
static bool names_split(const char *name, size_t size, struct dir_name *out)
{
    size_t dash = size;
    while (dash > 0 && name[dash - 1] != '-')
        dash--;
    if (dash < 2 || dash == size || size - dash > 10) return false;
    if (name[dash] == '0' && size - dash > 1) return false;
    if (strspn(name, TOPIC_CHARACTERS) < dash) return false;
    int64_t partition = 0;
    for (size_t i = dash; i < size; i++) {
        if (name[i] < '0' || name[i] > '9') return false;
        partition = partition * 10 + (name[i] - '0');
    }
    if (partition > INT32_MAX || dash - 1 > TOPIC_NAME_MAX) return false;
    out->topic = view_of(name, (uint32_t)(dash - 1));
    out->partition = (int32_t)partition;
    return true;
}

struct dir_name names_parse(const char *name)
{
    static const struct {
        const char *suffix;
        enum dir_name_kind kind;
    } asides[] = {
        {"-delete", NAMES_DELETE},
        {"-stray",  NAMES_STRAY },
        {"-future", NAMES_FUTURE}
    };
    struct dir_name out = {.kind = NAMES_SKIP};
    static const char *const skipped[] = {"__cluster_metadata-0", "remote-log-index-cache",
                                          "lost+found",           ".snapshot",
                                          ".snapshots",           ".zfs"};
    for (size_t i = 0; i < ARRAY_SIZE(skipped); i++)
        if (strcmp(name, skipped[i]) == 0) return out;

    size_t size = strlen(name);
    out.kind = NAMES_BAD;
    for (size_t i = 0; i < ARRAY_SIZE(asides); i++) {
        size_t suffix = strlen(asides[i].suffix);
        if (size <= suffix || strcmp(name + size - suffix, asides[i].suffix) != 0) continue;
        size_t stem = size - suffix; /* TOPIC-PARTITION.UUID */
        if (stem <= UUID_HEX_SIZE + 1 || name[stem - UUID_HEX_SIZE - 1] != '.') return out;
        if (!names_hex(name + stem - UUID_HEX_SIZE, UUID_HEX_SIZE)) return out;
        if (names_split(name, stem - UUID_HEX_SIZE - 1, &out)) out.kind = asides[i].kind;
        out.suffix_id = names_uuid(name + stem - UUID_HEX_SIZE);
        return out;
    }
    if (names_split(name, size, &out)) out.kind = NAMES_PARTITION;
    return out;
}

struct view names_deleted_topic(struct view topic, int32_t partition)
{
    int tail = snprintf(NULL, 0, "-%d.%32s-delete", partition, "");
    assert(tail > 0);
    return view_of(topic.data, MIN(topic.size, 255u - (uint32_t)tail));
}

bool logs_move_name_fits(struct view topic, int32_t partition)
{
    char tail[80];
    int size = snprintf(tail, sizeof(tail), "-%d.%32s-future", partition, "");
    assert(size > 0);
    return topic.size + (uint32_t)size <= 255;
}

struct dir_name_text names_with_suffix(struct view topic,
                                       int32_t partition,
                                       struct uuid id,
                                       const char *suffix)
{
    char hex[UUID_HEX_SIZE + 1];
    *hex_put(hex, id.bytes, sizeof(id.bytes)) = '\0';
    char tail[80];
    int tail_size = snprintf(tail, sizeof(tail), "-%d.%s-%s", partition, hex, suffix);
    assert(tail_size > 0);
    uint32_t topic_size = MIN(topic.size, 255u - (uint32_t)tail_size);
    struct dir_name_text name;
    int size = snprintf(name.text, sizeof(name.text), "%.*s%s", (int)topic_size,
                        (const char *)topic.data, tail);
    assert(size > 0);
    assert((size_t)size < sizeof(name.text));
    return name;
}

struct segment_name names_segment_file(int64_t base, const char *suffix)
{
    struct segment_name name;
    size_t suffix_bytes = strlen(suffix);
    assert(suffix_bytes > 0 && 20 + suffix_bytes < sizeof(name.text));
    uint64_t rest = (uint64_t)base;
    for (uint32_t i = 20; i-- > 0; rest /= 10)
        name.text[i] = (char)('0' + rest % 10);
    memcpy(name.text + 20, suffix, suffix_bytes + 1);
    return name;
}

const char *names_parse_segment_file(const char *name, int64_t *base)
{
    *base = 0;
    for (uint32_t i = 0; i < 20; i++)
        if (name[i] < '0' || name[i] > '9' || __builtin_mul_overflow(*base, 10, base) ||
            __builtin_add_overflow(*base, name[i] - '0', base))
            return NULL;
    return name + 20;
}
