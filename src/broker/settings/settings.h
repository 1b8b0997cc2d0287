/* settings.h - what one node was told: server.properties and --set, checked.
 *
 * The names and their rules are core/config.h's (schema/configs.json). An unknown name is a warning
 * with the nearest known one, a wrong value an error with file and line; all errors are said, not
 * only the first. Values are normalized once, on loading. No message shows a secret. Memory: in the
 * arena `config`. Immutable after loading: any thread may read. */
#pragma once

#include "base/arena.h"
#include "base/limits.h"
#include "broker/node/node.h"
#include "sys/properties.h"
#include "sys/say.h"

/* Where settings come from. */
struct settings_source {
    const char *file;       /* Path of server.properties, for messages; NULL: there is none. */
    struct view text;       /* What it holds. */
    const char *data;       /* --data: stands for log.dirs. NULL: not given. */
    const char *const *set; /* --set: "name=value" each. */
    uint32_t set_count;
    bool skip_java_options; /* Do not warn about them: the caller reports them. */
    bool strict;            /* An unknown setting is an error instead of a warning. */
    bool size_shards; /* Without dohle.shards, size them for the machine instead of using 1. */
};

struct settings {
    struct arena *config;
    const struct say *say;
    struct properties given;
    struct properties unresolved; /* Those with config provider variables, as they were written. */
    const char *file;
    bool secured;     /* The node serves or uses TLS or SASL. */
    bool wrong;       /* An error was said. */
    bool faults_warn; /* settings_fault() logs a warning, though it still sets `wrong`. */
    int32_t node_id;  /* -1: not given. */
    struct node_listener listeners[NODE_LISTENERS_MAX];
    uint32_t listener_count;
    bool controller_only;               /* process.roles=controller */
    bool broker_only;                   /* process.roles=broker */
    uint32_t voter_count;               /* In controller.quorum.voters. */
    enum node_quorum quorum;            /* What `dohle start` formats an empty directory with. */
    bool loopback;                      /* `listeners` is not given. */
    const char *log_dirs[LOG_DIRS_MAX]; /* Absolute. */
    uint32_t log_dir_count;
    const char *working_dir; /* NULL if it does not exist. */
    uint32_t metadata_dir;             /* As in struct node_options. */
    const struct tier_options *tier;   /* Likewise. */
    struct tier_keyring *tier_keyring; /* On the heap, if tiered storage is encrypted. */
};

/* Read and check. False: an error was said (or there was no memory, which is said too). */
MUST_USE bool settings_load(struct settings *settings,
                            const struct settings_source *source,
                            struct arena *config,
                            const struct say *say);

/* Frees what is not in the arena, also after settings_load() has failed. */
void settings_close(struct settings *settings);

/* The value of a broker setting: as given, else its default, else null. NUL follows the bytes. */
struct view settings_value(const struct settings *settings, const char *name);

/* The same as a number or a switch, for names whose values were checked so. */
int64_t settings_number(const struct settings *settings, const char *name);
bool settings_switch(const struct settings *settings, const char *name);

/* As given, or null: what node_options.setting asks. `context` is the struct settings. */
struct view settings_given(void *context, struct view name);

/* Say that a setting is wrong: "server.properties:12: name = "value": ...". */
void settings_fault(struct settings *settings, const char *name, const char *format, ...)
    PRINTF(3, 4);

/* Log a message about a given property with its file and line. An error sets `wrong`. The value
 * appears only in errors, and only if config_quotable() allows it. */
void settings_report(struct settings *settings,
                     enum say_level level,
                     const struct property *property,
                     const char *format,
                     ...) PRINTF(4, 5);

/* settings_unsupported.c: refuse or report every setting that would have no effect. Needs the
 * listeners. */
void settings_check_unsupported(struct settings *settings);

/* settings_tier.c: validate the settings of tiered storage, and set `tier`. Needs the roles and
 * the log directories. With `strict`, an unknown property of a plugin is an error. */
void settings_tier(struct settings *settings, bool strict);

/* If Kafka's plugin settings name a bucket that cannot be opened on this host, for lack of S3's
 * libraries or because of the AWS environment, warn and turn tiered storage off. Makes no request.
 * Call it before other threads read the settings. */
void settings_tier_check_store(struct settings *settings, struct io *io);

/* Whether the name has the prefix of a tiered storage plugin's properties. */
bool settings_is_tier_property(const struct settings *settings, struct view name);

/* `path` made absolute, in the settings' arena. `name` is the setting to blame for an error. */
const char *settings_absolute_path(struct settings *settings, const char *name, struct view path);

/* Replace dohle.shards=auto with a number, and log it; with `size_default`, also a missing value.
 * Needs the roles. */
void settings_resolve_shards(struct settings *settings, bool size_default);

/* Validate authorizer.class.name, super.users and early.start.listeners, after the listeners. */
void settings_check_authorizer(struct settings *settings);

/* settings_protection.c: refuse the settings that ask for a protection which would not be enforced.
 * Needs valid listeners. */
void settings_check_protection(struct settings *settings);

/* settings_quorum.c: validate voters and bootstrap servers, and set `quorum`. Needs the
 * listeners. May block on name resolution. */
void settings_check_quorum(struct settings *settings);

/* Does controller.quorum.voters agree with the roles of `node_id`? False: an error was logged. Call
 * it once the node id is known, which may come from meta.properties. Negative: only the syntax. */
bool settings_check_voter(struct settings *settings, int32_t node_id);

/* The first of controller.listener.names, as the listeners spell it, in the settings' arena. Null
 * if there is none, or without memory. */
struct view settings_controller_listener(const struct settings *settings);

/* "ID@HOST:PORT". False: it is malformed. */
struct settings_voter {
    int32_t id;
    uint16_t port;
    char host[256];
};
MUST_USE bool settings_parse_voter(struct view text, struct settings_voter *out);

/* settings_listeners.c: the listener settings together. Fills `listeners`, the one between brokers
 * first. */
void settings_listeners(struct settings *settings);
