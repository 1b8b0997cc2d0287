/* start_apply.c - see start_apply.h. */
#include "cli/server/start_apply.h"

#include <stdlib.h>

#include "broker/broker.h"
#include "broker/declared.h"
#include "broker/node/listener_security.h"
#include "broker/node/listening.h"
#include "broker/node/node.h"
#include "cli/server/start_client.h"
#include "core/acl/acl.h"
#include "declare/apply.h"
#include "registry/server.h"
#include "serde/registry.h"
#include "sys/clock.h"
#include "sys/memory.h"
#include "sys/platform/platform.h"

#define ATTEMPT_MS      30000
#define POLL_MS         2
#define PAUSE_MAX_MS    1000
#define BROKERS_WAIT_MS 5000
#define OPTIONAL_MS     15000
#define TEST_MS         50000 /* Less than the parent of a test cluster waits. */
#define FIRST_LOG_MS    5000
#define LOG_INTERVAL_MS 30000
#define RECHECKS_MAX    20
#define WAITING         "creating the declared resources"

/* Whether clients see the leaders of a declared topic before the node is ready. */
enum topic_state : uint8_t {
    TOPIC_SHOWN,
    TOPIC_MISSING, /* They do not: this start or another one will write its first records. */
    TOPIC_UNKNOWN, /* Not until there is a problem: it may be new, or have clients already. */
};

struct start_apply {
    struct start_apply_options options;
    struct process *process;
    const struct say *log;
    struct mem mem;
    int32_t expected_brokers;
    struct start_client *client; /* NULL until the thread runs. */
    pthread_t thread;
    struct serde *first_serde;
    _Atomic enum topic_state *topic_states; /* Of the required topics. */

    /* The first shard's. */
    struct declared declared;
    enum start_apply_result result; /* STOPPED until there is another. */

    /* The thread's. A shard uses them while the thread waits for it. */
    struct talk talk;
    struct declare_options declare;
    char problem[DECLARE_ERROR_BYTES]; /* Of the last attempt. */
    struct out warnings;               /* Those that were logged, each followed by NUL. */
    uint32_t changes;
    struct declare_place difference; /* Of a resource that exists, but not as declared. */
    int64_t next_log_ms;
    int64_t image_offset;
    bool satisfied; /* The result of a check on a shard. */
};

/* ---- on a shard ------------------------------------------------------------------------------ */

static bool has_topic(struct declared *declared, struct view name)
{
    const struct start_apply *apply = container_of(declared, struct start_apply, declared);
    return start_declarations_have_topic(apply->options.declarations, name);
}

static bool awaits_records(struct declared *declared, struct view name)
{
    const struct start_apply *apply = container_of(declared, struct start_apply, declared);
    const struct declaration *required = &apply->options.declarations->required;
    const struct declare_topic *topic = declaration_find_topic(required, name);
    return topic != NULL && apply->topic_states[topic - required->topics.items] != TOPIC_SHOWN;
}

/* A node without earlier metadata cannot tell an old topic from one that a peer has just created.
 */
static void hide_leaders(struct start_apply *apply, const struct node *first)
{
    const struct declaration *required = &apply->options.declarations->required;
    for (uint32_t i = 0; i < required->topics.count; i++) {
        const struct declare_topic *topic = &required->topics.items[i];
        if (topic->records.count == 0) continue;
        if (image_topic(first->image, topic->name) == NULL)
            apply->topic_states[i] = TOPIC_MISSING;
        else if (first->process->disk_metadata_end == 0)
            apply->topic_states[i] = TOPIC_UNKNOWN;
    }
}

static bool lacks_topic(const struct image *image, const struct declaration *declaration)
{
    for (uint32_t i = 0; i < declaration->topics.count; i++)
        if (image_topic(image, declaration->topics.items[i].name) == NULL) return true;
    return false;
}

