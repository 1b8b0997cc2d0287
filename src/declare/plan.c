/* plan.c - runs the steps of a plan, and collects their changes and failures. */
#include "admin/message.h"
#include "declare/steps.h"

#define REPORTED_FAILURES_MAX 10
#define NAMED_CREATIONS_MAX   20

static const struct step {
    void (*plan)(struct declare_plan *plan);
    void (*execute)(struct declare_plan *plan);
} steps[DECLARE_KINDS] = {
    {declare_plan_topics,  declare_execute_topics },
    {declare_plan_schemas, declare_execute_schemas},
    {declare_plan_records, declare_execute_records},
    {declare_plan_users,   declare_execute_users  },
    {declare_plan_quotas,  declare_execute_quotas },
    {declare_plan_acls,    declare_execute_acls   },
};

/* ---- changes --------------------------------------------------------------------------------- */

struct declare_change *declare_add_change(struct declare_plan *plan,
                                          enum declare_kind kind,
                                          enum declare_action action,
                                          struct view name)
{
    struct declare_change *change = DECLARE_ADD(plan->arena, plan->changes);
    *change = (struct declare_change){kind, action, .name = name};
    plan->counts[action]++;
    return change;
}

void declare_add_property(struct declare_plan *plan,
                          struct view name,
                          struct view from,
                          struct view to)
{
    struct declare_change *change = &plan->changes.items[plan->changes.count - 1];
    *DECLARE_ADD(plan->arena, change->properties) = (struct declare_property){name, from, to};
}

struct view declare_number(struct declare_plan *plan, double number)
{
    struct out text;
    if (declare_is_whole(number)) return declare_format(plan->arena, "%lld", (long long)number);
    out_init(&text, plan->talk->mem);
    out_double(&text, number);
    return declare_take(plan->arena, &text);
}

/* ---- messages -------------------------------------------------------------------------------- */

PRINTF(4, 0)
static void report(struct declare_plan *plan,
                   enum talk_message kind,
                   struct declare_place place,
                   const char *format,
                   va_list arguments)
{
    char text[MESSAGE_BYTES];
    if (plan->failures > REPORTED_FAILURES_MAX) return;
    message_format(text, format, arguments);
    if (place.source == NULL)
        talk_report(plan->talk, kind, "%s", text);
    else
        talk_report(plan->talk, kind, "%s: %s", declare_place_text(plan->arena, place), text);
}

void declare_stop(struct declare_plan *plan,
                  enum declare_result result,
                  struct declare_place place,
                  const char *format,
                  ...)
{
    va_list arguments;
    plan->result = MAX(plan->result, result);
    if (plan->failures++ == REPORTED_FAILURES_MAX)
        talk_report(plan->talk, TALK_HINT, "further errors are not shown");
    va_start(arguments, format);
    report(plan, TALK_ERROR, place, format, arguments);
    va_end(arguments);
}

void declare_hint(struct declare_plan *plan, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(plan, TALK_HINT, DECLARE_NO_PLACE, format, arguments);
    va_end(arguments);
}

void declare_notice(struct declare_plan *plan, struct declare_place place, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    if (!plan->is_verification) report(plan, TALK_WARNING, place, format, arguments);
    va_end(arguments);
}

bool declare_check(struct declare_plan *plan,
                   struct declare_place place,
                   struct view what,
                   int16_t error,
                   struct view message)
{
    if (error == KAFKA_NONE) return true;
    bool may_pass = talk_is_retriable(error) || error == KAFKA_INVALID_REPLICATION_FACTOR;
    if (message.size == 0) message = view_of_string(talk_error_text(error));
    declare_stop(plan, may_pass ? DECLARE_UNAVAILABLE : DECLARE_REFUSED, place, "%.*s: %.*s (%s)",
                 VIEW_ARG(what), VIEW_ARG(message), kafka_error_name(error));
    if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED && declare_updates(plan))
        declare_hint(
            plan,
            "give an administrator's login with -F FILE, or add --skip users, --skip quotas or --skip acls");
    return false;
}

void declare_refuse_empty(struct declare_plan *plan, const struct declare_gap *gap)
{
    if (plan->options.allows_empty || plan->has_reported_empty) return;
    plan->has_reported_empty = true;
    if (plan->options.purpose == DECLARE_TO_SHOW) {
        declare_notice(plan, gap->place, "%s, so the deletions need --allow-empty", gap->text);
        return;
    }
    declare_stop(plan, DECLARE_REFUSED, gap->place,
                 "%s, so --delete-extra could delete what was meant to be declared", gap->text);
    declare_hint(
        plan,
        "check that all files are there and were rendered; `dohle apply --dry-run` shows the deletions, and --allow-empty permits them");
}

void declare_check_deletion(struct declare_plan *plan, enum declare_gap_kind kind, struct view name)
{
    const char *noun = kind == DECLARE_GAP_TOPICS ? "topic"
                       : kind == DECLARE_GAP_ACLS ? "ACL"
                                                  : "topic config";
    declare_foreach (gap, plan->declaration->gaps)
        if ((gap->kinds & kind) != 0) declare_refuse_empty(plan, gap);
    declare_foreach (prefix, plan->declaration->prefixes) {
        if ((prefix->declared & kind) != 0 || !declare_has_prefix(name, prefix->name)) continue;
        struct view text = declare_format(plan->arena, "the files declare no %s within \"%.300s\"",
                                          noun, view_string(prefix->name));
        declare_refuse_empty(plan, &(struct declare_gap){prefix->place, view_string(text), kind});
    }
}

