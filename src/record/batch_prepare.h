/* batch_prepare.h - the CPU-heavy part of an append: validation, recompression and up-conversion.
 *
 * It needs no log, so it can run on any thread that has a compress_work of its own. */
#pragma once

#include "base/buf.h"
#include "record/batch_validate.h"

/* Owns `rebuilt` and `verdict.errors`. A zeroed struct owns nothing. */
struct batch_prepared {
    struct batch_verdict verdict;
    struct buf *rebuilt; /* The batch to store; NULL: verdict.size_bytes of the input. */
    bool empty;          /* A message set without a complete message: no error, nothing to store. */
};

/* Prepare one partition's records. The input is not changed. The outcome is out->verdict.fault,
 * unless work->over_budget is set afterwards: then `out` owns nothing, and the call must be
 * repeated with a larger budget. The result is allocated from work->mem. */
void batch_prepare(struct compress_work *work,
                   const struct batch_rules *rules,
                   struct view records,
                   struct batch_prepared *out);

/* Release what the result owns to the `mem` it came from. May be called more than once. */
void batch_prepared_free(struct mem *mem, struct batch_prepared *prepared);
