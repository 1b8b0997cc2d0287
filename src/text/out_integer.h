/* out_integer.h - integers in decimal, for code that runs for every record. out_format() costs
 * several times as much. */
#pragma once

#include "text/out.h"

void out_unsigned(struct out *out, uint64_t value);
void out_signed(struct out *out, int64_t value);
