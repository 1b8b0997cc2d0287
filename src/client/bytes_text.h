/* bytes_text.h - a size as text for people. */
#pragma once

#include "base/base.h"

#define CLIENT_NUMBER_BYTES 40

/* Returns `out`, with a text such as "3.4 MiB". */
const char *client_bytes_text(uint64_t bytes, char out[CLIENT_NUMBER_BYTES]);
