/* users_export.h - reads the output of `kafka-configs.sh --zookeeper --describe --entity-type
 * users`:
 *
 *   Configs for user-principal 'NAME' are
 * SCRAM-SHA-512=salt=...,stored_key=...,server_key=...,iterations=4096,producer_byte_rate=1024
 *
 * Other lines, such as the tool's log, are ignored unless they have a part of a credential. Pure.
 */
#pragma once

#include "base/arena.h"
#include "gen/user_scram_credential_record.h"

struct users_export {
    struct user_scram_credential_record *credentials; /* Sorted by name, then by mechanism. */
    uint32_t count;
    uint32_t quota_count; /* The quotas that the text has besides. */
    uint32_t line;        /* Of the error, from 1. 0: it concerns the whole text. */
};

/* Fills `out` with copies in the arena. Returns NULL, or a constant error that quotes nothing. The
 * keys have the size of their mechanism's hash; the names and iterations are not checked. */
MUST_USE const char *users_export_parse(struct arena *arena,
                                        struct view text,
                                        struct users_export *out);
