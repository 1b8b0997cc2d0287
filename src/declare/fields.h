/* fields.h - reads typed values from a document.
 *
 * A field that is NULL or has a null value is absent. A wrong one sets the declaration's error, and
 * then counts as absent, so that a reader checks for an error only at its end. */
#pragma once

#include "declare/document.h"

#define DECLARE_WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

typedef const struct declare_member declare_field;

/* The member of a mapping, or NULL if it is absent. The second function fails then. */
declare_field *fields_get(declare_field *mapping, const char *key);
declare_field *fields_require(struct declaration *d, declare_field *mapping, const char *key);

/* The member if it is written without a value, or else NULL. */
declare_field *fields_get_empty(declare_field *mapping, const char *key);

/* Fails for such a member, where its absence would mean more than any value. */
void fields_refuse_empty(struct declaration *d, declare_field *mapping, const char *key);

/* Notes such a member for declare_check_deletion(). */
void fields_note_gap(struct declaration *d,
                     declare_field *mapping,
                     const char *key,
                     uint32_t kinds);

/* Never NULL. fields_items() takes anything but a sequence for a sequence of one item. */
const declare_members *fields_members(struct declaration *d, declare_field *field);
const declare_members *fields_items(struct declaration *d, declare_field *field);

/* Fails for a key that is not among `known`. The second function only warns of one that resembles
 * none of them, because Kubernetes drops such fields. */
void fields_check(struct declaration *d, declare_field *mapping, const char *const *known);
void fields_check_leniently(struct declaration *d,
                            declare_field *mapping,
                            const char *const *known);

/* Absent: the null view. A name fits a string of the protocol, is not empty, and has no
 * placeholder. fields_key_name() takes it from the field's key. */
struct view fields_text(struct declaration *d, declare_field *field);
struct view fields_name(struct declaration *d, declare_field *field);
struct view fields_key_name(struct declaration *d, declare_field *field);
void fields_check_name(struct declaration *d, struct declare_place place, struct view name);
void fields_refuse_placeholder(struct declaration *d, declare_field *field);

/* Absent: DECLARE_DEFAULT. `min` is not negative. */
int64_t fields_integer(struct declaration *d, declare_field *field, int64_t min, int64_t max);

/* The index of the value among `choices`, in any letter case. Absent: DECLARE_DEFAULT. */
int fields_choice(struct declaration *d, declare_field *field, const char *const *choices);

/* Where any key is allowed: fails for {id:1} and {text: a, b}, in which YAML reads "id:1" and "b"
 * as keys without a value. */
void fields_check_values(struct declaration *d, declare_field *mapping);

/* The value as compact JSON, in which numbers keep their digits. */
struct view fields_json(struct declaration *d, declare_field *field);
