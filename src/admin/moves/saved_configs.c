/* saved_configs.c - see saved_configs.h.
 *
 * The subscription is named "dohle-saved.KIND.NAME". Its `metrics` list is "saved", then "0=VALUE"
 * and "1=VALUE" for the values that are set, with '|' in place of a comma. Its `match` is
 * NO_CLIENT, followed by the last renewal if there is one. */
#include "admin/moves/saved_configs.h"

#include <stdio.h>

#include "admin/tasks/configs.h"
#include "core/config.h"
#include "gen/describe_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/list_config_resources_request.h"
#include "gen/list_config_resources_response.h"
#include "text/out.h"

#define PREFIX     "dohle-saved."
#define NO_CLIENT  "client_instance_id=none"
#define POLL_MS    20
#define NAME_BYTES 320

/* A NUL-terminated copy, in which `from` is replaced by `to`. */
static char *copy_text(struct arena *arena, struct view text, char from, char to)
{
    char *copy = arena_get(arena, text.size + 1u);
    for (uint32_t i = 0; copy != NULL && i < text.size; i++)
        copy[i] = (char)(text.data[i] == from ? to : text.data[i]);
    return copy;
}

struct saved_config *saved_configs_add(struct talk *talk,
                                       struct saved_configs *saved,
                                       const char *kind,
                                       const char *name,
                                       const struct view values[SAVED_CONFIGS_VALUES])
{
    struct saved_config copy = {.next = saved->first,
                                .kind = copy_text(&saved->arena, view_of_string(kind), 0, 0),
                                .name = copy_text(&saved->arena, view_of_string(name), 0, 0)};
    for (int i = 0; i < SAVED_CONFIGS_VALUES; i++)
        copy.values[i] = arena_copy(&saved->arena, values[i]);
    struct saved_config *entry = arena_get(&saved->arena, sizeof(*entry));
    if (saved->arena.failed) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return NULL;
    }
    *entry = copy;
    saved->first = entry;
    return entry;
}

struct saved_config *saved_configs_find(const struct saved_configs *saved,
                                        const char *kind,
                                        const char *name)
{
    struct saved_config *entry = saved->first;
    while (entry != NULL && (strcmp(entry->name, name) != 0 || strcmp(entry->kind, kind) != 0))
        entry = entry->next;
    return entry;
}

struct saved_config *saved_configs_command(const struct saved_configs *saved)
{
    struct saved_config *entry = saved_configs_find(saved, "command", "running");
    return entry != NULL && entry->stored ? entry : NULL;
}

static int64_t parse_renewal(const struct configs *configs)
{
    const uint32_t skipped = sizeof(NO_CLIENT) - 1;
    int64_t renewal;
    for (size_t i = 0; i < configs->count; i++) {
        struct view value = configs->items[i].value;
        if (view_is(configs->items[i].name, "match") && value.size > skipped &&
            config_parse_int64(view_of(value.data + skipped, value.size - skipped), &renewal))
            return renewal;
    }
    return 0;
}

static void parse_values(struct talk *talk, struct view list, struct view *values)
{
    struct view rest = config_list(list), item;
    while (config_list_next(&rest, &item)) {
        if (item.size < 2 || item.data[1] != '=' || (item.data[0] != '0' && item.data[0] != '1'))
            continue;
        values[item.data[0] - '0'] = view_of_string(
            copy_text(&talk->arena, view_of(item.data + 2, item.size - 2), '|', ','));
    }
}

static bool load_entry(struct talk *talk, struct saved_configs *saved, struct view resource)
{
    char name[NAME_BYTES];
    struct configs configs;
    struct view values[SAVED_CONFIGS_VALUES] = {VIEW_NULL, VIEW_NULL};
    (void)snprintf(name, sizeof(name), "%.*s", (int)resource.size, (const char *)resource.data);
    char *kind = name + strlen(PREFIX);
    char *dot = strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? strchr(kind, '.') : NULL;
    if (dot == NULL) return true;
    if (!configs_describe(talk, (struct configs_resource){CONFIGS_CLIENT_METRICS, name}, &configs))
        return false;
    *dot = '\0';
    for (size_t i = 0; i < configs.count; i++) {
        struct view list = configs.items[i].value;
        if (!view_is(configs.items[i].name, "metrics") || list.size == 0) continue;
        parse_values(talk, list, values);
        struct saved_config *entry =
            talk->arena.failed ? NULL : saved_configs_add(talk, saved, kind, dot + 1, values);
        if (entry == NULL) return false;
        entry->stored = true;
        entry->renewal = parse_renewal(&configs);
    }
    return true;
}

bool saved_configs_load(struct talk *talk, struct saved_configs *out)
{
    struct list_config_resources_request request = {0};
    struct talk_question question = {&wire_list_config_resources_request, &request, 0, NULL};
    *out = (struct saved_configs){0};
    arena_init(&out->arena, talk->mem, 0);
    if (!talk_offers(talk, question.request)) return true;
    const struct list_config_resources_response *response = talk_ask(talk, TALK_ANY, &question);
    if (response == NULL) return false;
    /* Such a user cannot set throttles either, but may reassign without them. */
    if (response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) return true;
    if (response->error_code != KAFKA_NONE) {
        (void)talk_fail(talk, "ListConfigResources", response->error_code);
        return false;
    }
    out->supported = true;
    for (int32_t i = 0; i < response->config_resources.count; i++)
        if (!load_entry(talk, out, response->config_resources.items[i].resource_name)) return false;
    return true;
}

