/* commit_finish.h - applies the result of a group commit. Private to commit.c. */
#pragma once

#include "log/directory/commit.h"

/* Call when all operations of the commit have completed. It is then no longer running. */
void commit_finish(struct log_commit *commit);
