/* access.c - the ACLs of a subject are those of its topic; see registry_name_topic(). */
#include "broker/security/auth.h"
#include "registry/call.h"

#define CHECKS_PER_TASK 256u
#define REFERRERS_MAX   256u

struct check {
    struct registry_task task;
    const struct principal *principal;
    enum auth_operation operation;
    const struct view *subjects;
    uint32_t count;
    bool audited;
    bool allowed[CHECKS_PER_TASK];
};

static bool is_context(struct view subject)
{
    return registry_name_split(subject).local.size == 0;
}

static void check_run(struct node *first, struct registry_task *task)
{
    static const struct wire_api api = {.name = "SchemaRegistry", .key = -1};
    struct check *check = container_of(task, struct check, task);
    const struct request request = {
        .shard = first->shard, .api = &api, .principal = *check->principal};
    for (uint32_t i = 0; i < check->count; i++) {
        bool cluster = is_context(check->subjects[i]);
        check->allowed[i] = (check->audited ? auth_allows : auth_probe)(
            &request, check->operation, cluster ? AUTH_CLUSTER : AUTH_TOPIC,
            cluster ? AUTH_CLUSTER_NAME : registry_name_topic(check->subjects[i]));
    }
    registry_task_done(task);
}

static bool check_all(struct registry_call *call, struct check *check)
{
    assert(call->image == NULL && check->count <= CHECKS_PER_TASK);
    check->task.run = check_run;
    check->principal = &call->principal;
    return registry_task_run(call->server, &check->task) ||
           registry_fail(call, REGISTRY_E_STORE, "The node is stopping; use another one");
}

bool registry_has_acls(const struct registry_call *call)
{
    return auth_enabled(call->server->process->peers[0]);
}

bool registry_authorize(struct registry_call *call, enum registry_right right, struct view subject)
{
    static const struct {
        enum auth_operation operation;
        const char *name;
    } operations[] = {
        [RIGHT_READ] = {AUTH_DESCRIBE,      "Describe"    },
        [RIGHT_REGISTER] = {AUTH_WRITE,         "Write"       },
        [RIGHT_DELETE] = {AUTH_DELETE,        "Delete"      },
        [RIGHT_CONFIGURE] = {AUTH_ALTER_CONFIGS, "AlterConfigs"},
    };
    bool cluster = is_context(subject);
    if (!registry_has_acls(call) || (cluster && right == RIGHT_READ)) return true;
    if (cluster) right = RIGHT_CONFIGURE;
    struct check check = {.operation = operations[right].operation,
                          .subjects = &subject,
                          .count = 1,
                          .audited = true};
    if (!check_all(call, &check)) return false;
    struct view topic = cluster ? VIEW("") : registry_name_topic(subject);
    return check.allowed[0] ||
           registry_fail(call, REGISTRY_E_DENIED,
                         "User:%.*s is denied; this needs %s on the %s%.*s",
                         REGISTRY_ARG(call->principal.name), operations[right].name,
                         cluster ? "cluster" : "topic ", REGISTRY_ARG(topic));
}

bool registry_filter_readable(struct registry_call *call, struct view *subjects, uint32_t *count)
{
    uint32_t kept = 0;
    if (!registry_has_acls(call)) return true;
    for (uint32_t at = 0; at < *count; at += CHECKS_PER_TASK) {
        struct check check = {.operation = AUTH_DESCRIBE,
                              .subjects = subjects + at,
                              .count = MIN(*count - at, CHECKS_PER_TASK)};
        if (!check_all(call, &check)) return false;
        for (uint32_t i = 0; i < check.count; i++)
            if (check.allowed[i]) subjects[kept++] = subjects[at + i];
    }
    *count = kept;
    return true;
}

/* The subjects of the version and of the versions that refer to it, directly or not. */
static uint32_t find_referrers(struct registry_call *call,
                               const struct registry_subject *subject,
                               int32_t number,
                               struct view subjects[REFERRERS_MAX])
{
    const struct registry_version *found[REFERRERS_MAX] = {
        number == 0 && subject != NULL ? subject->newest : registry_find_version(subject, number)};
    uint32_t count = found[0] != NULL;
    for (uint32_t at = 0; at < count; at++) {
        struct view name = found[at]->subject->by_name.key;
        const struct registry_schema *schema = NULL;
        if (at > 0 || number != 0) number = found[at]->number;
        subjects[at] = arena_copy(&call->scratch, name);
        while (count < REFERRERS_MAX &&
               (schema = registry_next_referrer(call->image, name, number, schema)) != NULL)
            for (const struct registry_version *holder = schema->holders;
                 holder != NULL && count < REFERRERS_MAX; holder = holder->next_holder) {
                uint32_t i = 0;
                while (i < count && found[i] != holder)
                    i++;
                if (i == count) found[count++] = holder;
            }
    }
    return count;
}

bool registry_authorize_version(struct registry_call *call, struct view subject, int32_t version)
{
    struct view subjects[REFERRERS_MAX] = {subject};
    uint32_t count = 1;
    if (!registry_filter_readable(call, subjects, &count)) return false;
    if (count > 0) return true;
    if (!registry_take_slot(call, SLOTS_SMALL) || !registry_lock(call)) return false;
    count = find_referrers(call, registry_find_subject(call->image, subject), version, subjects);
    registry_unlock(call);
    if (call->scratch.failed) return registry_fail_memory(call);
    return registry_filter_readable(call, subjects, &count) &&
           (count > 0 || registry_authorize(call, RIGHT_READ, subject));
}