bool saved_configs_peek(struct talk *talk,
                        struct talk_destination to,
                        const struct saved_configs *saved,
                        struct saved_config *wanted)
{
    if (!saved->supported) return true;
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof(name), PREFIX "%s.%s", wanted->kind, wanted->name);
    struct describe_configs_request_describe_configs_resource resource = {
        .resource_type = CONFIGS_CLIENT_METRICS,
        .resource_name = view_of_string(name),
        .configuration_keys.count = -1};
    struct describe_configs_request request = {.resources.items = &resource, .resources.count = 1};
    const struct describe_configs_response *response = talk_ask(
        talk, to, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (response == NULL) return false;
    for (int32_t i = 0; response->results.count == 1 && i < response->results.items->configs.count;
         i++) {
        const configs_entry *config = &response->results.items->configs.items[i];
        if (!view_is(config->name, "metrics") || config->value.size == 0) continue;
        wanted->stored = true;
        wanted->values[0] = wanted->values[1] = VIEW_NULL;
        parse_values(talk, config->value, wanted->values);
    }
    if (talk->arena.failed) talk_report(talk, TALK_ERROR, "out of memory");
    return !talk->arena.failed;
}

bool saved_configs_may_store(struct talk *talk, const struct saved_configs *saved)
{
    if (!saved->supported) return false;
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = CONFIGS_CLIENT_METRICS, .resource_name = VIEW(PREFIX "access-check")};
    struct incremental_alter_configs_request request = {
        .resources.items = &resource, .resources.count = 1, .validate_only = true};
    const struct incremental_alter_configs_response *response = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_incremental_alter_configs_request, &request, 1, NULL});
    return response == NULL || response->responses.count != 1 ||
           response->responses.items->error_code != KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

void saved_configs_disable(struct saved_configs *saved)
{
    saved->supported = false;
    saved->first = NULL;
}

void saved_configs_free(struct saved_configs *saved)
{
    if (saved->arena.mem != NULL) arena_free(&saved->arena);
    saved->first = NULL;
}

bool saved_configs_store(struct talk *talk,
                         const struct saved_configs *saved,
                         struct saved_config *entry,
                         bool stored)
{
    if (entry->stored == stored) return true;
    char name[NAME_BYTES];
    struct out list = {.mem = talk->mem};
    (void)snprintf(name, sizeof(name), PREFIX "%s.%s", entry->kind, entry->name);
    out_text(&list, "saved");
    for (int i = 0; i < SAVED_CONFIGS_VALUES; i++) {
        if (!entry->values[i].null) out_format(&list, ",%d=", i);
        for (uint32_t at = 0; at < entry->values[i].size; at++)
            out_char(&list,
                     (char)(entry->values[i].data[at] == ',' ? '|' : entry->values[i].data[at]));
    }
    int8_t operation = stored ? CONFIGS_SET : CONFIGS_DELETE;
    configs_change changes[2] = {0};
    changes[0] = (configs_change){.name = VIEW("match"),
                                  .config_operation = operation,
                                  .value = stored ? VIEW(NO_CLIENT) : VIEW_NULL};
    changes[1] = (configs_change){.name = VIEW("metrics"),
                                  .config_operation = operation,
                                  .value = stored ? out_so_far(&list) : VIEW_NULL};
    if (list.failed) talk_report(talk, TALK_ERROR, "out of memory");
    bool done = !list.failed &&
                (!saved->supported ||
                 configs_alter(talk, (struct configs_resource){CONFIGS_CLIENT_METRICS, name},
                               changes, ARRAY_SIZE(changes)));
    out_free(&list);
    if (done) entry->stored = stored;
    return done;
}

bool saved_configs_renew(struct talk *talk, const struct saved_config *entry)
{
    char name[NAME_BYTES], match[64];
    (void)snprintf(name, sizeof(name), PREFIX "%s.%s", entry->kind, entry->name);
    (void)snprintf(match, sizeof(match), NO_CLIENT "%lld", (long long)entry->renewal);
    configs_change change = {
        .name = VIEW("match"), .config_operation = CONFIGS_SET, .value = view_of_string(match)};
    return configs_alter(talk, (struct configs_resource){CONFIGS_CLIENT_METRICS, name}, &change, 1);
}

bool saved_configs_catch_up(struct talk *talk, const struct saved_configs *saved)
{
    char name[48];
    struct client_process own;
    TRANSPORT(talk->transport, identify, &own);
    (void)snprintf(name, sizeof(name), "%ld-%lld", (long)own.pid, (long long)talk_now_ms(talk));
    struct saved_config written = {.kind = "barrier", .name = name}, seen = written;
    written.values[0] = written.values[1] = VIEW_NULL;
    if (!saved_configs_store(talk, saved, &written, true)) return false;
    int64_t deadline_ms = talk_now_ms(talk) + talk->timeout_ms;
    while (saved_configs_peek(talk, TALK_ANY, saved, &seen) && !seen.stored) {
        if (talk_now_ms(talk) >= deadline_ms) {
            talk_report(
                talk, TALK_ERROR,
                "the broker's metadata lags behind the controller's; see `dohle cluster health`");
            break;
        }
        talk_pause(talk, POLL_MS);
    }
    return saved_configs_store(talk, saved, &written, false) && seen.stored;
}
