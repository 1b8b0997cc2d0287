/* log_peek.h - a look at one batch, for a caller that visits many logs and streams none of them.
 *
 * Thread: the shard's. The log must be open. */
#pragma once

#include "base/view.h"

struct batch_header;
struct log;

/* The timestamp of the record at `offset`, without I/O. It is known for the first record of the
 * last few batches that were appended outside transactions, and for all if they share it. */
MUST_USE bool log_peek_timestamp(const struct log *log, int64_t offset, int64_t *out_ms);

/* A larger batch is not worth copying for its header. It is the producers' default batch.size. */
#define LOG_PEEK_BYTES 16384U

/* Copy the batch that contains `offset` with one read from the page cache, and check its CRC.
 *
 * That works if a recent append or read has left the batch's position in memory. Otherwise the
 * result is the null view, and log_read() finds the batch or the error. */
MUST_USE struct view log_peek_batch(struct log *log,
                                    int64_t offset,
                                    uint8_t room[static LOG_PEEK_BYTES],
                                    struct batch_header *out);

/* Whether a read at `offset` would have to open a segment file. */
bool log_peek_opens_file(const struct log *log, int64_t offset);

/* Make that file the next one to be closed. A pass over more logs than the file cache holds would
 * otherwise close every file before its next use, including those of producers and consumers. */
void log_peek_demote_file(struct log *log, int64_t offset);