/* Otherwise the first broker to start would get all partitions, or lead them all. */
static void check_brokers(struct node *first, void *context)
{
    struct start_apply *apply = context;
    const struct start_declarations *all = apply->options.declarations;
    bool lacking = lacks_topic(first->image, &all->required);
    for (uint32_t i = 0; i < all->optional_count; i++)
        lacking = lacking || lacks_topic(first->image, &all->optional[i]);
    int32_t live = 0;
    for (const struct image_object *at = NULL;
         (at = image_next(first->image, IMAGE_BROKER, at)) != NULL;)
        live += !((const struct image_node *)at)->fenced;
    apply->satisfied = !lacking || live >= apply->expected_brokers;
}

/* It reads only the metadata image, so it can neither delay a start nor make it fail. */
static bool topic_differs(const struct start_apply *apply,
                          const struct image *image,
                          const struct declare_topic *topic)
{
    const struct image_topic *found = image_topic(image, topic->name);
    if (found == NULL || topic->place.line == 0) return false;
    if (topic->partitions != DECLARE_DEFAULT && topic->partitions != found->partition_count)
        return true;
    const struct image_partition *first = image_partition(found, 0);
    int32_t replicas = first != NULL ? first->counts[IMAGE_REPLICAS] - first->counts[IMAGE_REMOVING]
                                     : topic->replicas;
    if (topic->replicas != DECLARE_DEFAULT &&
        (replicas > topic->replicas ||
         (replicas < topic->replicas && replicas != apply->declare.replicas_max)))
        return true;
    const struct image_configs *configs = image_configs(image, IMAGE_RESOURCE_TOPIC, topic->name);
    for (uint32_t i = 0; i < topic->configs.count; i++) {
        const struct declare_pair *config = &topic->configs.items[i];
        if (configs == NULL ||
            !declare_config_matches(&apply->declare, config, image_config(configs, config->name)))
            return true;
    }
    return false;
}

/* Whether the cluster is in use and has all the declared topics, as after an earlier start.
 * Also notes a topic that differs, and whether the cluster is older than this start. */
static void check_topics(struct node *first, void *context)
{
    struct start_apply *apply = context;
    const struct declaration *required = &apply->options.declarations->required;
    for (uint32_t i = 0; i < required->topics.count && apply->difference.source == NULL; i++)
        if (topic_differs(apply, first->image, &required->topics.items[i]))
            apply->difference = required->topics.items[i].place;
    bool has_topics = image_next(first->image, IMAGE_TOPIC, NULL) != NULL;
    apply->satisfied = has_topics && !lacks_topic(first->image, required);
    /* A new broker can also join an old cluster. Users are no sign of one, because a format can
     * add them. */
    apply->declare.warns_of_new_access = first->process->disk_metadata_end > 0 || has_topics ||
                                         image_next(first->image, IMAGE_ACL, NULL) != NULL;
}

static void check_image(struct node *node, void *context)
{
    struct start_apply *apply = context;
    if (node->index == 0) apply->image_offset = node->image_offset;
    apply->satisfied = node->image_offset >= apply->image_offset;
}

static void open_listeners(struct node *first, struct start_apply *apply)
{
    if (apply->declared.standalone && listening_start(first) != 0)
        apply->result = START_APPLY_FAILED;
    apply->declared.standalone = false;
}

/* It may take a client to end the problem, for example by deleting a topic on a full disk. */
static void show_problem(struct node *first, void *context)
{
    struct start_apply *apply = context;
    (void)snprintf(apply->declared.waiting_for, sizeof(apply->declared.waiting_for),
                   WAITING ": %.125s", apply->problem);
    for (uint32_t i = 0; i < apply->options.declarations->required.topics.count; i++)
        if (apply->topic_states[i] == TOPIC_UNKNOWN) apply->topic_states[i] = TOPIC_SHOWN;
    open_listeners(first, apply);
}

static void succeed(struct node *first, void *context)
{
    struct start_apply *apply = context;
    if (apply->result == START_APPLY_FAILED) return;
    apply->result = START_APPLY_DONE;
    declared_end(first->process);
    open_listeners(first, apply);
}

static void fail(struct node *first, void *context)
{
    struct start_apply *apply = context;
    apply->result = START_APPLY_FAILED;
}

/* ---- one attempt ----------------------------------------------------------------------------- */

