/* chain.h - finds the manifests that have the chunks of a state, by following their links. */
#pragma once

#include "copy/archive/archive.h"

struct chain {
    struct archive *archive;
    const struct backup_state *state; /* It may be a selection of topics. */
    int64_t sequence;                 /* Of the state's manifest. */
    /* Called for each intact manifest of the chain, in any order. May be NULL. */
    void (*visit)(struct chain *chain, const struct backup_manifest *manifest);
};

/* Sets `out` to the manifests, in order and in the arena. Damaged ones that a link names are among
 * them, and are not reported. False: the store has failed. */
MUST_USE bool chain_find(struct chain *chain, struct arena *arena, archive_entries *out);
