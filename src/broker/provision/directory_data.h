/* directory_data.h - whether a log directory has data that formatting would abandon. Blocks. */
#pragma once

#include "broker/options.h"

/* 1 if the directory has a partition or a metadata log that has been used; 0 if not, or if it does
 * not exist; or -errno. */
MUST_USE int directory_data_find(struct io *io, const char *path);

/* 1 if a node has used the directory, and it has no meta.properties; 0 if not; or -errno. */
MUST_USE int directory_data_lacks_identity(struct io *io, const char *path);

/* False, after logging it, if a directory of the node has data but no meta.properties. */
MUST_USE bool directory_data_check(const struct node_options *options);
