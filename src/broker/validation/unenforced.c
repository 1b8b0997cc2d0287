/* unenforced.c - see unenforced.h. The shard lists the topics, and a worker inspects them. */
#include "broker/validation/unenforced.h"

#include "broker/registry/record_json.h"
#include "broker/registry/store.h"
#include "broker/validation/lookup.h"
#include "core/join.h"

#define WARNINGS_PER_TOPIC 10U /* In one inspection. */

/* A topic with payload validation. */
struct topic {
    struct topic *next;
    struct map_node by_configs; /* The key has the next three fields. */
    struct view name, context;
    struct rules rules;
    uint64_t inspected_sequence; /* Of the registry's image. 0: never inspected. */
};

struct topics {
    struct arena arena;
    struct map by_configs;
    struct topic *first;
};

struct unenforced {
    struct registry_watcher watcher;
    struct node *node;
    struct parsed_cache *cache;
    struct workers *workers;
    struct workers_topic *share;
    struct io_op op;
    struct topics topics;    /* The worker's while the watcher is busy. */
    uint32_t config_changes; /* When they were listed. */
    uint64_t sequence;       /* Of the image, when the last inspection began. */
};

/* ---- the worker ------------------------------------------------------------------------------ */

struct version {
    struct version *next;
    struct view subject;
    int32_t number, id;
};

struct inspection {
    struct unenforced *state;
    struct topic *topic;
    struct arena arena;
    struct version *versions, **last; /* The newest of each subject first. */
};

static void add_subject(struct inspection *in,
                        const struct registry_image *image,
                        const struct registry_subject *subject)
{
    if (subject == NULL) return;
    uint64_t sequence = subject->sequence;
    struct view target = record_json_alias_of(&in->arena, subject);
    if (!target.null) subject = registry_find_subject(image, target);
    if (subject == NULL || MAX(sequence, subject->sequence) <= in->topic->inspected_sequence)
        return;
    struct view name = arena_copy(&in->arena, subject->by_name.key);
    for (const struct registry_version *at = subject->newest; at != NULL; at = at->older) {
        struct version *version = arena_get(&in->arena, sizeof(*version));
        if (version == NULL) return;
        *version = (struct version){NULL, name, at->number, at->schema->id};
        *in->last = version;
        in->last = &version->next;
    }
}

/* A subject that does not end in -key or -value may be that of a record name. */
static void add_side(struct inspection *in,
                     const struct registry_image *image,
                     enum rules_side side)
{
    const struct topic *topic = in->topic;
    enum rules_strategy strategy = topic->rules.strategies[side];
    struct registry_name name = {topic->context, VIEW("")};
    if (strategy == RULES_OFF) return;
    if (strategy == RULES_TOPIC_NAME) {
        name.local =
            JOIN(&in->arena, topic->name, side == RULES_KEY ? VIEW("-key") : VIEW("-value"));
        add_subject(in, image, registry_find_subject(image, registry_name_join(&in->arena, name)));
        return;
    }
    if (side == RULES_VALUE && strategy == topic->rules.strategies[RULES_KEY]) return;
    if (strategy == RULES_TOPIC_RECORD_NAME) name.local = JOIN(&in->arena, topic->name, VIEW("-"));
    map_foreach (node, &image->subjects)
        if (registry_name_has_prefix(node->key, name) &&
            view_equal(registry_name_topic(node->key), registry_name_split(node->key).local))
            add_subject(in, image, container_of(node, struct registry_subject, by_name));
}

/* NULL, or the consequence of the problem in `error`. */
static const char *inspect_version(struct unenforced *state,
                                   struct schemas_checker *checker,
                                   const struct version *version,
                                   struct schemas_error *error)
{
    uint8_t id[RULES_NUMBER_BYTES] = {0};
    struct compress_work work = {.budget = COMPRESS_BUDGET_NONE};
    struct lookups lookups = {.store = state->node->process->registry,
                              .cache = state->cache,
                              .work = &work,
                              .rules.strategies[RULES_VALUE] = RULES_RECORD_NAME, /* Any subject. */
                              .context = registry_name_split(version->subject).context};
    const char *consequence = NULL;
    store_be32(id + 1, (uint32_t)version->id);
    lookups_init(&lookups, 0);
    const struct lookup *lookup = lookups_ask(
        &lookups, &(struct lookup_query){RULES_VALUE, view_of(id, sizeof(id)), VIEW_NULL});
    if (lookup == NULL || lookup->status == LOOKUP_NO_MEMORY) {
        *error = (struct schemas_error){"out of memory; raise dohle.memory.max"};
        consequence = "could not inspect";
    } else if (lookup->status == LOOKUP_UNUSABLE) {
        say_bytes(view_of_string(lookups.problem.error.message), error->message,
                  sizeof(error->message));
        consequence = "refuses all records of";
    } else if (lookup->status == LOOKUP_FOUND) {
        enum schemas_status status = schemas_check_enforceable(checker, lookup->schema, error);
        if (status != SCHEMAS_OK)
            consequence = status == SCHEMAS_INVALID ? "skips a part of" : "could not inspect";
    }
    lookups_free(&lookups);
    return consequence;
}

static void report_versions(const struct inspection *in, struct schemas_checker *checker)
{
    struct unenforced *state = in->state;
    uint32_t count = 0;
    for (const struct version *at = in->versions; at != NULL && count < WARNINGS_PER_TOPIC;
         at = at->next) {
        struct schemas_error error;
        char subject[300];
        const char *consequence = inspect_version(state, checker, at, &error);
        if (state->watcher.cancelled) return;
        if (consequence == NULL) continue;
        count++;
        say(state->node->say, SAY_WARN, SAY_IN_CONFIG,
            "topic %.*s: payload validation %s version %d of the subject \"%s\" (schema id %d): %s; "
            "add a corrected version with `dohle schema register`",
            (int)in->topic->name.size, (const char *)in->topic->name.data, consequence, at->number,
            say_bytes(at->subject, subject, sizeof(subject)), at->id, error.message);
    }
}

