/* mapped_file.h - a file in memory that survives unreadable sectors.
 *
 * A page that the disk cannot read, or that a truncation has removed, reads as zeros and is
 * remembered. Thread: only one may use this module. */
#pragma once

#include "base/mem.h"
#include "base/view.h"

struct mapped_file;

/* The bytes [start, end) of a file. */
struct mapped_range {
    uint32_t start, end;
};

/* Map the first `size_bytes` (above 0) of `fd`, which may then be closed, and read every page.
 * NULL: errno is set. mapped_file_close() frees the result, and accepts NULL. */
MUST_USE struct mapped_file *mapped_file_open(struct mem *mem, int fd, uint32_t size_bytes);
void mapped_file_close(struct mapped_file *file);

/* Valid until the file is closed. */
struct view mapped_file_bytes(const struct mapped_file *file);

/* The next unreadable bytes at or after `from`. False: there are none, or `file` is NULL. */
bool mapped_file_unreadable(const struct mapped_file *file,
                            uint32_t from,
                            struct mapped_range *out);

/* Whether a page that mapped_file_open() could read has become unreadable since. */
bool mapped_file_failed_later(const struct mapped_file *file);
