/* protobuf.c - Protobuf's imports and message indexes, and the loading of the adapter.
 *
 * libprotobuf has only a C++ interface, which cannot be called through dlsym(). So the adapter is a
 * shared object that links it. The program carries that object, to remain one file. */
#include <errno.h>
#include <limits.h>
#include <sys/mman.h>
#include <unistd.h>

#include "serde/logical.h"
#include "serde/protobuf_adapter.h"
#include "serde/schema.h"
#include "sys/library.h"
#include "text/embed.h"

_Static_assert(PROTOBUF_ERROR_BYTES == SERDE_TEXT_BYTES, "the adapter writes into serde_error");
_Static_assert(PROTOBUF_DECIMAL_BYTES == LOGICAL_TEXT_BYTES, "the adapter has the buffer");

EMBED(adapter, "protobuf_adapter.so"); /* The Makefile names its directory. */

#define PROTO3      "syntax = \"proto3\"; "
#define GOOGLE_TYPE PROTO3 "package google.type; "

/* A registry knows these files, so schemas import them without a reference. */
/* clang-format off */
static const char *const builtin[][2] = {
    {"confluent/meta.proto", PROTO3}, /* It has only custom options, which are dropped. */
    {"confluent/type/decimal.proto", PROTO3 "package confluent.type; "
     "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }"},
    {"confluent/type/variant.proto", PROTO3 "package confluent.type; "
     "message Variant { bytes metadata = 1; bytes value = 2; }"},
    {"google/protobuf/cpp_features.proto", PROTO3}, /* These three also have only options. */
    {"google/protobuf/go_features.proto", PROTO3},
    {"google/protobuf/java_features.proto", PROTO3},
    {"google/type/calendar_period.proto", GOOGLE_TYPE
     "enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2; FORTNIGHT = 3; "
     "MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7; }"},
    {"google/type/color.proto", GOOGLE_TYPE "import 'google/protobuf/wrappers.proto'; "
     "message Color { float red = 1; float green = 2; float blue = 3; "
     "google.protobuf.FloatValue alpha = 4; }"},
    {"google/type/date.proto", GOOGLE_TYPE
     "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }"},
    {"google/type/datetime.proto", GOOGLE_TYPE "import 'google/protobuf/duration.proto'; "
     "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; "
     "int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; "
     "oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } } "
     "message TimeZone { string id = 1; string version = 2; }"},
    {"google/type/dayofweek.proto", GOOGLE_TYPE
     "enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; "
     "THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }"},
    {"google/type/decimal.proto", GOOGLE_TYPE "message Decimal { string value = 1; }"},
    {"google/type/expr.proto", GOOGLE_TYPE "message Expr { "
     "string expression = 1; string title = 2; string description = 3; string location = 4; }"},
    {"google/type/fraction.proto", GOOGLE_TYPE
     "message Fraction { int64 numerator = 1; int64 denominator = 2; }"},
    {"google/type/interval.proto", GOOGLE_TYPE "import 'google/protobuf/timestamp.proto'; "
     "message Interval { google.protobuf.Timestamp start_time = 1; "
     "google.protobuf.Timestamp end_time = 2; }"},
    {"google/type/latlng.proto", GOOGLE_TYPE
     "message LatLng { double latitude = 1; double longitude = 2; }"},
    {"google/type/localized_text.proto", GOOGLE_TYPE
     "message LocalizedText { string text = 1; string language_code = 2; }"},
    {"google/type/money.proto", GOOGLE_TYPE
     "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }"},
    {"google/type/month.proto", GOOGLE_TYPE
     "enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; "
     "MAY = 5; JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; "
     "DECEMBER = 12; }"},
    {"google/type/phone_number.proto", GOOGLE_TYPE
     "message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; } "
     "oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }"},
    {"google/type/postal_address.proto", GOOGLE_TYPE
     "message PostalAddress { int32 revision = 1; string region_code = 2; "
     "string language_code = 3; string postal_code = 4; string sorting_code = 5; "
     "string administrative_area = 6; string locality = 7; string sublocality = 8; "
     "repeated string address_lines = 9; repeated string recipients = 10; "
     "string organization = 11; }"},
    {"google/type/quaternion.proto", GOOGLE_TYPE
     "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }"},
    {"google/type/timeofday.proto", GOOGLE_TYPE
     "message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; "
     "int32 nanos = 4; }"},
};
/* clang-format on */

