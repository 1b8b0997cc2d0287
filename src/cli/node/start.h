/* start.h - what `dohle start`, its test mode and `dohle format` share. */
#pragma once

#include "broker/node/node.h"
#include "broker/settings/settings.h"
#include "cli/cli.h"

/* With TLS, SASL or ACLs: removes the permissions of other users from all files that the process
 * creates. Call it before any thread starts. */
void start_restrict_permissions(const struct settings *settings);

/* On such a node, closes the log directories that were formatted earlier to other users. */
void start_restrict_directories(const struct settings *settings, struct io *io);

/* Under sudo, new files must still belong to the node's user: gives `dir`, its files and the lock
 * file to the owner of `log_dir`. */
void start_restore_owner(struct io *io, const char *log_dir, const char *dir);

#define START_FILE_BYTES (16U << 20) /* The limit of a settings file. */

/* Read `source.file`, if any, unless `source.text` has its content. Then load the settings and call
 * start_restrict_permissions(). Errors are printed. */
MUST_USE enum cli_exit start_load_settings(struct cli *cli,
                                           struct settings_source source,
                                           struct settings *settings,
                                           struct arena *config,
                                           const struct say *say);

/* The options of a node with one shard, from the settings, which they borrow, --cluster-id and
 * --release-version. Errors are printed. */
MUST_USE enum cli_exit start_options(struct cli *cli,
                                     struct settings *settings,
                                     struct io *io,
                                     struct node_options *out);

/* The same for a command that formats nothing, and so has no --release-version. */
MUST_USE enum cli_exit start_options_of_formatted(struct cli *cli,
                                                  struct settings *settings,
                                                  struct io *io,
                                                  struct node_options *out);
