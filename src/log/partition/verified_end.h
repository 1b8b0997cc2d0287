/* verified_end.h - the file that keeps log_verified_end() across restarts.
 *
 * It holds the offset in decimal, and a newline. It is in the partition's directory, so that a
 * backup restores it together with the records. Losing it only causes another comparison. */
#pragma once

#include "log/partition/partition.h"

#define VERIFIED_END_NAME "dohle-verified-offset"

/* In a load job, once the log end offset is known: set log->verified. A file that reaches beyond
 * that offset is removed, because other records may take their place. 0 or -errno. */
MUST_USE int log_load_verified_end(struct log *log, struct io *io, struct mem *mem);
