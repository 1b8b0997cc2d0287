/* formatter.h - prints a record as kafka-console-consumer does. */
#pragma once

#include "cli/records/consume.h"
#include "cli/scripts/script.h"

enum formatter_column {
    FORMATTER_TIMESTAMP,
    FORMATTER_PARTITION,
    FORMATTER_OFFSET,
    FORMATTER_HEADERS,
    FORMATTER_KEY,
    FORMATTER_VALUE,
    FORMATTER_COLUMNS
};

struct formatter {
    struct script *script;
    bool prints[FORMATTER_COLUMNS];
    const struct formatter_type *types[FORMATTER_COLUMNS]; /* Of the last three columns. */
    struct view separator, line_separator, headers_separator, null_literal;
};

/* Reads the script's options. False: an error was printed. */
MUST_USE bool formatter_open(struct script *script, struct formatter *out);

/* False: an error was printed instead of the record. */
MUST_USE bool formatter_print(const struct formatter *formatter,
                              const struct consume_record *record);
