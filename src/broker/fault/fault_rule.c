/* fault_rule.c - the table of rules, matching and counting; see fault.h. */
#include "base/bytes.h"
#include "base/xxh3.h"
#include "broker/fault/fault.h"
#include "gen/api/keys.h"
#include "gen/errors.h"

#define NAME_HEAD_BYTES 3u

/* ---- matching -------------------------------------------------------------------------------- */

bool fault_name_next(struct view *names, struct fault_name *out)
{
    if (names->size < NAME_HEAD_BYTES) return false;
    uint32_t size = load_be16(names->data + 1), whole = NAME_HEAD_BYTES + size;
    if (names->size < whole) return false;
    *out = (struct fault_name){names->data[0], view_of(names->data + NAME_HEAD_BYTES, size)};
    *names = view_of(names->data + whole, names->size - whole);
    return true;
}

static bool text_matches(const struct fault_text *wanted, struct view text)
{
    return !wanted->given || view_equal(fault_text_view(wanted), text.null ? VIEW_EMPTY : text);
}

bool fault_matches_partition(const struct fault_match *match, struct view topic, int32_t partition)
{
    return text_matches(&match->topic, topic) &&
           (match->partition < 0 || match->partition == partition);
}

static bool sender_matches(const struct fault_match *match, const struct fault_request *request)
{
    return (match->api_key < 0 || match->api_key == request->api_key) &&
           (match->node_id < 0 || match->node_id == request->node_id) &&
           match->from_node == request->from_node &&
           text_matches(&match->client_id, request->client_id);
}

bool fault_matches(const struct fault_match *match, const struct fault_request *request)
{
    if (!sender_matches(match, request)) return false;
    bool has_topic = !fault_has_topic(match), has_group = !match->group.given;
    bool has_transaction = !match->transactional_id.given;
    bool in_group = true, in_transaction = true; /* The topics that follow belong to a match. */
    struct view names = request->names, topic = VIEW_EMPTY;
    struct fault_name next;
    while (fault_name_next(&names, &next)) {
        switch (next.kind) {
        case FAULT_TOPIC:
            topic = next.name;
            has_topic |= in_group && in_transaction && fault_matches_partition(match, topic, -1);
            break;
        case FAULT_PARTITION:
            has_topic |= in_group && in_transaction &&
                         fault_matches_partition(match, topic, (int32_t)load_be32(next.name.data));
            break;
        case FAULT_GROUP:
            in_group = text_matches(&match->group, next.name);
            has_group |= in_group;
            break;
        case FAULT_TRANSACTIONAL_ID:
            in_transaction = text_matches(&match->transactional_id, next.name);
            has_transaction |= in_transaction;
            break;
        }
    }
    return has_topic && has_group && has_transaction;
}

/* ---- the table ------------------------------------------------------------------------------- */

/* Slots are used in rotation, so one that a shard is still reading is not rewritten soon. */
uint64_t fault_rule_add(struct fault_state *state, const struct fault_rule *rule)
{
    if (state->rule_count == FAULT_RULES_MAX) return 0;
    struct fault_slot *slot;
    do
        slot = &state->slots[++state->last_id % FAULT_RULES_MAX];
    while (slot->id != 0);
    slot->rule = *rule;
    slot->matched = 0;
    slot->fired = 0;
    slot->id = state->last_id;
    state->rule_count++;
    return state->last_id;
}

struct fault_slot *fault_rule_find(struct fault_state *state, uint64_t id)
{
    struct fault_slot *slot = &state->slots[id % FAULT_RULES_MAX];
    return id != 0 && slot->id == id ? slot : NULL;
}

void fault_rule_remove(struct fault_state *state, struct fault_slot *slot)
{
    assert(slot->id != 0 && state->rule_count > 0);
    slot->id = 0;
    state->rule_count--;
}

struct fault_slot *fault_rule_next(struct fault_state *state, uint64_t *id)
{
    uint64_t next = UINT64_MAX;
    if (state->rule_count == 0) return NULL;
    for (uint32_t i = 0; i < FAULT_RULES_MAX; i++) {
        uint64_t other = state->slots[i].id;
        if (other > *id) next = MIN(next, other);
    }
    if (next == UINT64_MAX) return NULL;
    *id = next;
    return &state->slots[next % FAULT_RULES_MAX];
}

/* ---- firing ---------------------------------------------------------------------------------- */

/* Depends only on the seed and on how many requests have matched before. */
static bool is_drawn(const struct fault_rule *rule, uint64_t number)
{
    uint8_t bytes[16];
    store_be64(bytes, rule->seed);
    store_be64(bytes + 8, number);
    return (double)(xxh3_64(bytes, sizeof(bytes)) >> 11) * 0x1p-53 < rule->probability;
}

static bool count_match(struct fault_slot *slot, const struct fault_rule *rule)
{
    uint64_t before = slot->matched++;
    if (before < rule->skip || !is_drawn(rule, before - rule->skip)) return false;
    uint64_t fired = slot->fired;
    while (fired < rule->times)
        if (atomic_compare_exchange_weak(&slot->fired, &fired, fired + 1)) return true;
    return false;
}

uint64_t fault_rule_fire(struct fault_state *state,
                         const struct fault_request *request,
                         struct fault_rule *out)
{
    uint64_t id = 0;
    for (struct fault_slot *slot; (slot = fault_rule_next(state, &id)) != NULL;) {
        *out = slot->rule;
        if (request->no_place && fault_rule_is_per_topic(out)) continue;
        if (fault_matches(&out->match, request) && slot->id == id && count_match(slot, out))
            return id;
    }
    return 0;
}

bool fault_has_only_topic_errors(int16_t api_key)
{
    return api_key == API_FETCH || api_key == API_METADATA || api_key == API_SHARE_FETCH ||
           api_key == API_SHARE_ACKNOWLEDGE;
}

bool fault_rule_is_per_topic(const struct fault_rule *rule)
{
    switch (rule->action.error) {
    case KAFKA_NONE:
    case KAFKA_FETCH_SESSION_ID_NOT_FOUND:
    case KAFKA_INVALID_FETCH_SESSION_EPOCH:
    case KAFKA_FETCH_SESSION_TOPIC_ID_ERROR:
    case KAFKA_SHARE_SESSION_NOT_FOUND:
    case KAFKA_INVALID_SHARE_SESSION_EPOCH:
    case KAFKA_SHARE_SESSION_LIMIT_REACHED:
    case KAFKA_REBOOTSTRAP_REQUIRED: return fault_has_topic(&rule->match);
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID:
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
    case KAFKA_UNSTABLE_OFFSET_COMMIT:
    case KAFKA_GROUP_SUBSCRIBED_TO_TOPIC:
    case KAFKA_NOT_LEADER_OR_FOLLOWER: return true;
    default:
        return fault_has_topic(&rule->match) || fault_has_only_topic_errors(rule->match.api_key);
    }
}

bool fault_rule_needs_topics(struct fault_state *state, const struct fault_request *request)
{
    uint64_t id = 0;
    for (struct fault_slot *slot; (slot = fault_rule_next(state, &id)) != NULL;)
        if (fault_rule_is_per_topic(&slot->rule) && slot->fired < slot->rule.times &&
            sender_matches(&slot->rule.match, request))
            return true;
    return false;
}
