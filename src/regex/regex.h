/* regex.h - regular expressions of subscriptions and searches, over RE2: time linear in the text, whatever the
 * expression is.
 *
 * The syntax is that of RE2/J, as in Kafka (regex_syntax.h). Written in C++ because RE2 has no C
 * interface. Memory is the process's, at most 32 MiB for one expression. Thread: any, one at a time
 * for each expression. */
#pragma once

#ifdef __cplusplus
extern "C" {
#endif

#include "base/arena.h"

struct regex; /* A compiled expression. */

/* Compile it: NULL if it is not an expression; then `*fault` says why, in the arena. Free it. */
struct regex *regex_new(struct arena *arena, struct view text, struct view *fault);

/* As regex_new(), for callers that keep many expressions. The program must fit RE2's default memory
 * limit, and its cache of states is limited in proportion to its size. */
struct regex *regex_new_compact(struct arena *arena, struct view text, struct view *fault);

/* For a search in records: RE2's own syntax, or plain text. It takes at most 4 MiB. */
struct regex_search {
    bool is_literal, ignores_case;
};
struct regex *regex_new_search(struct arena *arena,
                               struct view text,
                               struct regex_search how,
                               struct view *fault);

/* The size of the compiled program. At worst, a match runs each instruction for each byte. */
uint32_t regex_instructions(const struct regex *regex);

/* The most that RE2 keeps for it. */
size_t regex_memory_bytes(const struct regex *regex);

/* Roughly the instructions that it compiles to: about a microsecond each to compile. Cheap for any
 * text, valid or not. */
uint64_t regex_size(struct view text);

/* Does the whole of `name` match? O(name). */
bool regex_matches(const struct regex *regex, struct view name);

/* Does a part of `text` match? It need not be UTF-8. O(text). */
bool regex_finds(const struct regex *regex, struct view text);

/* Returns NULL; of NULL, nothing happens. */
struct regex *regex_free(struct regex *regex);

#ifdef __cplusplus
}
#endif