static void warn_once(struct start_apply *apply, const char *text)
{
    struct out *logged = &apply->warnings;
    for (size_t at = 0; at < logged->size_bytes; at += strlen(logged->text + at) + 1)
        if (strcmp(logged->text + at, text) == 0) return;
    out_bytes(logged, text, strlen(text) + 1);
    say(apply->log, SAY_WARN, SAY_IN_START, "%s", text);
}

static void report(struct talk *talk, enum talk_message kind, const char *text)
{
    struct start_apply *apply = container_of(talk, struct start_apply, talk);
    char line[DECLARE_ERROR_BYTES];
    (void)snprintf(line, sizeof(line), "%s", text);
    for (char *at = line; (at = strchr(at, '\n')) != NULL;)
        *at = ' ';
    if (kind == TALK_WARNING && !apply->options.quiet) warn_once(apply, line);
    if (kind != TALK_ERROR && kind != TALK_HINT) return;
    size_t size = strlen(apply->problem);
    if (size + 3 < sizeof(apply->problem))
        (void)snprintf(apply->problem + size, sizeof(apply->problem) - size, "%s%.*s",
                       size > 0 ? "; " : "", (int)(sizeof(apply->problem) - size - 3), line);
}

static const char *registry_property(void *server, const char *name)
{
    return strcmp(name, "url") == 0 ? registry_server_url(server) : NULL;
}

static long call_registry(void *server,
                          const struct serde_request *request,
                          struct arena *arena,
                          struct view *body)
{
    return registry_server_call(server, request->method != NULL ? request->method : "GET",
                                request->path, request->body, arena, body);
}

static bool open_registry(struct start_apply *apply)
{
    struct registry_server *server = apply->options.registry;
    if (server == NULL) return true;
    struct serde_error error = {0};
    struct serde *serde = serde_new(
        &(struct serde_options){registry_property, server, "", .timeout_ms = ATTEMPT_MS}, &error);
    if (serde == NULL) {
        (void)snprintf(apply->problem, sizeof(apply->problem), "%s", error.text);
        return false;
    }
    if (apply->first_serde != NULL) serde_share_libraries(serde, apply->first_serde);
    serde_registry_use_handler(serde, call_registry, server);
    apply->declare.registry = serde;
    return true;
}

static enum declare_result attempt(struct start_apply *apply,
                                   const struct declaration *declaration,
                                   uint32_t *changes)
{
    apply->problem[0] = '\0';
    talk_init(&apply->talk, &apply->mem, report, ATTEMPT_MS);
    start_client_attach(apply->client, &apply->talk);
    enum declare_result result = declare_apply(&apply->talk, declaration, &apply->declare, changes);
    talk_close(&apply->talk);
    return result;
}

/* ---- the thread ------------------------------------------------------------------------------ */

/* Repeats a check until it is satisfied, the time is over, or the node stops. */
static void await(struct start_apply *apply,
                  uint32_t shard,
                  void (*check)(struct node *node, void *context),
                  int64_t until_ms)
{
    while (start_client_run(apply->client, shard, check, apply) && !apply->satisfied &&
           clock_now_ms() < until_ms)
        (void)start_client_sleep(apply->client, POLL_MS);
}

static void note_problem(struct start_apply *apply, int64_t pause_ms)
{
    if (pause_ms == PAUSE_MAX_MS || clock_now_ms() >= apply->next_log_ms)
        (void)start_client_run(apply->client, 0, show_problem, apply);
    if (clock_now_ms() < apply->next_log_ms) return;
    apply->next_log_ms = clock_now_ms() + LOG_INTERVAL_MS;
    say(apply->log, SAY_WARN, SAY_IN_START, "not ready: still " WAITING ": %s", apply->problem);
}

/* The controller's response to a new user, ACL or quota can arrive before this node's metadata has
 * it. An attempt that changes nothing shows that it has. False: see `problem`. */
