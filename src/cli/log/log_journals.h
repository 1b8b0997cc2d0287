/* log_journals.h - what the commands need to know about the journals of a log directory. */
#pragma once

#include "base/mem.h"

enum journals_finding {
    JOURNALS_PENDING,  /* It needs a replay. */
    JOURNALS_STALE,    /* A start would set it aside. */
    JOURNALS_UNUSABLE, /* A start would take the directory offline. */
};

/* Whether the paths of all files in this log directory fit the server's limit. */
bool journals_path_fits(const char *directory);

/* Call `report` for each journal that is not empty, with a message that is valid for the call.
 * Changes nothing. The journals of a running server are not examined. */
void journals_check(struct mem *mem,
                    const char *directory,
                    void (*report)(void *context, enum journals_finding finding, const char *text),
                    void *context);
