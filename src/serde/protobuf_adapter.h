/* protobuf_adapter.h - the C interface of this folder's C++ files. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "schemas/proto_flat.h"

#define PROTOBUF_ERROR_BYTES   512
#define PROTOBUF_DEPTH_MAX     32 /* Of declarations. */
#define PROTOBUF_DECIMAL_BYTES 640
#define PROTOBUF_REAL_BYTES    32

struct json_node;
struct protobuf_file;
struct protobuf_message; /* A message type. It lives as long as its file. */

struct protobuf_text {
    const char *data;
    size_t size;
};

struct protobuf_output {
    void (*append)(void *context, struct protobuf_text text);
    void *context;
    size_t max_bytes;
    char *error; /* After success, empty or a warning. */
    /* Not NULL: decimals and dates are printed for people. `out` has PROTOBUF_DECIMAL_BYTES. */
    bool (*format_decimal)(struct protobuf_text unscaled, int32_t scale, char *out);
    /* Not NULL: of the outermost message, only the fields for which it is true are decoded. */
    bool (*needs_field)(const void *job, struct protobuf_text name);
    const void *job;
    /* For decoding: writes a finite value, and returns its size. `out` has PROTOBUF_REAL_BYTES. */
    size_t (*format_real)(char *out, double value, bool single);
};

/* The position of a message: its index in the file, then that in each enclosing message. */
struct protobuf_indexes {
    int32_t count, items[PROTOBUF_DEPTH_MAX];
};

/* Each `error` has PROTOBUF_ERROR_BYTES. A parsed file may be shared by threads. */
struct protobuf_adapter {
    /* Copies what it needs. NULL: see `error`. */
    struct protobuf_file *(*build)(const struct proto_flat *flat, char *error);
    void (*free)(struct protobuf_file *file);
    /* NULL: there is none. A name may omit the file's package. */
    const struct protobuf_message *(*by_name)(const struct protobuf_file *file, const char *name);
    const struct protobuf_message *(*by_indexes)(const struct protobuf_file *file,
                                                 const struct protobuf_indexes *indexes);
    /* False: the message is from an imported file. */
    bool (*indexes)(const struct protobuf_file *file,
                    const struct protobuf_message *message,
                    struct protobuf_indexes *out);
    const char *(*name)(const struct protobuf_file *file, const struct protobuf_message *message);
    bool (*decode)(struct protobuf_file *file,
                   const struct protobuf_message *message,
                   struct protobuf_text bytes,
                   const struct protobuf_output *output);
    bool (*encode)(struct protobuf_file *file,
                   const struct protobuf_message *message,
                   const struct json_node *json,
                   const struct protobuf_output *output);
};

/* NULL, or an error that is valid until the thread's next call. A program has the definition of
 * either protobuf_shared.c or protobuf_linked.c. */
const char *protobuf_adapter_load(const struct protobuf_adapter **out);
