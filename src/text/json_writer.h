/* json_writer.h - writes compact JSON to a struct out: commas, brackets, escapes and numbers.
 *
 * A document is a sequence of items. An item has a key inside an object, and NULL as its key
 * inside an array or at the top level.
 *
 *     JSON_LINE(out, JSON_STRING("topic", name), JSON_BOOL("executed", true));
 *
 *     struct json_writer w = {.out = out};
 *     JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("state", "Stable"), JSON_ARRAY("partitions"));
 *     for (int32_t i = 0; i < count; i++)
 *         JSON_ELEMENT(&w, JSON_INT("partition", i), JSON_INT("offset", offsets[i]));
 *     json_writer_end_line(&w);
 *
 * Keys and strings are escaped as by out_quoted: invalid UTF-8 becomes U+FFFD. Items borrow their
 * data for the call. The only error is `out->failed`. The buffer may be flushed between calls. */
#pragma once

#include "text/out.h"

#define JSON_WRITER_DEPTH_MAX 64

struct json_writer {
    struct out *out;
    uint64_t arrays; /* Bit N: the container at depth N + 1 is an array. */
    uint32_t depth;  /* Open objects and arrays. */
    enum { JSON_AT_START, JSON_AFTER_KEY, JSON_AFTER_VALUE } position;
};

enum json_item_kind {
    JSON_ITEM_NOTHING,
    JSON_ITEM_OBJECT,
    JSON_ITEM_ARRAY,
    JSON_ITEM_END,
    JSON_ITEM_KEY,
    JSON_ITEM_NULL,
    JSON_ITEM_BOOL,
    JSON_ITEM_INT,
    JSON_ITEM_INT_OR_NULL,
    JSON_ITEM_UINT,
    JSON_ITEM_INTS,
    JSON_ITEM_DOUBLE,
    JSON_ITEM_FIXED,
    JSON_ITEM_STRING,
    JSON_ITEM_NULLABLE,
    JSON_ITEM_BASE64,
    JSON_ITEM_HEX,
    JSON_ITEM_UUID,
    JSON_ITEM_RAW,
};

/* Built by the macros below. */
struct json_item {
    const char *key;
    enum json_item_kind kind;
    int32_t count; /* Elements of `integers`, or decimal places of `real`. */
    union {
        bool flag;
        int64_t integer;
        uint64_t natural;
        double real;
        struct view bytes;
        struct uuid uuid;
        const int32_t *integers;
    };
};

#define JSON_ITEM(name, type, ...) ((struct json_item){name, JSON_ITEM_##type, __VA_ARGS__})

/* Open an object or an array, and close the innermost one. */
#define JSON_OBJECT(key) JSON_ITEM(key, OBJECT, .count = 0)
#define JSON_ARRAY(key)  JSON_ITEM(key, ARRAY, .count = 0)
#define JSON_END         JSON_ITEM(NULL, END, .count = 0)

/* A key from a struct view. The next item is its value, and has NULL as its key. */
#define JSON_KEY(view) JSON_ITEM(NULL, KEY, .bytes = (view))

/* The item if the condition holds, else nothing. The item is evaluated only if it is written. */
#define JSON_IF(condition, item) ((condition) ? (item) : JSON_ITEM(NULL, NOTHING, .count = 0))

#define JSON_NULL(key)               JSON_ITEM(key, NULL, .count = 0)
#define JSON_BOOL(key, value)        JSON_ITEM(key, BOOL, .flag = (value))
#define JSON_INT(key, value)         JSON_ITEM(key, INT, .integer = (value))
#define JSON_INT_OR_NULL(key, value) JSON_ITEM(key, INT_OR_NULL, .integer = (value)) /* If < 0. */
#define JSON_UINT(key, value)        JSON_ITEM(key, UINT, .natural = (value))
#define JSON_INTS(key, int32s, n)    JSON_ITEM(key, INTS, .count = (n), .integers = (int32s))

/* As by out_double, or with a fixed number of decimal places. NaN and infinities are strings. */
#define JSON_DOUBLE(key, value)        JSON_ITEM(key, DOUBLE, .real = (value))
#define JSON_FIXED(key, value, places) JSON_ITEM(key, FIXED, .count = (places), .real = (value))

/* A null view is "" with JSON_STRING and null with JSON_NULLABLE. JSON_TEXT takes a C string, and
 * writes null for NULL. */
#define JSON_STRING(key, view)   JSON_ITEM(key, STRING, .bytes = (view))
#define JSON_NULLABLE(key, view) JSON_ITEM(key, NULLABLE, .bytes = (view))
#define JSON_TEXT(key, text)     JSON_NULLABLE(key, view_of_string(text))

/* Strings as by out_base64, out_hex and out_uuid. */
#define JSON_BASE64(key, view) JSON_ITEM(key, BASE64, .bytes = (view))
#define JSON_HEX(key, view)    JSON_ITEM(key, HEX, .bytes = (view))
#define JSON_UUID(key, value)  JSON_ITEM(key, UUID, .uuid = (value))

/* A value that is JSON already. With VIEW_EMPTY, the caller appends the value to the buffer. */
#define JSON_RAW(key, view) JSON_ITEM(key, RAW, .bytes = (view))

#define JSON_ITEMS(...)                                                                            \
    (const struct json_item[]){__VA_ARGS__},                                                       \
        sizeof((const struct json_item[]){__VA_ARGS__}) / sizeof(struct json_item)

/* Write items in order. A key where none belongs, or a missing one, is a bug and is asserted. */
#define JSON_PUT(writer, ...) json_writer_put(writer, JSON_ITEMS(__VA_ARGS__))
void json_writer_put(struct json_writer *writer, const struct json_item *items, size_t count);

/* Write one whole object without a key, usually an element of an array. */
#define JSON_ELEMENT(writer, ...) JSON_PUT(writer, JSON_OBJECT(NULL), __VA_ARGS__, JSON_END)

/* Write one whole object and a newline to a struct out. */
#define JSON_LINE(out, ...) json_writer_line(out, JSON_ITEMS(JSON_OBJECT(NULL), __VA_ARGS__))
void json_writer_line(struct out *out, const struct json_item *items, size_t count);

/* Write `key` with a string or null, or "keyBase64" if the bytes are not UTF-8. */
void json_writer_bytes(struct json_writer *writer, const char *key, struct view bytes);

/* Turn the text that was appended to the buffer from offset `start` on into a string item. */
void json_writer_quote(struct json_writer *writer, const char *key, size_t start);

/* Close all open objects and arrays, without or with a newline. Another document may follow. */
void json_writer_end(struct json_writer *writer);
void json_writer_end_line(struct json_writer *writer);
