/* scram_argument.h - the argument of `dohle format --add-scram`, as for kafka-storage.sh:
 *
 *   SCRAM-SHA-256=[name=alice,password=secret]
 *
 * Further keys: iterations, salt and saltedpassword, both in base64. A value may be in double
 * quotes, and may then contain commas. */
#pragma once

#include "base/arena.h"
#include "gen/user_scram_credential_record.h"

/* Fills `out` with views in the arena. Returns NULL, or a constant error. Takes milliseconds. */
MUST_USE const char *scram_argument_parse(struct arena *arena,
                                          struct view text,
                                          struct user_scram_credential_record *out);
