/* formatter.c - see formatter.h. */
#include "cli/scripts/formatter.h"

#include <inttypes.h>

#define DESERIALIZERS "org.apache.kafka.common.serialization."

struct formatter_type {
    const char *class_name;
    uint32_t size_bytes; /* Of a big-endian number; 0: text. */
    bool floating;
};

static const struct formatter_type types[] = {
    {DESERIALIZERS "StringDeserializer",  0, false},
    {DESERIALIZERS "ShortDeserializer",   2, false},
    {DESERIALIZERS "IntegerDeserializer", 4, false},
    {DESERIALIZERS "LongDeserializer",    8, false},
    {DESERIALIZERS "DoubleDeserializer",  8, true },
};

static const char *const columns[FORMATTER_COLUMNS] = {"timestamp", "partition", "offset",
                                                       "headers",   "key",       "value"};

static bool read_type(struct formatter *formatter, const struct properties *all, int column)
{
    struct script *script = formatter->script;
    const char *option =
        script_value(script, script_format(script, "%s-deserializer", columns[column]));
    struct view name =
        script_property(all, script_format(script, "%s.deserializer", columns[column]), option);
    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        formatter->types[column] = &types[i];
        if (name.size == 0 || view_is(name, types[i].class_name)) return true;
    }
    (void)cli_fail(script->cli, CLI_USAGE, "the deserializer %.*s is not supported",
                   VIEW_ARG(name));
    cli_hint(script->cli,
             "`dohle consume` decodes records with --decode, and prints bytes with --format hex");
    return false;
}

bool formatter_open(struct script *script, struct formatter *out)
{
    struct properties all = {0};
    const char *class_name = script_value(script, "formatter");
    if (class_name != NULL && strcmp(class_name, "kafka.tools.DefaultMessageFormatter") != 0 &&
        strcmp(class_name, "org.apache.kafka.tools.consumer.DefaultMessageFormatter") != 0) {
        (void)cli_fail(script->cli, CLI_USAGE, "--formatter %s is not supported", class_name);
        cli_hint(script->cli,
                 "`dohle consume --decode` decodes internal topics and records with schemas");
        return false;
    }
    if (!script_properties(script, "formatter-config", "formatter-property", &all)) return false;
    script_warn_about_unknown(
        script, &all,
        "print.timestamp,print.partition,print.offset,print.headers,print.key,print.value,key.separator,line.separator,"
        "headers.separator,null.literal,key.deserializer,value.deserializer,headers.deserializer");
    *out = (struct formatter){.script = script,
                              .separator = script_property(&all, "key.separator", "\t"),
                              .line_separator = script_property(&all, "line.separator", "\n"),
                              .headers_separator = script_property(&all, "headers.separator", ","),
                              .null_literal = script_property(&all, "null.literal", "null")};
    for (int i = 0; i < FORMATTER_COLUMNS; i++) {
        out->prints[i] = script_property_is_true(
            &all, script_format(script, "print.%s", columns[i]), i == FORMATTER_VALUE);
        if (i >= FORMATTER_HEADERS && !read_type(out, &all, i)) return false;
    }
    return true;
}

/* False: the bytes are not of the column's type. */
static bool put_bytes(const struct formatter *formatter, int column, struct view bytes)
{
    const struct formatter_type *type = formatter->types[column];
    if (bytes.null || type->size_bytes == 0) {
        script_put(formatter->script, bytes.null ? formatter->null_literal : bytes);
        return true;
    }
    if (bytes.size != type->size_bytes) return false;
    uint64_t bits = bytes.data[0] >= 0x80 ? UINT64_MAX : 0;
    double real;
    for (uint32_t i = 0; i < bytes.size; i++)
        bits = bits << 8 | bytes.data[i];
    memcpy(&real, &bits, sizeof(real));
    if (type->floating)
        script_put_double(formatter->script, real);
    else
        out_format(formatter->script->out, "%" PRId64, (int64_t)bits);
    return true;
}

static bool put_headers(const struct formatter *formatter, const struct record *record)
{
    struct out *out = formatter->script->out;
    struct record_header header;
    if (record->header_count == 0) out_text(out, "NO_HEADERS");
    for (uint32_t at = 0, i = 0; record_header_next(record, &at, &header); i++) {
        if (i > 0) out_view(out, formatter->headers_separator);
        script_put(formatter->script, header.key);
        out_char(out, ':');
        if (!put_bytes(formatter, FORMATTER_HEADERS, header.value)) return false;
    }
    return true;
}

static void put_timestamp(struct out *out, const struct consume_record *record)
{
    out_format(out, "%s:%" PRId64, record->has_append_time ? "LogAppendTime" : "CreateTime",
               record->data->timestamp_ms);
}

static bool put_column(const struct formatter *formatter,
                       int column,
                       const struct consume_record *record)
{
    struct out *out = formatter->script->out;
    switch (column) {
    case FORMATTER_TIMESTAMP: put_timestamp(out, record); return true;
    case FORMATTER_PARTITION: out_format(out, "Partition:%d", record->partition); return true;
    case FORMATTER_OFFSET: out_format(out, "Offset:%" PRId64, record->data->offset); return true;
    case FORMATTER_HEADERS: return put_headers(formatter, record->data);
    case FORMATTER_KEY: return put_bytes(formatter, column, record->data->key);
    default: return put_bytes(formatter, column, record->data->value);
    }
}

bool formatter_print(const struct formatter *formatter, const struct consume_record *record)
{
    struct script *script = formatter->script;
    size_t start = script->out->size_bytes;
    int printed = 0;
    for (int i = 0; i < FORMATTER_COLUMNS; i++) {
        if (!formatter->prints[i]) continue;
        if (printed++ > 0) out_view(script->out, formatter->separator);
        if (put_column(formatter, i, record)) continue;
        script->out->size_bytes = start;
        (void)cli_fail(script->cli, CLI_FAILED,
                       "%s-%d, offset %" PRId64 ": the %s deserializer needs %u bytes",
                       (const char *)record->topic.data, record->partition, record->data->offset,
                       columns[i], formatter->types[i]->size_bytes);
        return script_has(script, "skip-message-on-error");
    }
    if (printed > 0) out_view(script->out, formatter->line_separator);
    return true;
}
