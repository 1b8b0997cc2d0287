/* repair.h - copies of a response in which every string can be encoded and read.
 *
 * An error message may quote a name of the largest legal length. A response with a shortened
 * message helps its client more than a closed connection. Never use these functions on a request
 * or a record, whose meaning they would change.
 *
 * Each function leaves `in` unchanged. It returns `in` if there is nothing to repair, else a copy
 * in `arena` that shares the unchanged parts with `in`. NULL: the arena has failed. Thread: any. */
#pragma once

#include "wire/wire.h"

/* Cuts the strings that are longer than WIRE_STRING_MAX bytes, at the end of a character. */
MUST_USE const void *wire_repair_lengths(const struct wire_form *form,
                                         const void *in,
                                         struct arena *arena);

/* The same, and it also replaces invalid UTF-8 in all strings. */
MUST_USE const void *wire_repair_utf8(const struct wire_form *form,
                                      const void *in,
                                      struct arena *arena);
