/* support.h - memory, lists and errors for the files of this folder. Results are in the arena, and
 * without memory the program exits. */
#pragma once

#include "declare/declaration.h"
#include "gen/access_control_entry_record.h"
#include "text/out.h"
#include "text/view_text.h"

#define DECLARE_DEFAULT_ENTITY "<default>"

/* Appends a zeroed item and returns it. Earlier items may move. */
#define DECLARE_ADD(arena, list)                                                                   \
    ((list).items =                                                                                \
         declare_grow(arena, (list).items, (list).count, &(list).capacity, sizeof(*(list).items)), \
     &(list).items[(list).count++])

/* Sets `pointer` to `count` zeroed items. */
#define DECLARE_ARRAY(arena, pointer, count)                                                       \
    ((pointer) = declare_get(arena, (size_t)(count) * sizeof(*(pointer))))

/* Declares `item`, which points to each item of a list, or of a message's array, in turn. */
#define declare_foreach(item, list)                                                                \
    for (__typeof__(*(list).items) *(item) = (list).items;                                         \
         (item) != NULL && (item) - (list).items < (ptrdiff_t)(list).count; (item)++)

#define DECLARE_SORT(list, compare)                                                                \
    declare_sort((list).items, (size_t)(list).count, sizeof(*(list).items), compare)
/* The item of a sorted list that equals `*key`, or NULL. */
#define DECLARE_FIND(list, key, compare)                                                           \
    declare_find(key, (list).items, (size_t)(list).count, sizeof(*(list).items), compare)

typedef int declare_compare(const void *a, const void *b);

_Noreturn void declare_out_of_memory(void);
void *declare_get(struct arena *arena, size_t size_bytes);
void *declare_grow(struct arena *arena,
                   void *items,
                   uint32_t count,
                   uint32_t *capacity,
                   size_t item_bytes);
void declare_sort(void *items, size_t count, size_t item_bytes, declare_compare *compare);
void *declare_find(const void *key,
                   const void *items,
                   size_t count,
                   size_t item_bytes,
                   declare_compare *compare);

/* NUL follows each result. A null view stays null. declare_take() frees `text`. */
struct view declare_copy(struct arena *arena, struct view bytes);
struct view declare_take(struct arena *arena, struct out *text);
PRINTF(2, 3) struct view declare_format(struct arena *arena, const char *format, ...);

/* "FILE:LINE", or the source alone. */
const char *declare_place_text(struct arena *arena, struct declare_place place);

/* Keeps only the first error, so a reader may go on after one. Returns false. */
PRINTF(3, 4)
bool declare_fail(struct declaration *d, struct declare_place place, const char *format, ...);
PRINTF(3, 4)
void declare_warn(struct declaration *d, struct declare_place place, const char *format, ...);

/* For declare_check_nothing_skipped(). `reason` is borrowed. */
static inline void declare_note_skipped(struct declaration *d,
                                        struct declare_place place,
                                        const char *reason)
{
    *DECLARE_ADD(&d->arena, d->skipped) = (struct declare_skipped){place, reason};
}

/* For declare_check_deletion(). */
static inline void declare_note_gap(struct declaration *d, struct declare_gap gap)
{
    *DECLARE_ADD(&d->arena, d->gaps) = gap;
}

static inline bool declare_is_valid(const struct declaration *d)
{
    return d->error[0] == '\0';
}

/* The null view if there is none. Linear. */
struct view declare_pair_value(const declare_pairs *pairs, struct view name);

/* Whether it is a natural number that no rounding has changed. */
static inline bool declare_is_whole(double number)
{
    return number >= 0 && number < 0x1p53 && (double)(long long)number == number;
}

bool declare_has_suffix(struct view text, const char *suffix);
bool declare_has_prefix(struct view text, struct view prefix);
bool declare_is_in_prefix(const struct declaration *d, struct view name);
bool declare_is_excluded(const struct declaration *d, struct view name);

/* Whether a name has a variable or an expression that a template should have replaced. */
bool declare_has_placeholder(struct view name);
/* The same for a password, which may have any characters: whether that is all of it. */
bool declare_is_placeholder(struct view password);
/* Whether it is what a template makes of "User:${NAME}" if the variable is empty. */
bool declare_lacks_name(struct view principal);

/* Whether the text begins with a character that is a line break only in YAML 1.1, which libyaml
 * reads. */
bool declare_begins_with_old_break(struct view text);

/* For items that begin with a view, and the orders of a complete declaration's ACLs and quotas. */
int declare_compare_names(const void *a, const void *b);
int declare_compare_acls(const void *a, const void *b);
int declare_compare_entities(const void *a, const void *b);
int declare_compare_quotas(const void *a, const void *b);

/* The protocol's names, by enum declare_entity. */
extern const char *const declare_entity_types[DECLARE_ENTITY_TYPES];

/* Whether a reassignment, a restore or a mirror manages this topic config. */
bool declare_is_managed_config(struct view name);

/* Whether the ACL is for topics, groups or transactional ids within a prefix. */
bool declare_owns_acl(const struct declaration *d, const struct declare_acl *acl);

/* Whether the principal is a declared user's. */
bool declare_owns_principal(const struct declaration *d, struct view principal);

/* The result borrows the names. */
struct access_control_entry_record declare_acl_record(const struct declare_acl *acl);

/* A code as a file spells it, such as "describe-configs". `element` is an enum acl_element. */
struct view declare_acl_word(struct arena *arena, int element, int8_t code);

/* The command that removes the ACL. */
const char *declare_acl_removal(struct arena *arena, const struct declare_acl *acl);

/* Appends the file's entries for the ACL's resource, pattern type and host. */
void declare_describe_resource(struct arena *arena,
                               const struct declare_acl *acl,
                               declare_pairs *out);
