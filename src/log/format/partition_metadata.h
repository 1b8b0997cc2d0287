/* partition_metadata.h - the partition.metadata file, which holds the topic ID. Any thread.
 *
 * It is "version: 0", a newline, "topic_id: " and 22 characters of base64url, with no final
 * newline. */
#pragma once

#include "base/view.h"

struct io;

#define PARTITION_METADATA_NAME  "partition.metadata"
#define PARTITION_METADATA_BYTES 64u

/* Write the file's text and return its length. */
uint32_t partition_metadata_print(struct uuid topic_id, char text[PARTITION_METADATA_BYTES]);

/* False: the text is malformed or the ID is zero. */
MUST_USE bool partition_metadata_parse(struct view text, struct uuid *out);

/* The ID in a text that may have a few damaged bytes, so it is only similar to the true one. Zero:
 * too much is wrong. */
struct uuid partition_metadata_guess(struct view text);

/* Whether the IDs differ in at most three characters, which means a corrupt file and not another
 * topic. */
MUST_USE bool partition_metadata_ids_similar(struct uuid a, struct uuid b);

/* Whether the IDs prove two different topics. A zero ID is unknown, and proves nothing. */
MUST_USE bool partition_metadata_ids_differ(struct uuid a, struct uuid b);

/* For an illegible file: whether its checksum attribute shows that it had another ID. It blocks.
 * 1; 0, also without the attribute; or -errno of a shortage. */
MUST_USE int partition_metadata_excludes(struct io *io, const char *path, struct uuid topic_id);

/* Whether the file has that attribute. It blocks. 1, 0, or -errno of a shortage. */
MUST_USE int partition_metadata_has_checksum(struct io *io, const char *path);
