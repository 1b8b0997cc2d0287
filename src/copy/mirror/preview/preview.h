/* preview.h - `dohle mirror run --dry-run`: what a mirror would not carry over.
 *
 * It only describes and validates, so it changes neither cluster. */
#pragma once

#include "copy/mirror/mirror.h"

/* Prints the findings. Returns an enum job_result, which is JOB_FAILED if the mirror could not copy
 * a selected topic, an ACL or a quota. */
MUST_USE int preview_run(struct mirror *mirror);
