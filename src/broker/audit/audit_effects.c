/* audit_effects.c - see audit_effects.h. A list has its newest line first. */
#include "broker/audit/audit_effects.h"

#include "broker/audit/audit_writer.h"
#include "gen/config_record.h"
#include "gen/partition_change_record.h"

#define LEADER_RECOVERING 1 /* The LeaderRecoveryState after an unclean election. */

struct audit_effect {
    struct audit_effect *next;
    uint32_t size_bytes; /* Of this struct with its text. */
    uint32_t outcome_at; /* Where the outcome belongs in the text. */
    char text[];
};

static void log_line(struct node *node, const char *text, uint32_t outcome_at, const char *outcome)
{
    say(node->say, SAY_INFO, SAY_IN_AUDIT, "%.*s outcome=%s%s", (int)outcome_at, text, outcome,
        text + outcome_at);
}

void audit_effects_add(struct audit_effect **list,
                       const struct request *request,
                       const struct audit_line *fields)
{
    struct node *node = node_of(request->shard);
    struct audit_line line = {0};
    if (!say_on(node->say, SAY_INFO, SAY_IN_AUDIT)) return;
    audit_line_origin(&line, &request->principal);
    audit_line_format(&line, " request=%s", request->api->name);
    uint32_t outcome_at = line.size_bytes;
    audit_line_field(&line, "client", request->client_id);
    audit_line_format(&line, " effect=true%s", fields->text);
    uint32_t size_bytes = (uint32_t)sizeof(struct audit_effect) + line.size_bytes + 1;
    struct audit_effect *effect = mem_get(node->mem, size_bytes);
    if (effect == NULL) {
        log_line(node, line.text, outcome_at, "UNKNOWN");
        return;
    }
    *effect = (struct audit_effect){*list, size_bytes, outcome_at};
    memcpy(effect->text, line.text, line.size_bytes + 1);
    *list = effect;
}

/* Cancelling a reassignment can also cause one. */
static void put_unclean_election(struct audit_line *out,
                                 const struct image *image,
                                 const struct partition_change_record *record)
{
    if (record->leader_recovery_state != LEADER_RECOVERING || record->leader < 0) return;
    const struct image_topic *topic = image_topic_by_id(image, record->topic_id);
    audit_line_format(out, " election=unclean");
    audit_line_field(out, "topic", topic != NULL ? topic->name : VIEW_NULL);
    audit_line_format(out, " leaders=%d:%d", record->partition_id, record->leader);
}

void audit_effects_add_step(struct audit_effect **list,
                            const struct request *request,
                            const struct image *image,
                            const struct step *step)
{
    if (node_of(request->shard)->process->apis[request->api->key].audit == NULL) return;
    enum audit_unnamed_configs unnamed = audit_unnamed_configs(request);
    struct audit_line fields = {0};
    for (uint32_t i = 0; i < step->record_count; i++) {
        const struct step_part *record = &step->records[i].value;
        if (record->message == &wire_config_record)
            audit_config_effect(&fields, record->value, unnamed);
        else if (record->message == &wire_partition_change_record)
            put_unclean_election(&fields, image, record->value);
        if (fields.size_bytes > 0) audit_effects_add(list, request, &fields);
        audit_line_truncate(&fields, 0);
    }
}

void audit_effects_drop(struct node *node,
                        struct audit_effect **list,
                        const struct audit_effect *kept)
{
    while (*list != kept) {
        struct audit_effect *effect = *list;
        *list = effect->next;
        mem_put(node->mem, effect, effect->size_bytes);
    }
}

void audit_effects_log(struct node *node, struct audit_effect **list, int16_t commit_error)
{
    for (const struct audit_effect *effect = *list; effect != NULL; effect = effect->next)
        log_line(node, effect->text, effect->outcome_at,
                 commit_error == KAFKA_NONE ? "OK" : "UNKNOWN");
    audit_effects_drop(node, list, NULL);
}
