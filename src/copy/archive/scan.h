/* scan.h - reads manifests and their data objects in order, with the next ones in flight. */
#pragma once

#include "copy/archive/archive.h"

/* Each function may be NULL. One that returns false ends the scan. */
struct archive_scan {
    struct archive *archive;
    /* Removes the chunks that are not to be read. It runs some manifests ahead of the others. */
    bool (*select)(struct archive_scan *scan,
                   const struct archive_entry *entry,
                   struct backup_manifest *manifest);
    /* Follows archive_read_chunks(). Without it, no data object is read. */
    bool (*take_object)(struct archive_scan *scan, const struct backup_object *object);
    /* Follows the manifest's objects. `manifest` is NULL if it is damaged. */
    bool (*finish)(struct archive_scan *scan,
                   const struct archive_entry *entry,
                   const struct backup_manifest *manifest);
};

/* Reports damage, and continues after it. False: the store has failed, or a function has ended the
 * scan. */
MUST_USE bool archive_scan_run(struct archive_scan *scan, const archive_entries *entries);
