/* plan_quotas.c - sets client quotas. See steps.h. */
#include "admin/tasks/quotas.h"
#include "declare/steps.h"
#include "gen/alter_client_quotas_response.h"

#define ENTITIES_PER_REQUEST 1000U /* With all their keys, below a controller's 10,000 records. */

typedef struct alter_client_quotas_request_entry_data request_entry;

static request_entry new_entry(struct declare_plan *plan, const struct declare_quota *quota)
{
    request_entry entry = {0};
    DECLARE_ARRAY(plan->arena, entry.entity.items, DECLARE_ENTITY_TYPES);
    for (int i = 0; i < DECLARE_ENTITY_TYPES; i++) {
        struct view name = quota->entity[i];
        if (name.null) continue;
        entry.entity.items[entry.entity.count++] = (struct alter_client_quotas_request_entity_data){
            view_of_string(declare_entity_types[i]),
            .entity_name = view_is(name, DECLARE_DEFAULT_ENTITY) ? VIEW_NULL : name};
    }
    return entry;
}

/* A result is for a whole entity, so only its message can tell which limit was refused. */
static void check_result(struct declare_plan *plan,
                         const struct alter_client_quotas_response_entry_data *result)
{
    struct declare_quota entity = {
        .entity = {VIEW_NULL, VIEW_NULL, VIEW_NULL}
    };
    const struct declare_quota *refused = NULL;
    declare_foreach (part, result->entity)
        (void)declare_take_entity_part(&entity, part->entity_type, part->entity_name);
    declare_foreach (quota, plan->declaration->quotas)
        if (declare_compare_entities(quota, &entity) == 0 &&
            (refused == NULL || view_contains(result->error_message, view_string(quota->key))))
            refused = quota;
    (void)declare_check(plan, refused != NULL ? refused->place : DECLARE_NO_PLACE,
                        refused != NULL ? refused->key : VIEW("a quota"), result->error_code,
                        result->error_message);
}

static void send_request(struct declare_plan *plan,
                         const struct alter_client_quotas_request *request)
{
    const struct alter_client_quotas_response *response =
        talk_ask(plan->talk, TALK_ANY,
                 &(struct talk_question){&wire_alter_client_quotas_request, request, 1, NULL});
    if (!declare_responded(plan, response != NULL)) return;
    declare_foreach (result, response->entries)
        if (result->error_code != KAFKA_NONE && declare_is_ok(plan)) check_result(plan, result);
    if (response->entries.count != request->entries.count && declare_is_ok(plan))
        declare_stop(plan, DECLARE_UNAVAILABLE, DECLARE_NO_PLACE,
                     "the AlterClientQuotas response is incomplete");
}

/* A request may name an entity only once. The changes of one are next to each other. */
static void send_changes(struct declare_plan *plan, bool validate_only)
{
    DECLARE_LIST(request_entry) entries = {0};
    const struct declare_quota *last = NULL;
    quotas_change *next;
    DECLARE_ARRAY(plan->arena, next, plan->declaration->quotas.count);
    declare_foreach (change, plan->changes) {
        if (change->kind != DECLARE_QUOTAS || change->action == DECLARE_KEEP) continue;
        const struct declare_quota *quota = change->item;
        if (last == NULL || declare_compare_entities(last, quota) != 0) {
            request_entry entry = new_entry(plan, quota);
            entry.ops.items = next;
            *DECLARE_ADD(plan->arena, entries) = entry;
        }
        *next++ = (quotas_change){quota->key, .value = quota->value};
        entries.items[entries.count - 1].ops.count++;
        last = quota;
    }
    for (uint32_t at = 0; at < entries.count && declare_is_ok(plan); at += ENTITIES_PER_REQUEST)
        send_request(plan,
                     &(struct alter_client_quotas_request){
                         .entries.items = entries.items + at,
                         .entries.count = (int32_t)MIN(entries.count - at, ENTITIES_PER_REQUEST),
                         .validate_only = validate_only});
}

static struct view entity_text(struct declare_plan *plan, const struct declare_quota *quota)
{
    struct view text = VIEW("");
    for (int i = 0; i < DECLARE_ENTITY_TYPES; i++)
        if (!quota->entity[i].null)
            text = declare_format(plan->arena, "%s%s%s=%.*s", view_string(text),
                                  text.size > 0 ? "," : "", declare_entity_types[i],
                                  VIEW_ARG(quota->entity[i]));
    return text;
}

static void show_undeclared(struct declare_plan *plan, const declare_quotas *existing)
{
    const struct declaration *d = plan->declaration;
    declare_foreach (quota, *existing) {
        struct view user = quota->entity[DECLARE_USER];
        bool is_of_user =
            !user.null &&
            declare_owns_principal(d, declare_format(plan->arena, "User:%.*s", VIEW_ARG(user)));
        if ((!is_of_user && DECLARE_FIND(d->quotas, quota, declare_compare_entities) == NULL) ||
            DECLARE_FIND(d->quotas, quota, declare_compare_quotas) != NULL)
            continue;
        declare_add_change(plan, DECLARE_QUOTAS, DECLARE_KEEP, entity_text(plan, quota))->reason =
            "not declared; see `dohle help quota`";
        declare_add_property(plan, quota->key, declare_number(plan, quota->value), VIEW_NULL);
    }
}

void declare_plan_quotas(struct declare_plan *plan)
{
    bool is_required = plan->declaration->quotas.count > 0;
    if (!is_required && (!declare_updates(plan) || plan->declaration->principals.count == 0))
        return;
    declare_quotas existing =
        declare_fetch_quotas(plan, is_required ? DECLARE_REQUIRED : DECLARE_IF_ALLOWED);
    declare_foreach (quota, plan->declaration->quotas) {
        const struct declare_quota *found = DECLARE_FIND(existing, quota, declare_compare_quotas);
        if (found != NULL && found->value != quota->value)
            declare_note_difference(plan, quota->place);
        if (found != NULL && (found->value == quota->value || !declare_updates(plan))) continue;
        declare_add_change(plan, DECLARE_QUOTAS, found != NULL ? DECLARE_ALTER : DECLARE_CREATE,
                           entity_text(plan, quota))
            ->item = quota;
        declare_add_property(plan, quota->key,
                             found != NULL ? declare_number(plan, found->value) : VIEW_NULL,
                             declare_number(plan, quota->value));
    }
    if (!plan->is_verification) send_changes(plan, true);
    if (declare_updates(plan)) show_undeclared(plan, &existing);
}

void declare_execute_quotas(struct declare_plan *plan)
{
    send_changes(plan, false);
}
