/* stored_isr.h - the ISRs in a node's metadata log, for decisions before the node has loaded it.
 *
 * The log is read at the first question. It may be behind the cluster's. Calls block. */
#pragma once

#include "broker/options.h"

struct image;

/* The caller sets `options`, and zeroes the rest. */
struct stored_isr {
    const struct node_options *options;
    struct image *image;
    bool tried, loaded;
};

/* Whether the node has a replica of the partition, and another broker is in its ISR. False also if
 * the log cannot be read. `context` is a struct stored_isr. */
bool stored_isr_has_other(void *context, struct view topic, int32_t partition);

/* The whole image, which `isr` owns. NULL: the log cannot be read. */
const struct image *stored_isr_image(struct stored_isr *isr);

void stored_isr_free(struct stored_isr *isr);
