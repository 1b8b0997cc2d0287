/* quorum_voters.c - see quorum_voters.h. */
#include "core/raft/quorum_voters.h"

#include "base/decimal.h"
#include "gen/voters_record.h"

static size_t voter_bytes(const struct quorum_voter *voter)
{
    size_t size = voter->endpoint_count * sizeof(struct quorum_endpoint);
    for (uint32_t i = 0; i < voter->endpoint_count; i++)
        size += voter->endpoints[i].name.size + voter->endpoints[i].host.size;
    return (size + 15) & ~(size_t)15;
}

static struct view text_copy(uint8_t **at, struct view text)
{
    if (text.size > 0) memcpy(*at, text.data, text.size);
    struct view copy = view_of(*at, text.size);
    *at += text.size;
    return copy;
}

struct voter_set *quorum_voters_copy(struct mem *mem,
                                     const struct quorum_voter *voters,
                                     uint32_t count,
                                     int64_t offset)
{
    size_t size = sizeof(struct voter_set) + count * sizeof(struct quorum_voter);
    for (uint32_t i = 0; i < count; i++)
        size += voter_bytes(&voters[i]);
    struct voter_set *set = mem_get(mem, size);
    if (set == NULL) return NULL;
    set->offset = offset;
    set->size_bytes = (uint32_t)size;
    set->count = count;
    uint8_t *at = (uint8_t *)&set->voters[count];
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *end = at + voter_bytes(&voters[i]);
        struct quorum_endpoint *endpoints = (struct quorum_endpoint *)(void *)at;
        at += voters[i].endpoint_count * sizeof(*endpoints);
        for (uint32_t e = 0; e < voters[i].endpoint_count; e++) {
            endpoints[e].name = text_copy(&at, voters[i].endpoints[e].name);
            endpoints[e].host = text_copy(&at, voters[i].endpoints[e].host);
            endpoints[e].port = voters[i].endpoints[e].port;
        }
        set->voters[i] = voters[i];
        set->voters[i].endpoints = endpoints;
        at = end;
    }
    list_init(&set->link);
    return set;
}

struct voter_set *quorum_voters_free(struct mem *mem, struct voter_set *set)
{
    return set == NULL ? NULL : mem_put(mem, set, set->size_bytes);
}

static bool voter_from(const struct voters_record_voter *in,
                       struct arena *arena,
                       struct quorum_voter *out)
{
    uint32_t count = (uint32_t)MAX(in->endpoints.count, 0);
    struct quorum_endpoint *endpoints = arena_get(arena, (count + 1) * sizeof(*endpoints));
    if (endpoints == NULL) return false;
    for (uint32_t i = 0; i < count; i++)
        endpoints[i] = (struct quorum_endpoint){
            in->endpoints.items[i].name, in->endpoints.items[i].host, in->endpoints.items[i].port};
    *out = (struct quorum_voter){
        .id = in->voter_id,
        .directory = in->voter_directory_id,
        .endpoints = endpoints,
        .endpoint_count = count,
        .kraft_min = in->k_raft_version_feature.min_supported_version,
        .kraft_max = in->k_raft_version_feature.max_supported_version,
    };
    return true;
}

struct voter_set *quorum_voters_decode(struct mem *mem,
                                       struct view record,
                                       int64_t offset,
                                       bool *corrupt)
{
    struct arena arena;
    struct voters_record decoded;
    struct voter_set *set = NULL;
    struct reader in = reader_of(record);
    bool whole = false;
    arena_init(&arena, mem, 0);
    if (wire_decode(&in, wire_form(&wire_voters_record, 0), &arena, &decoded)) {
        uint32_t count = (uint32_t)MAX(decoded.voters.count, 0);
        struct quorum_voter *voters = arena_get(&arena, (count + 1) * sizeof(*voters));
        whole = voters != NULL && count > 0 && count <= QUORUM_VOTERS_MAX;
        for (uint32_t i = 0; whole && i < count; i++)
            whole = voter_from(&decoded.voters.items[i], &arena, &voters[i]);
        if (whole) set = quorum_voters_copy(mem, voters, count, offset);
    }
    *corrupt = !whole && !arena.failed;
    arena_free(&arena);
    return set;
}

bool quorum_voter_equal(const struct quorum_voter *a, const struct quorum_voter *b)
{
    if (a->id != b->id || !uuid_equal(a->directory, b->directory) ||
        a->endpoint_count != b->endpoint_count || a->kraft_min != b->kraft_min ||
        a->kraft_max != b->kraft_max)
        return false;
    for (uint32_t i = 0; i < a->endpoint_count; i++) {
        const struct quorum_endpoint *other = quorum_voter_endpoint(b, a->endpoints[i].name);
        if (other == NULL || !view_equal(a->endpoints[i].host, other->host) ||
            a->endpoints[i].port != other->port)
            return false;
    }
    return true;
}