/* A broker is usually a millisecond behind its controller, so the first pauses are short. */
bool declare_pause(struct declare_plan *plan, uint32_t *retries, struct view awaited)
{
    int64_t pause_ms = 1 << MIN(*retries / 2, 8U);
    ++*retries;
    if (!talk_is_stopping(plan->talk) && talk_spend(plan->talk, pause_ms, 0)) return true;
    declare_stop(
        plan, DECLARE_UNAVAILABLE, DECLARE_NO_PLACE,
        "the cluster does not show \"%.*s\" as planned; a broker may lag, another client may have changed it, or this login may lack Describe on it",
        VIEW_ARG(awaited));
    return false;
}

/* ---- the steps ------------------------------------------------------------------------------- */

static void begin(struct declare_plan *plan)
{
    plan->arena = &plan->talk->arena;
    DECLARE_ARRAY(plan->arena, plan->topics, plan->declaration->topics.count);
    DECLARE_ARRAY(plan->arena, plan->versions, plan->declaration->schemas.count);
}

enum declare_result declare_make_plan(struct declare_plan *plan)
{
    begin(plan);
    declare_foreach (warning, plan->declaration->warnings)
        declare_notice(plan, DECLARE_NO_PLACE, "%.*s", MESSAGE_BYTES, *warning);
    for (enum declare_kind kind = 0; kind < DECLARE_KINDS && declare_is_ok(plan); kind++)
        if (!declare_skips(plan, kind)) steps[kind].plan(plan);
    return plan->result;
}

static const struct declare_change *first_change(const struct declare_plan *plan,
                                                 enum declare_kind kind)
{
    declare_foreach (change, plan->changes)
        if (change->kind == kind && change->action != DECLARE_KEEP) return change;
    return NULL;
}

/* A broker can respond before its own metadata has a change, and a client can auto-create a topic
 * after the plan was made. Success therefore means that another plan would be empty. */
static void verify(struct declare_plan *plan, enum declare_kind kind)
{
    if (kind == DECLARE_SCHEMAS || kind == DECLARE_RECORDS ||
        (kind == DECLARE_TOPICS && !declare_updates(plan)))
        return;
    for (uint32_t retries = 0; declare_is_ok(plan);) {
        struct declare_plan again = {plan->talk, plan->declaration, plan->options,
                                     .is_verification = true};
        begin(&again);
        steps[kind].plan(&again);
        plan->result = again.result;
        const struct declare_change *left = first_change(&again, kind);
        if (left == NULL || !declare_is_ok(plan) || !declare_pause(plan, &retries, left->name))
            return;
    }
}

/* Before the requests, because a response can be lost. */
static void warn_of_new_access(struct declare_plan *plan, enum declare_kind kind)
{
    uint32_t count = 0;
    if (!plan->options.warns_of_new_access || (kind != DECLARE_USERS && kind != DECLARE_ACLS))
        return;
    declare_foreach (change, plan->changes) {
        if (change->kind != kind || change->action != DECLARE_CREATE ||
            ++count > NAMED_CREATIONS_MAX)
            continue;
        const struct declare_user *user = change->item;
        const struct declare_acl *acl = change->item;
        if (kind == DECLARE_USERS)
            declare_notice(
                plan, user->place,
                "creating user \"%s\", which this existing cluster lacks; if it was deleted on purpose, remove it from the file and run `dohle user delete %s`",
                view_string(user->name), view_string(user->name));
        else
            declare_notice(
                plan, acl->place,
                "creating an ACL that this existing cluster lacks; if it was deleted on purpose, remove it from the file and run `%s`",
                declare_acl_removal(plan->arena, acl));
    }
    if (count > NAMED_CREATIONS_MAX)
        declare_notice(
            plan, DECLARE_NO_PLACE,
            "creating %u more %s that this existing cluster lacks; the audit trail names them",
            count - NAMED_CREATIONS_MAX, kind == DECLARE_USERS ? "users" : "ACLs");
}

enum declare_result declare_execute(struct declare_plan *plan)
{
    for (enum declare_kind kind = 0; kind < DECLARE_KINDS && declare_is_ok(plan); kind++) {
        if (first_change(plan, kind) == NULL) continue;
        warn_of_new_access(plan, kind);
        steps[kind].execute(plan);
        verify(plan, kind);
    }
    return plan->result;
}

enum declare_result declare_apply(struct talk *talk,
                                  const struct declaration *declaration,
                                  const struct declare_options *options,
                                  uint32_t *changes)
{
    struct declare_plan plan = {talk, declaration, .options = *options};
    enum declare_result result = declare_make_plan(&plan);
    if (changes != NULL) *changes = declare_change_count(&plan);
    return result == DECLARE_OK ? declare_execute(&plan) : result;
}
