/* journal_write_back.h - writes journaled records to the disk a second time while it would be idle.
 *
 * The disk has nothing to do during the latency of a commit, and until the producers have sent
 * more. So right behind each commit, a job begins the write-back of about as many bytes of the
 * busiest segments. Their checkpoint then has little left to write. It is only a hint: durability
 * still comes from the journal and from that checkpoint. Thread: the shard's. */
#pragma once

#include "log/partition/journaling.h"

#define JOURNAL_WRITE_BACK_FILES 8U

/* Zeroed at first. */
struct journal_write_back {
    uint64_t head; /* It has followed the commits below this position. */
    struct io_op op;
    uint32_t count;
    struct log_file *files[JOURNAL_WRITE_BACK_FILES]; /* Held while `op` is in flight. */
};

/* Call it in every turn, after a commit may have started. The directory has a journal. */
void journal_write_back_turn(struct journal_write_back *back, struct log_directory *directory);
