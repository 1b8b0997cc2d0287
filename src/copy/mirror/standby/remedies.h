/* remedies.h - the commands that end a mirror's problems, with the addresses of this command.
 *
 * The texts last until the next survey. */
#pragma once

#include "copy/mirror/mirror.h"

enum remedy_direction { REMEDY_FORWARD, REMEDY_BACKWARD /* The two clusters are exchanged. */ };

/* "dohle WORDS -b LOCAL", and the same for the source. */
PRINTF(2, 3) const char *remedies_here(struct mirror *mirror, const char *format, ...);
PRINTF(2, 3) const char *remedies_in_source(struct mirror *mirror, const char *format, ...);

/* "dohle mirror WORDS --from SOURCE -b LOCAL". */
PRINTF(3, 4)
const char *remedies_mirror(struct mirror *mirror,
                            enum remedy_direction direction,
                            const char *format,
                            ...);

/* `dohle mirror demote FLAGS` for the topics that this command has selected, and no others. */
const char *remedies_demote(struct mirror *mirror,
                            enum remedy_direction direction,
                            const char *flags);

/* Prints that command for each direction, and favours neither. */
void remedies_print_directions(struct mirror *mirror, const char *flags);

/* `dohle mirror run` with the mirror's options, as far as they are known. */
const char *remedies_run(struct mirror *mirror);

/* The advice for missing users of a source that has ZooKeeper. */
const char *remedies_import_users(struct mirror *mirror);

/* Prints hints for the first few topics that need the operator. */
void remedies_print(struct mirror *mirror);

/* Names the first few leftovers of each kind, with the commands that remove them. */
void remedies_print_leftovers(struct mirror *mirror);
