/* api_error.h - the response that fails a whole request, for any API.
 *
 * It is derived from the schemas. A struct that has an error code in the request's version gets the
 * error. One that has none gets an item for each item of the request, with its name, id or index.
 */
#pragma once

#include "broker/api.h"

struct api_error {
    const struct api *api;
    int16_t version;
    int16_t code;
    struct arena *arena; /* For the response's arrays. */
    bool in_items;       /* Only the innermost items of the request get the error. */
};

/* Overwrite `out`, the API's response struct. It borrows names from `in`, the request struct.
 * False: no memory. O(items). */
MUST_USE bool api_error_build(const struct api_error *error, const void *in, void *out);

/* End the request with its error response, and count the error. */
void api_error_reply(struct request *request, int16_t code);
