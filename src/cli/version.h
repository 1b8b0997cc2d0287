/* version.h - the version of the program, the library and every package. */
#pragma once

#define DOHLE_VERSION       "0.7.0"
#define DOHLE_KAFKA_VERSION "4.4.0" /* The release whose protocol the schemas carry. */

/* The commit that was built; see tools/commit-id. Only the program links it, so that a new commit
 * rebuilds no library. */
extern const char version_commit[];

/* "profile-guided" or "unguided". */
extern const char version_build[];
