/* read.h - turns documents into a declaration. Errors are kept as in fields.h. */
#pragma once

#include "declare/fields.h"

#define DECLARE_PARTITIONS_MAX 1000000
/* These show that a document in a folder has Dohle's format. Other tools also have "exclude". */
#define DECLARE_OWN_KEYS "topics", "schemas", "users", "acls", "quotas", "prefix"
#define DECLARE_SECTIONS DECLARE_WORDS(DECLARE_OWN_KEYS, "exclude")

#define DECLARE_EXPECTED_INPUT "expected YAML with \"topics:\", a KafkaTopic or a KafkaUser"
#define DECLARE_FOREIGN_FORMAT                                                                     \
    "another tool's format; only kafka.strimzi.io is read, and `dohle export` writes a file for a running cluster"

/* read_native.c: a document in Dohle's format. */
void declare_read_native(struct declaration *d, declare_field *document);

/* read_strimzi.c: a Kubernetes object. Returns whether it has a KafkaTopic, KafkaUser or Secret. */
bool declare_read_kubernetes(struct declaration *d, declare_field *object);

/* ---- read_common.c: what both formats have. A result is valid until the next of its kind. ---- */

/* `spec` has partitions, replicas and config, and may be NULL. */
struct declare_topic *declare_read_topic(struct declaration *d,
                                         struct view name,
                                         struct declare_place place,
                                         declare_field *spec);
void declare_add_config(struct declaration *d,
                        struct declare_topic *topic,
                        struct declare_pair config);

/* For declare_owns_principal(). Returns the principal. */
struct view declare_add_principal(struct declaration *d, struct view user);

/* The password is that of the user's default variable. */
struct declare_user *declare_add_user(struct declaration *d,
                                      struct view name,
                                      struct declare_place place);
void declare_password_from_variable(struct declaration *d,
                                    struct declare_user *user,
                                    struct view variable);

/* Adds `acl` once for each operation. A null host is any. */
void declare_read_operations(struct declaration *d,
                             struct declare_acl acl,
                             declare_field *operations);

/* Adds `quota` with this value, unless that is absent. */
void declare_read_quota(struct declaration *d, struct declare_quota quota, declare_field *value);

/* load.c: the file that a field names, relative to the field's own. Returns NULL, or the problem.
 * That has the path only for the key "file", because another may have been given the secret itself.
 */
const char *declare_read_named_file(struct declaration *d, declare_field *field, struct view *out);