struct functions {
    const struct protobuf_adapter *dohle_protobuf_adapter;
};

static bool load(struct serde *serde, struct serde_error *error)
{
    static const struct library_symbol symbols[] = {LIBRARY_SYMBOL(dohle_protobuf_adapter)};
    struct functions lib = {0};
    char path[32];
    if (serde->protobuf != NULL) return true;
    error->unavailable = true;
    ssize_t size = (ssize_t)((uintptr_t)adapter_end - (uintptr_t)adapter_start);
    int fd = memfd_create("dohle-protobuf.so", MFD_CLOEXEC);
    bool written = fd >= 0 && write(fd, adapter_start, (size_t)size) == size;
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const char *problem =
        written ? library_load(path, symbols, ARRAY_SIZE(symbols), &lib) : strerror(errno);
    if (fd >= 0) (void)close(fd);
    if (problem != NULL)
        return serde_fail(error, "Protobuf needs the package libprotobuf32 and /proc: %s", problem);
    error->unavailable = false;
    serde->protobuf = lib.dohle_protobuf_adapter;
    return true;
}

static struct protobuf_text text_of(struct view view)
{
    return (struct protobuf_text){view.size > 0 ? (const char *)view.data : "", view.size};
}

/* As serde_schema_read(). */
static int read_import(struct serde_schema *schema,
                       const char *name,
                       struct view *out,
                       struct serde_error *error)
{
    char path[PATH_MAX];
    for (const char *const *directory = schema->directories; *directory != NULL; directory++) {
        (void)snprintf(path, sizeof(path), "%s/%s", *directory, name);
        int result = serde_schema_read(schema, path, out, error);
        if (result != -ENOENT) return result;
    }
    const char *file = schema->source.name, *slash = strrchr(file, '/');
    (void)snprintf(path, sizeof(path), "%.*s%s", slash != NULL ? (int)(slash + 1 - file) : 0, file,
                   name);
    return serde_schema_read(schema, path, out, error);
}

static bool find_import(void *context, const char *name, struct protobuf_text *out, char *problem)
{
    struct serde_schema *schema = context;
    struct serde_error error;
    struct view text = VIEW_NULL;
    int result = schema->directories != NULL ? read_import(schema, name, &text, &error) : -ENOENT;
    for (uint32_t i = 0; result == -ENOENT && i < schema->reference_count; i++) {
        text = schema->references[i].text;
        if (strcmp(schema->references[i].name, name) == 0) result = 0;
    }
    for (size_t i = 0; result == -ENOENT && i < ARRAY_SIZE(builtin); i++) {
        text = view_of_string(builtin[i][1]);
        if (strcmp(builtin[i][0], name) == 0) result = 0;
    }
    *out = text_of(text);
    if (result == 0) return true;
    (void)snprintf(problem, PROTOBUF_ERROR_BYTES, "%s",
                   result != -ENOENT             ? error.text
                   : schema->directories != NULL ? "not found; name its root with --proto-path"
                                                 : "it is not among the schema's references");
    return false;
}

static bool parse(struct serde *serde, struct serde_schema *schema, struct serde_error *error)
{
    serde = serde->libraries;
    pthread_mutex_lock(&serde->lock);
    bool loaded = load(serde, error);
    schema->protobuf = serde->protobuf;
    pthread_mutex_unlock(&serde->lock);
    if (!loaded) return false;
    struct protobuf_imports imports = {find_import, schema};
    schema->parsed = schema->protobuf->parse(text_of(schema->source.text), &imports, error->text);
    return schema->parsed != NULL;
}

static void free_schema(struct serde_schema *schema)
{
    schema->protobuf->free(schema->parsed);
}

/* Without a name, the first. */
static const struct protobuf_message *find_message(const struct serde_schema *schema,
                                                   const char *name,
                                                   struct serde_error *error)
{
    static const struct protobuf_indexes first = {.count = 1};
    const struct protobuf_message *message =
        name != NULL ? schema->protobuf->by_name(schema->parsed, name)
                     : schema->protobuf->by_indexes(schema->parsed, &first);
    if (message == NULL)
        serde_fail(error, "the schema has no message%s%s", name != NULL ? " " : "",
                   name != NULL ? name : "");
    return message;
}

