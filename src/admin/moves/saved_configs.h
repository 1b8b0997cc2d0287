/* saved_configs.h - keeps configs that a task replaces for a while, so that it can restore them
 * even after its process was killed.
 *
 * The protocol has no place for such notes. Each is stored as a client metrics subscription that
 * matches no client: that needs only AlterConfigs on the cluster, and creates no topic. A server
 * without subscriptions (Kafka before 3.7) stores nothing. */
#pragma once

#include "admin/talk.h"

#define SAVED_CONFIGS_VALUES 2

struct saved_config {
    struct saved_config *next;
    const char *kind, *name;                  /* Such as "topic" and "orders". */
    struct view values[SAVED_CONFIGS_VALUES]; /* Null: the config was not set. */
    bool stored;                              /* The cluster has it. */
    int64_t renewal;                          /* See saved_configs_renew(); 0 before the first. */
    bool applied;                             /* For the caller: its own value is in effect. */
    bool reported; /* For the caller: it has said that it cannot restore them. */
    int64_t rates[SAVED_CONFIGS_VALUES]; /* For the caller: its own values, in bytes per second. */
};

struct saved_configs {
    struct arena arena;
    struct saved_config *first;
    bool supported;
};

/* Reads what the cluster has. False: an error was reported. Free it in either case. */
MUST_USE bool saved_configs_load(struct talk *talk, struct saved_configs *out);
void saved_configs_free(struct saved_configs *saved);

/* False: the server has no subscriptions, or the user may not alter the cluster's configs. */
bool saved_configs_may_store(struct talk *talk, const struct saved_configs *saved);

/* Waits until the bootstrap broker shows all earlier config changes, so that a missing entry means
 * that there is none. Needs saved_configs_may_store(). False: an error was reported. */
MUST_USE bool saved_configs_catch_up(struct talk *talk, const struct saved_configs *saved);

/* Forgets all entries, and stores none from now on. */
void saved_configs_disable(struct saved_configs *saved);

/* The stored entry whose first value is the command that has started moves, or NULL. */
struct saved_config *saved_configs_command(const struct saved_configs *saved);

/* NULL if there is none. */
struct saved_config *saved_configs_find(const struct saved_configs *saved,
                                        const char *kind,
                                        const char *name);

/* Sets `stored` and `values` if the broker at `to` has an entry of this kind and name now. The
 * values are in the client's arena. False: an error was reported. */
MUST_USE bool saved_configs_peek(struct talk *talk,
                                 struct talk_destination to,
                                 const struct saved_configs *saved,
                                 struct saved_config *wanted);

/* Copies the arguments into a new entry, which is not stored yet. `kind` has no dot. NULL: out of
 * memory, which is reported. */
MUST_USE struct saved_config *saved_configs_add(struct talk *talk,
                                                struct saved_configs *saved,
                                                const char *kind,
                                                const char *name,
                                                const struct view values[SAVED_CONFIGS_VALUES]);

/* Writes the entry to the cluster, or removes it there; it stays in memory. False: an error was
 * reported. */
MUST_USE bool saved_configs_store(struct talk *talk,
                                  const struct saved_configs *saved,
                                  struct saved_config *entry,
                                  bool stored);

/* Stores only its `renewal`, which does not bring back an entry that was removed. False: an error
 * was reported. */
MUST_USE bool saved_configs_renew(struct talk *talk, const struct saved_config *entry);
