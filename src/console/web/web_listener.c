/* web_listener.c - chooses the broker listener that the console uses.
 *
 * Another SASL listener could give the same people other names, and so other permissions. So the
 * choice of such a listener is kept in a file, and holds for as long as the listener exists. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "console/web/web_call.h"
#include "core/config.h"
#include "core/metadata/image.h"
#include "net/listener.h"
#include "sys/file.h"
#include "sys/platform/platform.h"
#include "text/view_text.h"

#define SETTING   "dohle.console.listener.name"
#define FILE_NAME "dohle-console-listener"

static bool has_sasl(int32_t protocol)
{
    return protocol == LISTENER_SASL_PLAINTEXT || protocol == LISTENER_SASL_SSL;
}

/* The first listener of the highest rank is chosen. The strongest protocol wins, so that an open
 * internal listener is no way around a login. */
static int32_t rank_of(const struct settings *settings, struct view name, int32_t protocol)
{
    struct view internal = settings_value(settings, "inter.broker.listener.name");
    return (2 * protocol) +
           (internal.size == 0 || !view_is_ignoring_case(name, view_string(internal)));
}

static void path_of(const struct settings *settings, const char *suffix, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/" FILE_NAME "%s", settings->log_dirs[settings->metadata_dir],
                   suffix);
}

void web_listener_store(const struct settings *settings, const char *name)
{
    char path[PATH_MAX];
    char temporary[PATH_MAX];
    path_of(settings, "", path);
    path_of(settings, ".tmp", temporary);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0644);
    bool stored = fd >= 0 && write(fd, name, strlen(name)) == (ssize_t)strlen(name) &&
                  platform_sync_file(fd) == 0 && rename(temporary, path) == 0;
    if (!stored)
        say(settings->say, SAY_WARN, SAY_IN_CONSOLE,
            "could not write %s: %s; to keep the web console on its listener, set " SETTING "=%s",
            path, say_errno(-errno), name);
    if (fd >= 0) close(fd);
}

static void load(struct web *web)
{
    char path[PATH_MAX];
    struct arena arena;
    struct view text;
    path_of(web->settings, "", path);
    arena_init(&arena, &web->mem, 0);
    if (file_read_all(path, NODE_NAME_BYTES, &arena, &text) == 0) {
        text = config_trim(text);
        if (view_in_range(text, '!', '~'))
            (void)snprintf(web->listener, sizeof(web->listener), "%.*s", VIEW_ARG(text));
    }
    arena_free(&arena);
}

/* Returns whether `web->listener` is now another one, which is to be stored. */
static bool replace(struct web *web, struct view name, int32_t protocol)
{
    if (web->listener[0] != '\0')
        say(web->settings->say, SAY_WARN, SAY_IN_CONSOLE,
            "the web console has used the SASL listener %s, which is gone, and now uses %.*s; to choose another, set " SETTING,
            web->listener, VIEW_ARG(name));
    web->listener[0] = '\0';
    if (has_sasl(protocol))
        (void)snprintf(web->listener, sizeof(web->listener), "%.*s", VIEW_ARG(name));
    return has_sasl(protocol);
}

void web_listener_configure(struct web *web)
{
    const struct settings *settings = web->settings;
    const struct node_listener *best = NULL;
    const struct node_listener *kept = NULL;
    int32_t best_rank = -1;
    if (settings_value(settings, SETTING).size > 0) return;
    load(web);
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *next = &settings->listeners[i];
        struct view name = view_of_string(next->name);
        int32_t rank = rank_of(settings, name, (int32_t)next->protocol);
        if (next->controller) continue;
        if (has_sasl((int32_t)next->protocol) && view_is_ignoring_case(name, web->listener))
            kept = next;
        if (rank > best_rank) best = next;
        best_rank = MAX(best_rank, rank);
    }
    if (best == NULL) return; /* A dedicated controller learns the listeners from the metadata. */
    /* A stored listener that the file lacks may be a dynamic one, which only the metadata has. */
    if (web->listener[0] == '\0' &&
        replace(web, view_of_string(best->name), (int32_t)best->protocol))
        web_listener_store(settings, web->listener);
    if (kept != NULL && kept != best)
        say(settings->say, SAY_WARN, SAY_IN_CONSOLE,
            "the web console stays on the listener %s, but that of a new node would use %s; set " SETTING
            " on all nodes",
            kept->name, best->name);
}

const struct image_endpoint *web_listener_choose(struct web_call *call,
                                                 const struct image_node *broker)
{
    struct web *web = call->web;
    struct view wanted = settings_value(web->settings, SETTING);
    const struct image_endpoint *best = NULL;
    int32_t best_rank = -1;
    for (uint32_t i = 0; i < broker->endpoint_count; i++) {
        const struct image_endpoint *next = &broker->endpoints[i];
        int32_t rank = rank_of(web->settings, next->name, next->security_protocol);
        if (wanted.size > 0 ? view_is_ignoring_case(next->name, view_string(wanted))
                            : has_sasl(next->security_protocol) &&
                                  view_is_ignoring_case(next->name, web->listener))
            return next;
        if (rank > best_rank) best = next;
        best_rank = MAX(best_rank, rank);
    }
    if (wanted.size > 0 || best == NULL) return NULL;
    call->has_chosen_listener = replace(web, best->name, best->security_protocol);
    return best;
}
