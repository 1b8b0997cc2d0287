/* migration_sources.c - see migration_sources.h. */
#include "cli/diagnose/migration_sources.h"

#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

#include "core/config.h"
#include "security/java_options.h"
#include "security/providers.h"
#include "sys/platform/platform.h"
#include "text/view_text.h"

#define IPV4_ONLY          "java.net.preferIPv4Stack"
#define PROCESS_FILE_BYTES (2u * 1024u * 1024u) /* Linux's usual limit on arguments. */

void migration_sources_check_lines(struct settings *settings)
{
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
        if (def != NULL ? strncmp(def->name, "dohle.", 6) == 0 : !providers_setting(property->name))
            continue;
        if (property->after_mark && property->from_provider)
            settings_report(
                settings, SAY_ERROR, property,
                "a byte order mark hides this setting, or its property in the provider's file, from Kafka, and Dohle applies it; remove the mark");
        else if (property->after_mark)
            settings_report(
                settings, SAY_ERROR, property,
                "Kafka ignores this setting, because a byte order mark precedes it, and Dohle applies it; remove the mark or the setting");
        if (property->raw_utf8)
            settings_report(
                settings, SAY_ERROR, property,
                "Kafka reads this line as ISO 8859-1, and Dohle as UTF-8; write \\uXXXX for each character beyond ASCII, or \\u00XX for each byte to keep Kafka's value");
    }
}

/* The position of the whole word, or UINT32_MAX. */
static uint32_t position_of(struct view text, struct view word)
{
    for (uint32_t at = 0; at + word.size <= text.size; at++) {
        uint8_t next = at + word.size < text.size ? text.data[at + word.size] : ' ';
        if (memcmp(text.data + at, word.data, word.size) == 0 && strchr(" :;,=\n", next) != NULL)
            return at;
    }
    return UINT32_MAX;
}

uint32_t migration_sources_line(const struct settings *settings, struct view message)
{
    if (!view_skip(&message, "listener ")) return 0;
    struct view listener = view_until(&message, ':');
    const struct property *best = NULL;
    uint32_t best_position = UINT32_MAX;
    for (uint32_t i = 0; i < settings->given.count; i++) {
        const struct property *property = &settings->given.items[i];
        const struct config_def *def = config_resolve(CONFIG_BROKER, property->name);
        struct view rest = property->name;
        if (def == NULL) continue;
        if (view_skip(&rest, "listener.name.") &&
            (rest.size <= listener.size || rest.data[listener.size] != '.' ||
             strncasecmp(view_string(rest), view_string(listener), listener.size) != 0))
            continue;
        uint32_t position =
            MIN(position_of(message, property->name), position_of(message, config_name(def)));
        if (position < best_position ||
            (best != NULL && position == best_position && property->name.size > best->name.size)) {
            best = property;
            best_position = position;
        }
    }
    return best != NULL ? best->line : 0;
}

/* 0: none, or it is not visible from here. */
static pid_t lock_holder(struct arena *arena, const char *directory)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open(view_string(view_format(arena, "%s/.lock", directory)),
                  O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return 0;
    bool held = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    (void)close(fd);
    return held ? MAX(lock.l_pid, 0) : 0;
}

/* Files in /proc have no size. Empty if it cannot be read. */
static struct view read_process(struct arena *arena, pid_t pid, const char *name)
{
    const char *processes = platform_directories.processes;
    if (processes == NULL) return VIEW("");
    FILE *file = fopen(view_string(view_format(arena, "%s/%d/%s", processes, pid, name)), "re");
    if (file == NULL) return VIEW("");
    uint8_t *bytes = arena_take(arena, PROCESS_FILE_BYTES);
    size_t size = bytes == NULL ? 0 : fread(bytes, 1, PROCESS_FILE_BYTES, file);
    (void)fclose(file);
    return view_of(bytes, (uint32_t)size);
}

/* kafka-server-start.sh takes "--override NAME=VALUE" and "--override=NAME=VALUE", also with one
 * dash. A name alone sets the empty value. */
static void check_overrides(const struct settings *settings, struct view rest)
{
    while (rest.size > 0) {
        struct view value = view_until(&rest, '\0');
        if (!view_skip(&value, "--override") && !view_skip(&value, "-override")) continue;
        if (!view_skip(&value, "=")) value = view_until(&rest, '\0');
        struct view name = view_until(&value, '=');
        const struct config_def *def = config_resolve(CONFIG_BROKER, name);
        const struct property *given = properties_find(&settings->given, name);
        char shown[128];
        if (def == NULL) continue;
        if (value.null) value = VIEW("");
        if (config_check(def, value) == CONFIG_OK)
            value = config_format(def, value, settings->config);
        if (given != NULL && (given->from_provider || view_equal(given->value, value))) continue;
        say(settings->say, SAY_ERROR, SAY_IN_CONFIG,
            "the running Kafka has --override %s on its command line; put that value in %s",
            say_bytes(name, shown, sizeof(shown)), settings->file);
    }
}

static bool is_ipv4_only(const struct java_option *options)
{
    struct view name, value;
    const struct java_option *option = java_options_find(options, VIEW(IPV4_ONLY));
    return option != NULL && java_options_split(option, &name, &value) &&
           view_is_ignoring_case(value, "true");
}

static bool has_only_ipv6(const char *host)
{
    struct addrinfo *found;
    if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &found) != 0)
        return false;
    bool only = true;
    for (const struct addrinfo *at = found; at != NULL; at = at->ai_next)
        only = only && at->ai_family == AF_INET6;
    freeaddrinfo(found);
    return only;
}

/* Java binds either wildcard to both IP versions, or with IPV4_ONLY to IPv4 alone. */
static void check_wildcards(const struct settings *settings, bool ipv4_only)
{
    for (uint32_t i = 0; i < settings->listener_count; i++) {
        const struct node_listener *listener = &settings->listeners[i];
        if (ipv4_only && listener->host[0] == '\0')
            say(settings->say, SAY_ERROR, SAY_IN_CONFIG,
                "listener %s: listeners has no host, so Dohle also listens on IPv6, which Kafka does not with -D" IPV4_ONLY
                "; write 0.0.0.0",
                listener->name);
        if (ipv4_only || strcmp(listener->host, "0.0.0.0") != 0) continue;
        say(settings->say, has_only_ipv6(listener->advertised_host) ? SAY_ERROR : SAY_INFO,
            SAY_IN_CONFIG,
            "listener %s: listeners has 0.0.0.0, which includes IPv6 in Kafka but not in Dohle; for IPv6 clients, leave out the host",
            listener->name);
    }
}

void migration_sources_check_process(const struct settings *settings,
                                     const char *directory,
                                     bool secured)
{
    struct arena *arena = settings->config;
    pid_t pid = lock_holder(arena, directory);
    struct view command_line = pid > 0 ? read_process(arena, pid, "cmdline") : VIEW("");
    const struct java_option *options =
        command_line.size == 0
            ? java_options_from_environment(arena)
            : java_options_from_process(arena, command_line, read_process(arena, pid, "environ"));
    check_overrides(settings, command_line);
    check_wildcards(settings, is_ipv4_only(options));
    if (!secured) return;
    if (command_line.size == 0) {
        say(settings->say, SAY_INFO, SAY_IN_CONFIG,
            "no running Kafka is visible, so only the JVM options of this environment were checked");
        return;
    }
    java_options_compare(arena, settings->say, options);
}
