/* private_value.h - the values of Dohle's private tagged fields, as nodes and as JSON. */
#pragma once

#include "text/json_writer.h"
#include "text/node.h"
#include "wire/private_table.h"

/* The layout by which a tagged field of this struct can be read. NULL: unknown or invalid. */
const struct wire_private *private_value_layout(const struct wire_struct *shape,
                                                uint32_t tag,
                                                struct view bytes);

/* The private value of this name that the struct may have, or NULL. */
const struct wire_private *private_value_named(const struct wire_struct *shape, const char *name);

/* Adds a node for each field below `parent`, which is the last node and covers `bytes`. Here and in
 * JSON, a list ends before its first invalid element. */
void private_value_nodes(struct node_list *list,
                         const struct node *parent,
                         const struct wire_private *layout,
                         struct view bytes);

/* Adds the members "name" and "value" to the open object. */
void private_value_json(struct json_writer *w,
                        const struct wire_private *layout,
                        struct view bytes);
