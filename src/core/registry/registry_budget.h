/* registry_budget.h - keeps the schema registry's image within its memory budget. */
#pragma once

#include "core/registry/registry_decide.h"

/* Why the command must be refused for lack of room; the null view if it fits. A literal.
 *
 * Deletes always fit, and so do the settings of contexts and small changes to those of an existing
 * subject. The last quarter of the budget is kept for topics that use little of it; while the image
 * is that full, a call is O(versions in the registry). */
struct view registry_budget_refusal(const struct registry_image *image,
                                    const struct registry_command *command);
