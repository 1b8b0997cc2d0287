/* logical.c - see logical.h. */
#include "serde/logical.h"

#include <ctype.h>
#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <time.h>

#define DAY_SECONDS  86400
#define FIRST_SECOND (-62135596800) /* Of the year 1. */
#define LAST_SECOND  253402300799   /* Of the year 9999. */

const struct logical_time *logical_time_named(struct view name)
{
    static const struct logical_time types[] = {
        {"date",                                    LOGICAL_DATE,            0},
        {"time-millis",                             LOGICAL_TIME,            3},
        {"time-micros",                             LOGICAL_TIME,            6},
        {"timestamp-millis",                        LOGICAL_TIMESTAMP,       3},
        {"timestamp-micros",                        LOGICAL_TIMESTAMP,       6},
        {"timestamp-nanos",                         LOGICAL_TIMESTAMP,       9},
        {"local-timestamp-millis",                  LOGICAL_LOCAL_TIMESTAMP, 3},
        {"local-timestamp-micros",                  LOGICAL_LOCAL_TIMESTAMP, 6},
        {"local-timestamp-nanos",                   LOGICAL_LOCAL_TIMESTAMP, 9},
        {"org.apache.kafka.connect.data.Date",      LOGICAL_DATE,            0},
        {"org.apache.kafka.connect.data.Time",      LOGICAL_TIME,            3},
        {"org.apache.kafka.connect.data.Timestamp", LOGICAL_TIMESTAMP,       3},
        {"io.debezium.time.Date",                   LOGICAL_DATE,            0},
        {"io.debezium.time.Time",                   LOGICAL_TIME,            3},
        {"io.debezium.time.MicroTime",              LOGICAL_TIME,            6},
        {"io.debezium.time.NanoTime",               LOGICAL_TIME,            9},
        {"io.debezium.time.Timestamp",              LOGICAL_LOCAL_TIMESTAMP, 3},
        {"io.debezium.time.MicroTimestamp",         LOGICAL_LOCAL_TIMESTAMP, 6},
        {"io.debezium.time.NanoTimestamp",          LOGICAL_LOCAL_TIMESTAMP, 9},
    };
    for (size_t i = 0; name.size > 0 && i < ARRAY_SIZE(types); i++)
        if (view_is(name, types[i].name)) return &types[i];
    return NULL;
}

static int64_t units_per_second(const struct logical_time *type)
{
    int64_t units = 1;
    for (int i = 0; i < type->places; i++)
        units *= 10;
    return units;
}

bool logical_format_time(const struct logical_time *type, int64_t value, char *out)
{
    int64_t units = units_per_second(type), fraction = (value % units + units) % units;
    int64_t seconds = value / units - (value % units < 0);
    struct tm tm;
    if (type->kind == LOGICAL_DATE && __builtin_mul_overflow(value, DAY_SECONDS, &seconds))
        return false;
    if (type->kind == LOGICAL_TIME && (seconds < 0 || seconds >= DAY_SECONDS)) return false;
    if (seconds < FIRST_SECOND || seconds > LAST_SECOND ||
        gmtime_r(&(time_t){(time_t)seconds}, &tm) == NULL)
        return false;
    int size = 0;
    if (type->kind != LOGICAL_TIME)
        size = snprintf(out, LOGICAL_TEXT_BYTES, "%04d-%02d-%02d%s", tm.tm_year + 1900,
                        tm.tm_mon + 1, tm.tm_mday, type->kind == LOGICAL_DATE ? "" : "T");
    if (type->kind != LOGICAL_DATE)
        (void)snprintf(out + size, LOGICAL_TEXT_BYTES - (size_t)size, "%02d:%02d:%02d.%0*lld%s",
                       tm.tm_hour, tm.tm_min, tm.tm_sec, type->places, (long long)fraction,
                       type->kind == LOGICAL_TIMESTAMP ? "Z" : "");
    return true;
}

/* Takes one of `separators`, unless that is empty, and then exactly `count` digits. */
static bool take_digits(const char **at, const char *separators, int count, int *out)
{
    if (*separators != '\0' && (**at == '\0' || strchr(separators, *(*at)++) == NULL)) return false;
    for (*out = 0; count > 0 && isdigit((uint8_t)**at); count--)
        *out = *out * 10 + (*(*at)++ - '0');
    return count == 0;
}

static bool take_date(const char **at, int64_t *seconds)
{
    int year, month, day;
    if (!take_digits(at, "", 4, &year) || !take_digits(at, "-", 2, &month) ||
        !take_digits(at, "-", 2, &day))
        return false;
    struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    *seconds = timegm(&tm);
    return tm.tm_mon == month - 1 && tm.tm_mday == day;
}

/* HH:MM, with optional seconds. */
static bool take_clock(const char **at, const char *separators, int64_t *seconds)
{
    int hour, minute, second = 0;
    if (!take_digits(at, separators, 2, &hour) || !take_digits(at, ":", 2, &minute) ||
        (**at == ':' && !take_digits(at, ":", 2, &second)))
        return false;
    *seconds = (hour * 60 + minute) * 60 + second;
    return hour < 24 && minute < 60 && second < 60;
}

bool logical_parse_time(const struct logical_time *type, const char *text, int64_t *out)
{
    int64_t date = 0, clock = 0, zone = 0, fraction = 0, units = units_per_second(type);
    if (type->kind != LOGICAL_TIME && !take_date(&text, &date)) return false;
    *out = date / DAY_SECONDS;
    if (type->kind == LOGICAL_DATE) return *text == '\0';
    if (!take_clock(&text, type->kind == LOGICAL_TIME ? "" : "T ", &clock)) return false;
    if (*text == '.') {
        int64_t unit = units / 10;
        for (text++; isdigit((uint8_t)*text) && (unit > 0 || *text == '0'); unit /= 10)
            fraction += (*text++ - '0') * unit;
    }
    int sign = *text == '-' ? -1 : 1;
    if (type->kind == LOGICAL_TIMESTAMP && *text == 'Z')
        text++;
    else if (type->kind == LOGICAL_TIMESTAMP && !take_clock(&text, "+-", &zone))
        return false;
    return *text == '\0' &&
           !__builtin_add_overflow((__int128)(date + clock - sign * zone) * units, fraction, out);
}

bool logical_format_decimal(struct view unscaled, int32_t scale, char *out)
{
    uint8_t magnitude[LOGICAL_DECIMAL_BYTES];
    if (unscaled.size > sizeof(magnitude) || scale < -LOGICAL_DECIMAL_DIGITS ||
        scale > LOGICAL_DECIMAL_DIGITS)
        return false;
    bool negative = unscaled.size > 0 && unscaled.data[0] >= 0x80;
    for (uint32_t i = 0; i < unscaled.size; i++)
        magnitude[i] = negative ? (uint8_t)~unscaled.data[i] : unscaled.data[i];
    BIGNUM *number = BN_bin2bn(magnitude, (int)unscaled.size, NULL);
    char *digits = number != NULL && BN_add_word(number, negative) ? BN_bn2dec(number) : NULL;
    BN_free(number);
    if (digits == NULL) return false;
    int count = (int)strlen(digits);
    if (negative) *out++ = '-';
    /* A position is the power of ten of its digit. */
    int highest = *digits == '0' ? 0 : MAX(count - scale - 1, 0);
    for (int position = highest; position >= MIN(-scale, 0); position--) {
        int index = count - scale - 1 - position;
        if (position == -1) *out++ = '.';
        *out++ = (char)(index >= 0 && index < count ? digits[index] : '0');
    }
    *out = '\0';
    OPENSSL_free(digits);
    return true;
}