const struct quorum_endpoint *quorum_voter_endpoint(const struct quorum_voter *voter,
                                                    struct view listener)
{
    for (uint32_t i = 0; voter != NULL && i < voter->endpoint_count; i++)
        if (view_equal(voter->endpoints[i].name, listener)) return &voter->endpoints[i];
    return NULL;
}

const struct quorum_voter *quorum_voters_find(const struct voter_set *set, int32_t id)
{
    for (uint32_t i = 0; i < set->count; i++)
        if (set->voters[i].id == id) return &set->voters[i];
    return NULL;
}

bool quorum_voter_matches(const struct quorum_voter *voter, int32_t id, struct uuid directory)
{
    return voter != NULL && voter->id == id &&
           (uuid_is_zero(voter->directory) || uuid_equal(voter->directory, directory));
}

/* Remove and return what follows the last `separator`, or everything if there is none. */
static struct view take_last(struct view *text, uint8_t separator)
{
    uint32_t at = text->size;
    while (at > 0 && text->data[at - 1] != separator)
        at--;
    struct view last = view_of(text->data + at, text->size - at);
    text->size = at > 0 ? at - 1 : 0;
    return last;
}

static bool parse_voter(struct view text,
                        struct quorum_voter *voter,
                        struct quorum_endpoint *endpoint)
{
    int32_t port = (int32_t)decimal_parse(take_last(&text, ':'), UINT16_MAX);
    struct view address = take_last(&text, '@');
    struct view host = take_last(&address, '/'); /* Kafka ignores a scheme. */
    if (host.size > 2 && host.data[0] == '[') host = view_of(host.data + 1, host.size - 2);
    endpoint->host = host;
    endpoint->port = (uint16_t)port;
    *voter = (struct quorum_voter){
        .id = (int32_t)decimal_parse(text, INT32_MAX), .endpoints = endpoint, .endpoint_count = 1};
    return port >= 0 && (text.size == 0 || voter->id >= 0);
}

struct quorum_voter *quorum_voters_parse(struct view text,
                                         struct view listener,
                                         struct arena *arena,
                                         uint32_t *count)
{
    *count = text.size > 0;
    for (uint32_t i = 0; i < text.size; i++)
        *count += text.data[i] == ',';
    if (*count > QUORUM_VOTERS_MAX) return NULL;
    struct quorum_voter *voters = arena_get(arena, (*count + 1) * sizeof(*voters));
    struct quorum_endpoint *endpoints = arena_get(arena, (*count + 1) * sizeof(*endpoints));
    if (voters == NULL || endpoints == NULL) return NULL;
    for (uint32_t i = *count; i-- > 0;) {
        endpoints[i].name = listener;
        if (!parse_voter(take_last(&text, ','), &voters[i], &endpoints[i])) return NULL;
    }
    return voters;
}

bool quorum_control_add(struct step *step,
                        int16_t type,
                        const struct wire_message *message,
                        int16_t version,
                        const void *value)
{
    uint8_t *key = step_get(step, 4);
    if (key == NULL) return false;
    store_be16(key, 0);
    store_be16(key + 2, (uint16_t)type);
    return step_add_keyed(
        step, (struct step_part){.bytes = view_of(key, 4)},
        (struct step_part){.message = message, .value = value, .version = version});
}

static bool voter_into(struct step *step,
                       const struct quorum_voter *in,
                       struct voters_record_voter *out)
{
    wire_struct_defaults(&wire_voters_record_voter_shape, out);
    out->voter_id = in->id;
    out->voter_directory_id = in->directory;
    out->k_raft_version_feature.min_supported_version = in->kraft_min;
    out->k_raft_version_feature.max_supported_version = in->kraft_max;
    out->endpoints.items = step_get(step, (in->endpoint_count + 1) * sizeof(*out->endpoints.items));
    if (out->endpoints.items == NULL) return false;
    out->endpoints.count = (int32_t)in->endpoint_count;
    for (uint32_t i = 0; i < in->endpoint_count; i++) {
        wire_struct_defaults(&wire_voters_record_endpoint_shape, &out->endpoints.items[i]);
        out->endpoints.items[i].name = in->endpoints[i].name;
        out->endpoints.items[i].host = in->endpoints[i].host;
        out->endpoints.items[i].port = in->endpoints[i].port;
    }
    return true;
}

bool quorum_voters_add(struct step *step, const struct quorum_voter *voters, uint32_t count)
{
    struct voters_record *record = step_get(step, sizeof(*record));
    if (record == NULL) return false;
    wire_defaults(&wire_voters_record, record);
    record->voters.items = step_get(step, (count + 1) * sizeof(*record->voters.items));
    if (record->voters.items == NULL) return false;
    record->voters.count = (int32_t)count;
    for (uint32_t i = 0; i < count; i++)
        if (!voter_into(step, &voters[i], &record->voters.items[i])) return false;
    return quorum_control_add(step, QUORUM_KRAFT_VOTERS, &wire_voters_record, 0, record);
}
