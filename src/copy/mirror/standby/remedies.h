/* remedies.h - the commands that end a mirror's problems, with the addresses of this command.
 *
 * The texts last until the next survey. */
#pragma once

#include "copy/mirror/mirror.h"

enum remedy_target {
    REMEDY_HERE,      /* dohle WORDS -b LOCAL */
    REMEDY_IN_SOURCE, /* dohle WORDS -b SOURCE */
    REMEDY_FORWARD,   /* dohle mirror WORDS --from SOURCE -b LOCAL */
    REMEDY_BACKWARD,  /* dohle mirror WORDS --from LOCAL -b SOURCE */
};

const char *remedies_command(struct mirror *mirror, enum remedy_target target, struct view words);

/* These take the words as a format. */
#define remedies_mirror(mirror, target, ...)                                                       \
    remedies_command(mirror, target, view_format(&(mirror)->arena, __VA_ARGS__))
#define remedies_here(mirror, ...)      remedies_mirror(mirror, REMEDY_HERE, __VA_ARGS__)
#define remedies_in_source(mirror, ...) remedies_mirror(mirror, REMEDY_IN_SOURCE, __VA_ARGS__)

/* `dohle mirror demote FLAGS` for the topics that this command has selected, and no others. */
const char *remedies_demote(struct mirror *mirror, enum remedy_target direction, const char *flags);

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
