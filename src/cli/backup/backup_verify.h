/* backup_verify.h - the check of `dohle backup verify`. */
#pragma once

#include "cli/backup/archive.h"

/* Checks what would remain after a prune that keeps `oldest`, without the entries that are marked
 * as unneeded. False: the damage or failure was printed. */
MUST_USE bool backup_verify_from(struct archive *archive, const struct archive_entry *oldest);
