/* rules.c - see rules.h. */
#include "broker/validation/rules.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "broker/validation/validation.h"
#include "core/config.h"
#include "core/join.h"

#define PACKAGE        "io.confluent.kafka.serializers.subject."
#define CONTEXT_CONFIG "confluent.schema.validation.context.name"

/* The packed form in a replica: two bits for each strategy, then the payload's. */
enum { STRATEGY_BITS = 2, STRATEGY_MASK = 3, PAYLOAD_BIT = 1 << 4 };

static const struct {
    const char *enabled, *strategy, *header;
} names[RULES_SIDES] = {
    {"confluent.key.schema.validation",   "confluent.key.subject.name.strategy",   "__key_schema_id"},
    {"confluent.value.schema.validation", "confluent.value.subject.name.strategy",
     "__value_schema_id"                                                                            },
};

static bool is_true(const struct node *node, struct view topic, const char *name)
{
    return view_is(topic_setting(node, topic, view_of_string(name)), "true");
}

/* A topic from Confluent Server may name a custom class. Its subject is then unknown. */
static enum rules_strategy strategy_of(const struct node *node,
                                       struct view topic,
                                       enum rules_side side)
{
    if (!is_true(node, topic, names[side].enabled)) return RULES_OFF;
    struct view name = topic_setting(node, topic, view_of_string(names[side].strategy));
    if (view_is(name, PACKAGE "TopicNameStrategy")) return RULES_TOPIC_NAME;
    if (view_is(name, PACKAGE "RecordNameStrategy")) return RULES_RECORD_NAME;
    return view_is(name, PACKAGE "TopicRecordNameStrategy") ? RULES_TOPIC_RECORD_NAME : RULES_OFF;
}

static uint8_t packed_rules(const struct node *node, struct view topic)
{
    unsigned packed = strategy_of(node, topic, RULES_KEY) |
                      (unsigned)strategy_of(node, topic, RULES_VALUE) << STRATEGY_BITS;
    if (packed != 0 && is_true(node, topic, RULES_PAYLOAD_CONFIG)) packed |= PAYLOAD_BIT;
    return (uint8_t)packed;
}

static bool unpack(unsigned packed, struct rules *out)
{
    if (packed == 0) return false;
    *out = (struct rules){
        .strategies = {packed & STRATEGY_MASK, packed >> STRATEGY_BITS & STRATEGY_MASK},
        .payload = (packed & PAYLOAD_BIT) != 0
    };
    return true;
}

bool rules_of(struct replica *replica, struct rules *out)
{
    const struct node *node = replica->node;
    if (UNLIKELY(replica->schema_rules_seen != node->config_changes)) {
        replica->schema_rules = packed_rules(node, log_topic(replica->log));
        replica->schema_rules_seen = node->config_changes;
    }
    return unpack(replica->schema_rules, out);
}

bool rules_of_topic(const struct node *node, struct view topic, struct rules *out)
{
    return unpack(packed_rules(node, topic), out);
}

struct view rules_context(const struct node *node, struct view topic, struct arena *arena)
{
    struct view name = topic_setting(node, topic, VIEW(CONTEXT_CONFIG));
    if (name.size == 0 || view_is(name, "default")) return VIEW(".");
    return JOIN(arena, name.data[0] == '.' ? VIEW("") : VIEW("."), name);
}

/* The last header counts, as in Confluent's Java deserializers. */
struct view rules_id_source(const struct record *record, enum rules_side side, bool *in_header)
{
    struct view source = VIEW_NULL;
    struct record_header header;
    for (uint32_t at = 0; record->header_count > 0 && record_header_next(record, &at, &header);)
        if (view_is(header.key, names[side].header)) source = header.value;
    *in_header = !source.null;
    if (*in_header) return source;
    return side == RULES_KEY ? record->key : record->value;
}

static bool is_validation_config(struct view name)
{
    for (size_t side = 0; side < RULES_SIDES; side++)
        if (view_is(name, names[side].enabled) || view_is(name, names[side].strategy)) return true;
    return view_is(name, RULES_PAYLOAD_CONFIG) || view_is(name, CONTEXT_CONFIG);
}

const char *validation_config_problem(const struct node *node, struct view topic, struct view name)
{
    if (!is_validation_config(name)) return NULL;
    const struct config_def *def = config_find(CONFIG_TOPIC, name);
    struct view value = topic_setting(node, topic, name);
    if (view_is(value, def->default_text)) return NULL;
    if (broker_setting(node, VIEW("dohle.registry.listener")).size == 0)
        return "accepted but ignored: this node has no schema registry; set dohle.registry.listener";
    if (config_check(def, value) != CONFIG_OK)
        return "accepted but ignored: Dohle does not support this value, so schema validation is "
               "off for the keys or values that it applies to";
    if (view_is(name, RULES_PAYLOAD_CONFIG) && packed_rules(node, topic) == 0)
        return "accepted but ignored: also set confluent.key.schema.validation or "
               "confluent.value.schema.validation";
    return NULL;
}
