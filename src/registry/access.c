/* access.c - the ACLs of a subject are those of its topic; see registry_name_topic(). */
#include <stdlib.h>

#include "base/sort.h"
#include "broker/security/auth.h"
#include "registry/call.h"

#define CHECKS_PER_TASK 256u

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
    return !call->own && auth_enabled(call->server->process->peers[0]);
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
    if (call->read_only && right != RIGHT_READ)
        return registry_fail(
            call, REGISTRY_E_UNAUTHENTICATED,
            "To write, send a Kafka user and password (Basic), or a token (Bearer)");
    if (!registry_has_acls(call) || (cluster && right == RIGHT_READ)) return true;
    if (cluster) right = RIGHT_CONFIGURE;
    struct check check = {.operation = operations[right].operation,
                          .subjects = &subject,
                          .count = 1,
                          .audited = true};
    if (!check_all(call, &check)) return false;
    struct view topic = cluster ? VIEW("") : registry_name_topic(subject);
    return check.allowed[0] || registry_fail(call, REGISTRY_E_DENIED,
                                             "User:%.*s is denied; this needs %s on the %s%.*s",
                                             VIEW_ARG(call->principal.name), operations[right].name,
                                             cluster ? "cluster" : "topic ", VIEW_ARG(topic));
}

bool registry_probe_cluster_right(struct registry_call *call, bool *out)
{
    struct view cluster = VIEW("");
    struct check check = {.operation = AUTH_ALTER_CONFIGS, .subjects = &cluster, .count = 1};
    if (registry_has_acls(call) && !check_all(call, &check)) return false;
    *out = !registry_has_acls(call) || check.allowed[0];
    return true;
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

/* ---- reading through a referrer -------------------------------------------------------------- */

/* A version that a search has reached. Number 0 stands for all of the subject's. */
struct reached {
    struct view subject;
    struct registry_name name;
    int32_t number;
    const struct registry_holder *origin; /* The one that it is, or refers to. */
};

struct search {
    struct reached *items;
    uint32_t count, capacity;
    uint32_t sorted_count; /* The rest were added by the current round. */
};

static int compare_reached(const void *a, const void *b)
{
    const struct reached *x = a;
    const struct reached *y = b;
    int order = view_compare(x->name.local, y->name.local);
    if (order == 0) order = view_compare(x->name.context, y->name.context);
    return order != 0 ? order : (x->number > y->number) - (x->number < y->number);
}

/* NULL: no earlier round has reached it. */
static const struct reached *find_reached(const struct search *search,
                                          struct registry_name name,
                                          int32_t number)
{
    const struct reached wanted = {.name = name, .number = number};
    return bsearch(&wanted, search->items, search->sorted_count, sizeof(wanted), compare_reached);
}

/* Copies the subject. */
static void reach(struct arena *arena,
                  struct search *search,
                  struct view subject,
                  int32_t number,
                  const struct registry_holder *origin)
{
    if (search->count == search->capacity) {
        uint32_t capacity = MAX(2 * search->capacity, 8U);
        struct reached *items = arena_take(arena, capacity * sizeof(*items));
        if (items == NULL) return;
        if (search->count > 0) memcpy(items, search->items, search->count * sizeof(*items));
        search->items = items;
        search->capacity = capacity;
    }
    subject = arena_copy(arena, subject);
    search->items[search->count++] =
        (struct reached){subject, registry_name_split(subject), number, origin};
}

/* NULL: the schema refers to no reached version. */
static const struct registry_holder *origin_of(const struct search *search,
                                               const struct registry_schema *schema)
{
    struct registry_content content = registry_schema_content(schema);
    for (uint32_t i = 0; i < content.reference_count; i++) {
        struct registry_name name =
            registry_name_resolve(schema->context->by_name.key, content.references[i].subject);
        const struct reached *target = find_reached(search, name, content.references[i].version);
        if (target == NULL) target = find_reached(search, name, 0);
        if (target != NULL) return target->origin;
    }
    return NULL;
}

/* One round: adds the versions that refer to a reached one. O(references in the registry). */
static bool reach_referrers(struct registry_call *call, struct search *search)
{
    const struct registry_schema *schema = NULL;
    sort_items(search->items, search->count, sizeof(*search->items), compare_reached);
    search->sorted_count = search->count;
    if (!registry_take_parse_slot(call, 0) || !registry_lock(call)) return false;
    while ((schema = registry_next_with_references(call->image, schema)) != NULL) {
        const struct registry_holder *origin = origin_of(search, schema);
        if (origin == NULL) continue;
        for (const struct registry_version *at = schema->holders; at != NULL;
             at = at->next_holder) {
            struct view subject = at->subject->by_name.key;
            if (find_reached(search, registry_name_split(subject), at->number) == NULL)
                reach(&call->scratch, search, subject, at->number, origin);
        }
    }
    registry_unlock(call);
    return !call->scratch.failed || registry_fail_memory(call);
}

/* Sets `*out` if the call may read a version that the last round has added. */
static bool check_round(struct registry_call *call,
                        const struct search *search,
                        const struct registry_holder **out)
{
    const struct reached *added = search->items + search->sorted_count;
    uint32_t count = search->count - search->sorted_count;
    struct view *subjects = arena_take(&call->scratch, (count + 1) * sizeof(*subjects));
    if (subjects == NULL) return registry_fail_memory(call);
    for (uint32_t i = 0; i < count; i++)
        subjects[i] = added[i].subject;
    if (!registry_filter_readable(call, subjects, &count)) return false;
    if (count == 0) return true;
    while (!view_equal(added->subject, subjects[0]))
        added++;
    *out = added->origin;
    return true;
}

bool registry_find_referred(struct registry_call *call,
                            const struct registry_holder *versions,
                            uint32_t count,
                            const struct registry_holder **out)
{
    struct search search = {0};
    *out = NULL;
    for (const struct registry_holder *at = versions; at < versions + count; at++)
        reach(&call->scratch, &search, at->subject, at->version, at);
    if (call->scratch.failed) return registry_fail_memory(call);
    while (*out == NULL && search.count > search.sorted_count)
        if (!reach_referrers(call, &search) || !check_round(call, &search, out)) return false;
    return true;
}

bool registry_authorize_version(struct registry_call *call, struct view subject, int32_t version)
{
    struct registry_holder wanted = {.subject = subject};
    const struct registry_holder *referred = NULL;
    uint32_t count = 1;
    if (!registry_filter_readable(call, &subject, &count)) return false;
    if (count > 0) return true;
    if (!registry_lock(call)) return false;
    const struct registry_subject *stored = registry_find_subject(call->image, subject);
    const struct registry_version *found =
        version == 0 && stored != NULL ? stored->newest : registry_find_version(stored, version);
    count = found != NULL;
    if (found != NULL && version != 0) wanted.version = found->number;
    registry_unlock(call);
    return registry_find_referred(call, &wanted, count, &referred) &&
           (referred != NULL || registry_authorize(call, RIGHT_READ, subject));
}