const char *protobuf_message_name(const struct serde_schema *schema,
                                  const char *name,
                                  struct serde_error *error)
{
    const struct protobuf_message *message = find_message(schema, name, error);
    return message != NULL ? schema->protobuf->name(message) : NULL;
}

bool protobuf_has_several_messages(const struct serde_schema *schema)
{
    static const struct protobuf_indexes second = {.count = 1, .items = {1}};
    return schema->protobuf->by_indexes(schema->parsed, &second) != NULL;
}

/* A count and that many indexes, as zigzag varints. A count of 0 is short for the first message. */
static bool read_indexes(struct reader *in, struct protobuf_indexes *out)
{
    int32_t count = reader_varint(in);
    *out = (struct protobuf_indexes){.count = MAX(count, 1)};
    if (count < 0 || count > PROTOBUF_DEPTH_MAX) return false;
    for (int32_t i = 0; i < count; i++)
        out->items[i] = reader_varint(in);
    return in->fault == READER_OK;
}

bool protobuf_skip_indexes(struct reader *in)
{
    struct protobuf_indexes indexes;
    return read_indexes(in, &indexes);
}

const char *protobuf_read_indexes(const struct serde_schema *schema,
                                  struct reader *in,
                                  struct serde_error *error)
{
    struct protobuf_indexes indexes;
    bool valid = read_indexes(in, &indexes);
    const struct protobuf_message *message =
        valid ? schema->protobuf->by_indexes(schema->parsed, &indexes) : NULL;
    if (message != NULL) return schema->protobuf->name(message);
    serde_fail(error, "the message indexes %s", valid ? "name no message" : "are invalid");
    return NULL;
}

static void write_index(struct out *out, int32_t index)
{
    uint32_t bits = (uint32_t)index << 1;
    for (; bits >= 0x80; bits >>= 7)
        out_char(out, (char)(bits | 0x80));
    out_char(out, (char)bits);
}

bool protobuf_write_indexes(const struct serde_choice *choice,
                            struct out *out,
                            struct serde_error *error)
{
    const struct serde_schema *schema = choice->schema;
    const struct protobuf_message *message = find_message(schema, choice->message, error);
    struct protobuf_indexes indexes = {0};
    if (message == NULL) return false;
    if (!schema->protobuf->indexes(schema->parsed, message, &indexes))
        return serde_fail(error, "the message is imported; use its own subject");
    if (indexes.count == 1 && indexes.items[0] == 0) indexes.count = 0;
    write_index(out, indexes.count);
    for (int32_t i = 0; i < indexes.count; i++)
        write_index(out, indexes.items[i]);
    return true;
}

static bool format_decimal(struct protobuf_text unscaled, int32_t scale, char *out)
{
    return logical_format_decimal(view_of(unscaled.data, (uint32_t)unscaled.size), scale, out);
}

static void append_json(void *context, struct protobuf_text text)
{
    out_escaped(context, view_of(text.data, (uint32_t)text.size));
}

static void append_bytes(void *context, struct protobuf_text text)
{
    out_bytes(context, text.data, text.size);
}

static bool decode(const struct serde_job *job)
{
    const struct serde_schema *schema = job->schema;
    const struct protobuf_message *message = find_message(schema, job->message, job->error);
    if (message == NULL) return false;
    (void)snprintf(job->name, SERDE_TEXT_BYTES, "%s", schema->protobuf->name(message));
    struct protobuf_output output = {append_json, job->output, job->output_max_bytes,
                                     job->error->text, job->readable ? format_decimal : NULL};
    return schema->protobuf->decode(schema->parsed, message, text_of(job->input), &output);
}

static bool encode(const struct serde_job *job)
{
    const struct protobuf_message *message = find_message(job->schema, job->message, job->error);
    struct protobuf_output output = {append_bytes, job->output, job->output_max_bytes,
                                     job->error->text, NULL};
    return message != NULL && job->schema->protobuf->encode(message, job->tree, &output);
}

const struct serde_format serde_protobuf = {
    .name = "protobuf",
    .registry_name = "PROTOBUF",
    .extension = ".proto",
    .parse = parse,
    .decode = decode,
    .encode = encode,
    .free = free_schema,
};
