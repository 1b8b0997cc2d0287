/* proto_options.c - the standard options of descriptor.proto. */
#include "schemas/proto.h"

#define TEXT(owner, number, name) {PROTO_##owner, number, name, {NULL}, 0}
#define FLAG(owner, number, name)                                                                  \
    {                                                                                              \
        PROTO_##owner, number, name, {"false", "true"}, \
           0 \
}

/* clang-format off */
static const struct proto_standard_option options[] = {
    TEXT(FILE, 1, "java_package"),
    TEXT(FILE, 8, "java_outer_classname"),
    FLAG(FILE, 10, "java_multiple_files"),
    FLAG(FILE, 20, "java_generate_equals_and_hash"),
    FLAG(FILE, 27, "java_string_check_utf8"),
    {PROTO_FILE, 9, "optimize_for", {"SPEED", "CODE_SIZE", "LITE_RUNTIME"}, 1},
    TEXT(FILE, 11, "go_package"),
    FLAG(FILE, 16, "cc_generic_services"),
    FLAG(FILE, 17, "java_generic_services"),
    FLAG(FILE, 18, "py_generic_services"),
    FLAG(FILE, 23, "deprecated"),
    FLAG(FILE, 31, "cc_enable_arenas"),
    TEXT(FILE, 36, "objc_class_prefix"),
    TEXT(FILE, 37, "csharp_namespace"),
    TEXT(FILE, 39, "swift_prefix"),
    TEXT(FILE, 40, "php_class_prefix"),
    TEXT(FILE, 41, "php_namespace"),
    TEXT(FILE, 44, "php_metadata_namespace"),
    TEXT(FILE, 45, "ruby_package"),
    FLAG(MESSAGE, 2, "no_standard_descriptor_accessor"),
    FLAG(MESSAGE, 3, "deprecated"),
    FLAG(MESSAGE, 7, "map_entry"),
    {PROTO_FIELD, 1, "ctype", {"STRING", "CORD", "STRING_PIECE"}, 0},
    FLAG(FIELD, 2, "packed"),
    {PROTO_FIELD, 6, "jstype", {"JS_NORMAL", "JS_STRING", "JS_NUMBER"}, 0},
    FLAG(FIELD, 3, "deprecated"),
    FLAG(FIELD, 16, "debug_redact"),
    {PROTO_FIELD, 17, "retention", {"RETENTION_UNKNOWN", "RETENTION_RUNTIME", "RETENTION_SOURCE"}, 0},
    FLAG(ENUM, 2, "allow_alias"),
    FLAG(ENUM, 3, "deprecated"),
    FLAG(CONSTANT, 1, "deprecated"),
    FLAG(CONSTANT, 3, "debug_redact"),
    FLAG(SERVICE, 33, "deprecated"),
    FLAG(RPC, 33, "deprecated"),
    {PROTO_RPC, 34, "idempotency_level", {"IDEMPOTENCY_UNKNOWN", "NO_SIDE_EFFECTS", "IDEMPOTENT"}, 0},
};
/* clang-format on */

const struct proto_standard_option *proto_standard_option(size_t index)
{
    return index < ARRAY_SIZE(options) ? &options[index] : NULL;
}

const char *proto_meta_option(enum proto_kind owner)
{
    switch (owner) {
    case PROTO_FILE: return "confluent.file_meta";
    case PROTO_MESSAGE: return "confluent.message_meta";
    case PROTO_FIELD: return "confluent.field_meta";
    case PROTO_ENUM: return "confluent.enum_meta";
    case PROTO_CONSTANT: return "confluent.enum_value_meta";
    default: return NULL;
    }
}
