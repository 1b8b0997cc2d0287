/* letter_case.h - the options L and U of principal mapping rules. Any thread. */
#pragma once

#include "base/base.h"

/* Converts UTF-8 text as Java does with Locale.ENGLISH. False: the result does not fit, or a letter
 * has a rule in Java that is not implemented, so that the result could be another user's name. */
MUST_USE bool letter_case_convert(const char *text, bool upper, char *out, size_t size);
