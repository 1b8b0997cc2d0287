/* help_problems.h - `dohle help problems` and `dohle help NAME`. */
#pragma once

#include "text/out.h"

/* Print the list for "problems", or else the problem of this name. False: there is none. */
bool help_problems(struct out *out, const char *word);