static bool create(struct start_apply *apply,
                   const struct declaration *declaration,
                   int64_t until_ms)
{
    bool may_lag =
        declaration->users.count + declaration->acls.count + declaration->quotas.count > 0;
    int rechecks = 0;
    for (int64_t pause_ms = POLL_MS;; pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS)) {
        uint32_t changes = 0;
        enum declare_result result = attempt(apply, declaration, &changes);
        if (result == DECLARE_OK) {
            apply->changes += changes;
            if (changes == 0 || !may_lag || ++rechecks > RECHECKS_MAX) return true;
        } else if (result == DECLARE_REFUSED || clock_now_ms() >= until_ms) {
            return false;
        }
        if (!start_client_sleep(apply->client, pause_ms)) return false;
        if (result != DECLARE_OK) note_problem(apply, pause_ms);
    }
}

static bool is_running(struct start_apply *apply)
{
    return !apply->process->stop_requested;
}

/* No further broker joins a test server, so another attempt would not help. */
static bool needs_more_test_nodes(const struct start_apply_options *options)
{
    const struct declaration *required = &options->declarations->required;
    int64_t replicas = settings_number(options->settings, "default.replication.factor");
    for (uint32_t i = 0; i < required->topics.count && replicas > options->test_nodes; i++)
        if (required->topics.items[i].replicas == DECLARE_DEFAULT) return true;
    return false;
}

/* Whether clients could do more if a declared ACL were missing, and not only less. */
static bool needs_all_acls(const struct start_apply_options *options)
{
    const struct declaration *required = &options->declarations->required;
    if (settings_switch(options->settings, UNENFORCED_ALLOWED)) return false;
    for (uint32_t i = 0; i < required->acls.count; i++)
        if (required->acls.items[i].permission == ACL_DENY) return true;
    return required->acls.count > 0 &&
           settings_switch(options->settings, "allow.everyone.if.no.acl.found");
}

/* A cluster in use needs its broker back, whatever has happened to the resources since they were
 * created. A problem with one kind does not keep the others from being created. False:
 * see `problem`. */
static bool create_what_is_possible(struct start_apply *apply)
{
    static const uint32_t groups[] = {
        1U << DECLARE_TOPICS | 1U << DECLARE_SCHEMAS | 1U << DECLARE_RECORDS, 1U << DECLARE_USERS,
        1U << DECLARE_QUOTAS, 1U << DECLARE_ACLS};
    int64_t until_ms = clock_now_ms() + OPTIONAL_MS;
    for (size_t i = 0; i < ARRAY_SIZE(groups) && is_running(apply); i++) {
        apply->declare.skipped = ~groups[i];
        if (create(apply, &apply->options.declarations->required, until_ms) || !is_running(apply))
            continue;
        if (groups[i] == 1U << DECLARE_ACLS && needs_all_acls(&apply->options)) {
            say(apply->log, SAY_ERROR, SAY_IN_START,
                "a declared ACL that restricts access may be missing" UNENFORCED_HINT);
            return false;
        }
        say(apply->log, SAY_WARN, SAY_IN_START,
            "starting although some declared resources may be missing, which `dohle apply` can add: %s",
            apply->problem);
    }
    apply->declare.skipped = 0;
    return true;
}

static bool create_all(struct start_apply *apply)
{
    const struct start_declarations *all = apply->options.declarations;
    bool test = apply->options.test_nodes > 0;
    int64_t until_ms = test ? clock_now_ms() + TEST_MS : INT64_MAX;
    bool in_use =
        !test && start_client_run(apply->client, 0, check_topics, apply) && apply->satisfied;
    await(apply, 0, check_brokers, test ? until_ms : clock_now_ms() + BROKERS_WAIT_MS);
    if (test && needs_more_test_nodes(&apply->options)) until_ms = 0;
    if (!open_registry(apply)) return false;
    if (in_use ? !create_what_is_possible(apply) : !create(apply, &all->required, until_ms))
        return false;
    until_ms = clock_now_ms() + OPTIONAL_MS;
    for (uint32_t i = 0; i < all->optional_count && is_running(apply); i++)
        if (!create(apply, &all->optional[i], until_ms) && is_running(apply))
            say(apply->log, SAY_WARN, SAY_IN_START,
                "%s; starting without topic %s, which `dohle topic create` can add", apply->problem,
                (const char *)all->optional[i].topics.items->name.data);
    for (uint32_t shard = 0; shard < apply->process->shard_count; shard++)
        await(apply, shard, check_image, INT64_MAX);
    return true;
}

