/* tls_settings.h - the settings from which a listener's TLS context is built. */
#pragma once

#include "broker/security/tls_table.h"
#include "security/tls/tls.h"

struct cluster_override;
struct node;

#define TLS_CONFIG_NAME_BYTES (NODE_NAME_BYTES + 64)

/* The node's configuration, or what it would be with `overrides`. */
struct tls_source {
    struct node *node;
    const struct cluster_override *overrides;
    uint32_t override_count;
};

/* Borrows from the source, also from its image. */
struct tls_entry_settings {
    struct tls_settings tls;
    bool variable[TLS_SETTING_COUNT]; /* A dynamic config with a config provider variable. */
    struct view unresolved[TLS_RELOADABLE_COUNT]; /* A static setting with one; else null. */
};

/* The dynamic value of a config; and that or else the static one, trimmed. Null: not set. */
struct view tls_settings_dynamic(const struct tls_source *source, struct view name);
struct view tls_settings_lookup(const struct tls_source *source, const char *name);

/* The config that applies to the entry: with the listener prefix, in `full`, or without it. */
const char *tls_settings_effective_name(const struct tls_source *source,
                                        const struct tls_table_entry *entry,
                                        enum tls_setting setting,
                                        char full[TLS_CONFIG_NAME_BYTES]);

/* The file with the web console's own key. Empty: it has none, or does not serve HTTPS. */
struct view tls_settings_console_pem(const struct tls_source *source);
bool tls_settings_is_console(const struct tls_table_entry *entry);

/* Reads no file. Thread: the source's shard. */
struct tls_entry_settings tls_settings_of(const struct tls_source *source,
                                          const struct tls_table_entry *entry);

/* Gives the variables their present values, in the arena, and applies the JVM options. Call it
 * once. Blocks. Any thread. */
MUST_USE bool tls_settings_resolve(const struct node *node,
                                   struct tls_entry_settings *settings,
                                   struct arena *arena,
                                   struct tls_error *error);

/* The text of an error about the entry's stores, with the names of its own settings. */
void tls_settings_explain(const struct tls_table_entry *entry, struct tls_error *error);
