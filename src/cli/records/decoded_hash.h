/* decoded_hash.h - the field "valueDecodedHash" or "keyDecodedHash" of `dohle consume --json`.
 *
 * `dohle produce` cannot decode a record without its schema, so the hash tells it whether the JSON
 * was edited. A program that only reads and writes the JSON does not change the hash: it ignores
 * white space, escapes, the order of members and the spelling of numbers. Users save these lines,
 * so the function must never change. */
#pragma once

#include "base/arena.h"

#define DECODED_HASH_BYTES 17 /* Hex digits, and NUL. */

/* Of a JSON text, and of the string with these bytes. Each returns `out`. */
const char *decoded_hash_of_json(struct mem *mem, struct view json, char out[DECODED_HASH_BYTES]);
const char *decoded_hash_of_string(struct view bytes, char out[DECODED_HASH_BYTES]);
