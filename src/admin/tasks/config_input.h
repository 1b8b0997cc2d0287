/* config_input.h - configs as people write them: values with units, and hints for mistakes.
 *
 * Nothing here contacts a cluster or rejects a config, because another server may know names that
 * Dohle does not. Without memory, a function returns the null view and sets `arena->failed`. */
#pragma once

#include "core/config.h"

/* Parses "500ms", "7d", "1h30m" or "2 weeks". False: no unit, or more than INT64_MAX ms. */
MUST_USE bool config_input_duration(struct view text, int64_t *out_ms);

/* The reverse, in the two largest units up to days: "30 days", "10 minutes and 4 seconds". */
struct view config_input_duration_words(int64_t duration_ms, struct arena *arena);

/* The value to send to a broker. For a known config in milliseconds or bytes, "7d" or "1GiB"
 * becomes a plain number in the arena. In every other case the result is `value` itself. */
struct view config_input_value(enum config_scope scope,
                               struct view name,
                               struct view value,
                               struct arena *arena);

/* The config that an unknown name most likely means. NULL: the name is known, or none is near. */
const struct config_def *config_input_suggest(enum config_scope scope, struct view name);

/* Advice for an unknown name or an invalid unit, in the arena and without a full stop. It never
 * quotes the user's text. The null view: there is none. `value` may be null. */
struct view config_input_hint(enum config_scope scope,
                              struct view name,
                              struct view value,
                              struct arena *arena);