/* False: it must be tried again. */
static bool inspect_topic(struct unenforced *state,
                          struct topic *topic,
                          struct schemas_checker *checker)
{
    struct registry_store *store = state->node->process->registry;
    struct inspection in = {.state = state, .topic = topic, .last = &in.versions};
    const struct registry_image *image = registry_store_lock(store);
    if (image == NULL) return false;
    uint64_t sequence = image->sequence;
    arena_init(&in.arena, &state->cache->memory.mem, 0);
    add_side(&in, image, RULES_KEY);
    add_side(&in, image, RULES_VALUE);
    registry_store_unlock(store);
    bool listed = !in.arena.failed;
    if (listed) {
        report_versions(&in, checker);
        topic->inspected_sequence = sequence;
    }
    arena_free(&in.arena);
    return listed;
}

/* Returns whether it has inspected all topics. */
static int64_t inspection_run(struct io *io, void *argument)
{
    struct unenforced *state = argument;
    struct schemas_budget budget = {.steps = UINT64_MAX, .cancelled = &state->watcher.cancelled};
    struct schemas_checker *checker =
        parsed_take_checker(state->cache, (struct uuid){{0}}, &budget);
    bool complete = checker != NULL;
    for (struct topic *topic = state->topics.first; topic != NULL && complete; topic = topic->next)
        complete = !state->watcher.cancelled && inspect_topic(state, topic, checker);
    schemas_checker_free(checker);
    return complete;
}

/* ---- the shard ------------------------------------------------------------------------------- */

static void topics_init(struct topics *topics, const struct unenforced *state)
{
    topics->first = NULL;
    arena_init(&topics->arena, state->node->mem, 0);
    map_init(&topics->by_configs, state->node->mem, state->workers->topics.seed);
}

static void topics_free(struct topics *topics)
{
    for (struct topic *topic = topics->first; topic != NULL; topic = topic->next)
        map_remove(&topics->by_configs, &topic->by_configs);
    map_free(&topics->by_configs);
    arena_free(&topics->arena);
}

/* Adds the topic if it validates payloads. False: out of memory. */
static bool add_topic(const struct unenforced *state, struct view name, struct topics *topics)
{
    struct arena *arena = &topics->arena;
    struct rules rules;
    if (!rules_of_topic(state->node, name, &rules) || !rules.payload) return true;
    struct topic *topic = arena_get(arena, sizeof(*topic));
    if (topic == NULL) return false;
    *topic = (struct topic){.next = topics->first,
                            .name = arena_copy(arena, name),
                            .context = rules_context(state->node, name, arena),
                            .rules = rules};
    topic->by_configs.key =
        JOIN(arena, name, view_of(rules.strategies, RULES_SIDES), topic->context);
    if (arena->failed || !map_insert(&topics->by_configs, &topic->by_configs)) return false;
    struct map_node *known = map_find(&state->topics.by_configs, topic->by_configs.key);
    if (known != NULL)
        topic->inspected_sequence =
            container_of(known, struct topic, by_configs)->inspected_sequence;
    topics->first = topic;
    return true;
}

/* Changes nothing without memory. */
static void list_topics(struct unenforced *state)
{
    struct topics topics;
    const struct image_object *object = NULL;
    topics_init(&topics, state);
    while ((object = image_next(state->node->image, IMAGE_CONFIGS, object)) != NULL) {
        const struct image_configs *configs = (const struct image_configs *)object;
        if (configs->type != IMAGE_RESOURCE_TOPIC ||
            image_config(configs, VIEW(RULES_PAYLOAD_CONFIG)).null ||
            add_topic(state, configs->resource, &topics))
            continue;
        topics_free(&topics);
        return;
    }
    topics_free(&state->topics);
    state->topics = topics;
    state->config_changes = state->node->config_changes;
    state->sequence = 0;
}

static void inspection_done(struct io_op *op)
{
    struct unenforced *state = container_of(op, struct unenforced, op);
    workers_leave(state->workers, state->share);
    state->watcher.busy = false;
    if (op->result == 0) state->sequence = 0;
}

static void synced(struct registry_watcher *watcher)
{
    struct unenforced *state = container_of(watcher, struct unenforced, watcher);
    struct node *node = state->node;
    uint64_t sequence = registry_store_sequence(node->process->registry);
    if (state->config_changes != node->config_changes) list_topics(state);
    if (state->topics.first == NULL || state->sequence == sequence) return;
    state->share = workers_join(state->workers, (struct uuid){{0}});
    if (state->share == NULL) return;
    state->sequence = sequence;
    watcher->busy = true;
    state->op = (struct io_op){.done = inspection_done};
    io_compute(node->io, &state->op, workers_lane(state->workers, state->share), inspection_run,
               state);
}

struct unenforced *unenforced_new(struct node *node,
                                  struct parsed_cache *cache,
                                  struct workers *workers)
{
    struct unenforced *state = mem_get(node->mem, sizeof(*state));
    if (state == NULL) return NULL;
    *state = (struct unenforced){.watcher.synced = synced,
                                 .node = node,
                                 .cache = cache,
                                 .workers = workers,
                                 .config_changes = node->config_changes - 1};
    topics_init(&state->topics, state);
    registry_store_watch(node->process->registry, &state->watcher);
    return state;
}

void unenforced_free(struct unenforced *state)
{
    if (state == NULL) return;
    topics_free(&state->topics);
    mem_put(state->node->mem, state, sizeof(*state));
}