static void *thread_main(void *argument)
{
    struct start_apply *apply = argument;
    bool created = create_all(apply);
    if (!is_running(apply)) return NULL;
    if (!created)
        say(apply->log, SAY_ERROR, SAY_IN_START, "could not create the declared resources: %s",
            apply->problem);
    else if (apply->changes > 0)
        say(apply->log, SAY_INFO, SAY_IN_START, "created missing declared resources");
    if (created && apply->difference.source != NULL)
        say(apply->log, SAY_WARN, SAY_IN_START,
            "%s:%u differs from the cluster, and a start changes nothing that exists; run `dohle apply` with the declared files",
            apply->difference.source, apply->difference.line);
    (void)start_client_run(apply->client, 0, created ? succeed : fail, apply);
    return NULL;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

/* A guess, which is too low if the settings do not show the other brokers. */
static int32_t expect_brokers(const struct start_apply_options *options)
{
    struct settings *settings = options->settings;
    static const char offsets[] = "offsets.topic.replication.factor";
    if (options->test_nodes > 0) return options->test_nodes;
    int64_t count = settings_number(settings, "default.replication.factor");
    if (!settings_given(settings, view_of_string(offsets)).null)
        count = MAX(count, settings_number(settings, offsets));
    if (!settings->broker_only) count = MAX(count, (int64_t)settings->voter_count);
    return MAX((int32_t)count, options->known_brokers);
}

struct start_apply *start_apply_new(struct process *process,
                                    const struct start_apply_options *options)
{
    struct start_apply *apply = malloc(sizeof(*apply));
    void *states =
        calloc(options->declarations->required.topics.count + 1, sizeof(enum topic_state));
    if (apply == NULL || states == NULL) {
        free(apply);
        free(states);
        return NULL;
    }
    int32_t brokers = expect_brokers(options);
    *apply = (struct start_apply){
        .options = *options,
        .process = process,
        .log = options->settings->say,
        .expected_brokers = brokers,
        .topic_states = states,
        .declared = {.has_topic = has_topic,
                     .awaits_records = awaits_records,
                     .waiting_for = WAITING,
                     .standalone = brokers <= 1},
        .result = START_APPLY_STOPPED,
        .declare = {.mode = DECLARE_CREATE_MISSING, .difference = &apply->difference}
    };
    memory_init(&apply->mem, 0);
    out_init(&apply->warnings, &apply->mem);
    process->declared = &apply->declared;
    return apply;
}

static bool start_thread(struct start_apply *apply)
{
    apply->client = start_client_new(apply->process, &apply->mem);
    int error = apply->client == NULL ? ENOMEM
                                      : platform_thread_start(&apply->thread, PLATFORM_STACK_BYTES,
                                                              thread_main, apply);
    if (error == 0) return true;
    say(apply->log, SAY_ERROR, SAY_IN_START, "could not create a thread: %s", strerror(error));
    if (apply->client != NULL) start_client_free(apply->client);
    apply->client = NULL;
    return false;
}

enum start_apply_result start_apply_run(struct start_apply *apply, struct serde *first_serde)
{
    if (apply == NULL) return START_APPLY_DONE;
    apply->first_serde = first_serde;
    apply->declare.replicas_max = apply->declared.standalone ? 1 : apply->options.test_nodes;
    apply->next_log_ms = clock_now_ms() + FIRST_LOG_MS;
    hide_leaders(apply, apply->process->peers[0]);
    if (!start_thread(apply)) return START_APPLY_FAILED;
    while (apply->result == START_APPLY_STOPPED && is_running(apply))
        (void)node_turn_shard(apply->process, 0, INT64_MAX);
    start_client_stop(apply->client);
    return apply->result;
}

void start_apply_free(struct start_apply *apply)
{
    if (apply == NULL) return;
    if (apply->client != NULL) {
        pthread_join(apply->thread, NULL);
        start_client_free(apply->client);
    }
    declared_end(apply->process);
    serde_free(apply->declare.registry);
    out_free(&apply->warnings);
    free(apply->topic_states);
    free(apply);
}
