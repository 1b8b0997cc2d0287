/* request_encode.h - from a response struct to the bytes of a frame.
 *
 * Thread: any, as long as no other thread uses the request's arena. */
#pragma once

#include "gen/response_header.h"
#include "net/request.h"

/* A measured response. */
struct encoding {
    const struct wire_form *header;
    const struct wire_form *body;
    const void *response;
    uint32_t header_bytes;
    uint32_t own_bytes; /* Length, header and body, without what is external. */
    struct wire_external external;
    struct response_header head;
};

/* False: it is too large for a frame, or there is no memory. */
MUST_USE bool encode_measure(struct request *request,
                             const void *response,
                             struct encoding *encoding);

/* Write the `own_bytes` of a response that has no ranges. */
void encode_into(const struct encoding *encoding, uint8_t *out);

/* Fill request->output with pieces in the request's arena. False: no memory. */
MUST_USE bool encode_as_pieces(struct request *request, const struct encoding *encoding);
