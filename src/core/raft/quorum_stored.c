/* quorum_stored.c - the text of the file quorum-state, Kafka's JSON of data version 0 and 1.
 *
 *   {"leaderId":1,"leaderEpoch":2,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}
 *   {"clusterId":"","leaderId":1,"leaderEpoch":2,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}
 */
#include "core/raft/quorum.h"

#include "base/decimal.h"
#include "base/uuid.h"

/* ---- reading --------------------------------------------------------------------------------- */

/* What follows `"name":` in the text; the null view: it is not there. */
static struct view member(struct view text, struct view name)
{
    for (uint32_t i = 0; i + name.size + 3 <= text.size; i++) {
        const uint8_t *p = text.data + i;
        if (p[0] != '"' || memcmp(p + 1, name.data, name.size) != 0 || p[1 + name.size] != '"')
            continue;
        uint32_t at = i + name.size + 2;
        while (at < text.size && (text.data[at] == ' ' || text.data[at] == ':'))
            at++;
        return view_of(text.data + at, text.size - at);
    }
    return VIEW_NULL;
}

static bool member_int(struct view text, struct view name, int32_t *out)
{
    struct view rest = member(text, name);
    if (rest.null) return false;
    bool negative = rest.size > 0 && rest.data[0] == '-';
    rest = view_of(rest.data + negative, rest.size - negative);
    int64_t value = decimal_parse(view_of(rest.data, decimal_digits(rest)), INT32_MAX);
    if (value < 0) return false;
    *out = (int32_t)(negative ? -value : value);
    return true;
}

static bool uuid_parse(struct view text, struct uuid *out)
{
    return text.size > UUID_BASE64_BYTES && text.data[0] == '"' &&
           uuid_from_base64(view_of(text.data + 1, UUID_BASE64_BYTES), out);
}

bool quorum_stored_read(struct view text, struct quorum_stored *out)
{
    int32_t version;
    *out = (struct quorum_stored){0};
    if (!member_int(text, VIEW("data_version"), &version) || version < 0 || version > 1)
        return false;
    if (!member_int(text, VIEW("leaderId"), &out->leader_id) ||
        !member_int(text, VIEW("leaderEpoch"), &out->leader_epoch) ||
        !member_int(text, VIEW("votedId"), &out->voted_id) || out->leader_epoch < 0)
        return false;
    return version == 0 ||
           uuid_parse(member(text, VIEW("votedDirectoryId")), &out->voted_directory);
}

bool quorum_stored_has_other_voter(struct view text, int32_t id)
{
    int32_t voter;
    for (; member_int(text, VIEW("voterId"), &voter); text = member(text, VIEW("voterId")))
        if (voter != id) return true;
    return false;
}

bool quorum_stored_shows_others(struct view text, int32_t id)
{
    struct quorum_stored stored;
    if (!member(text, VIEW("voterId")).null) return quorum_stored_has_other_voter(text, id);
    return quorum_stored_read(text, &stored) && stored.leader_id >= 0 && stored.leader_id != id;
}

/* ---- writing --------------------------------------------------------------------------------- */

struct text {
    uint8_t *at;
};

static void put(struct text *t, const char *literal)
{
    while (*literal != '\0')
        *t->at++ = (uint8_t)*literal++;
}

static void put_int(struct text *t, int64_t value)
{
    char digits[24];
    uint32_t count = 0;
    uint64_t rest = value < 0 ? (uint64_t)-value : (uint64_t)value;
    do {
        digits[count++] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest > 0);
    if (value < 0) *t->at++ = '-';
    while (count > 0)
        *t->at++ = (uint8_t)digits[--count];
}

static void put_uuid(struct text *t, struct uuid id)
{
    uuid_to_base64(id, t->at);
    t->at += UUID_BASE64_BYTES;
}

struct view quorum_stored_write(const struct quorum *quorum,
                                const struct quorum_stored *stored,
                                struct arena *arena)
{
    uint32_t voters;
    const struct quorum_voter *voter = quorum_voters(quorum, &voters);
    bool old = quorum_kraft_version(quorum) == 0;
    uint8_t *start = arena_get(arena, 256 + (size_t)voters * 32);
    if (start == NULL) return VIEW_NULL;
    struct text t = {start};
    put(&t, old ? "{\"clusterId\":\"\",\"leaderId\":" : "{\"leaderId\":");
    put_int(&t, stored->leader_id);
    put(&t, ",\"leaderEpoch\":");
    put_int(&t, stored->leader_epoch);
    put(&t, ",\"votedId\":");
    put_int(&t, stored->voted_id);
    if (old) {
        put(&t, ",\"appliedOffset\":0,\"currentVoters\":[");
        for (uint32_t i = 0; i < voters; i++) {
            put(&t, i > 0 ? ",{\"voterId\":" : "{\"voterId\":");
            put_int(&t, voter[i].id);
            put(&t, "}");
        }
        put(&t, "],\"data_version\":0}");
    } else {
        put(&t, ",\"votedDirectoryId\":\"");
        put_uuid(&t, stored->voted_directory);
        put(&t, "\",\"data_version\":1}");
    }
    return view_of(start, (uint32_t)(t.at - start));
}
