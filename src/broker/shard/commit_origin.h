/* commit_origin.h - marks the offsets that consumers commit on a mirror topic.
 *
 * A mirror must not overwrite them. Its own commits have no leader epoch, so all others get one of
 * the copy's range (base/copy_ranges.h). */
#pragma once

#include "core/metadata/image.h"
#include "net/request.h"

/* Changes the decoded request. Does nothing for APIs other than OffsetCommit and TxnOffsetCommit,
 * and in a subrequest. Call it before routing, and in the handlers, which one shard calls directly.
 */
void commit_origin_mark(const struct image *image, struct request *request);
