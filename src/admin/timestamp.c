/* timestamp.c - see timestamp.h. */
#include "admin/timestamp.h"

#include <ctype.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "sys/date_text.h"

#define DIGITS        "0123456789"
#define YEAR_1971_MS  31536000000
#define YEAR_10000_MS 253402300800000

#define DAY_MS 86400000LL

/* By falling length, which also puts "mo" before "m". */
static const struct unit {
    const char *symbol, *word;
    int64_t ms;
} units[] = {
    {"y",  "year",   365 * DAY_MS},
    {"mo", "month",  30 * DAY_MS },
    {"w",  "week",   7 * DAY_MS  },
    {"d",  "day",    DAY_MS      },
    {"h",  "hour",   3600000     },
    {"m",  "minute", 60000       },
    {"s",  "second", 1000        }
};

/* "10m", "1h30m". */
static bool parse_duration(const char *text, int64_t *out_ms)
{
    *out_ms = 0;
    do {
        size_t digits = strspn(text, DIGITS);
        const struct unit *unit = units;
        while (strncmp(text + digits, unit->symbol, strlen(unit->symbol)) != 0)
            if (++unit == units + ARRAY_SIZE(units)) return false;
        int64_t count = strtoll(text, NULL, 10);
        if (digits == 0 || digits > 9 || count > INT64_MAX / 4 / unit->ms ||
            *out_ms > INT64_MAX / 2)
            return false;
        *out_ms += count * unit->ms;
        text += digits + strlen(unit->symbol);
    } while (*text != '\0');
    return true;
}

const char *timestamp_duration_words(int64_t duration_ms, char out[TIMESTAMP_WORDS_BYTES])
{
    size_t size = 0;
    (void)snprintf(out, TIMESTAMP_WORDS_BYTES, "0 seconds");
    for (size_t i = 0, used = 0; i < ARRAY_SIZE(units) && used < 2; i++) {
        long long count = duration_ms / units[i].ms;
        if (count <= 0) continue;
        size +=
            (size_t)snprintf(out + size, TIMESTAMP_WORDS_BYTES - size, "%s%lld %s%s",
                             used++ > 0 ? " and " : "", count, units[i].word, count > 1 ? "s" : "");
        duration_ms %= units[i].ms;
    }
    return out;
}

/* Java and Go print the zone's name after its offset: "[Europe/Paris]", " CET". */
static bool is_zone_name(const char *text)
{
    if (*text == '\0' || fnmatch("\\[*]", text, 0) == 0) return true;
    size_t letters = strspn(text + 1, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    return *text == ' ' && letters >= 3 && text[1 + letters] == '\0';
}

/* Where a date without a zone is. */
struct default_zone {
    bool utc; /* Else local. */
    bool was_used;
};

/* What follows the date and time in `tm`: nothing, Z, UTC or an offset. */
static bool apply_zone(const char *text,
                       struct tm tm,
                       struct default_zone *otherwise,
                       int64_t *seconds)
{
    struct tm zone = {0}, day = {.tm_year = tm.tm_year, .tm_mon = tm.tm_mon, .tm_mday = tm.tm_mday};
    (void)timegm(&day);
    if (day.tm_mday != tm.tm_mday) return false; /* February 30. */
    text += strspn(text, " ");
    if (*text == '\0') {
        *seconds = otherwise->utc ? timegm(&tm) : mktime(&tm);
        otherwise->was_used = true;
        return true;
    }
    if (strcasecmp(text, "Z") != 0 && strcasecmp(text, "UTC") != 0 &&
        strcasecmp(text, "GMT") != 0) {
        const char *end = date_text_read(text, "%z", &zone);
        if (end == NULL || !is_zone_name(end)) return false;
    }
    *seconds = timegm(&tm) - zone.tm_gmtoff;
    return true;
}

static bool parse_date(const char *text, struct default_zone *zone, int64_t *out_ms)
{
    static const char *const formats[] = {
        "%Y-%m-%dT%H:%M:%S",    "%Y-%m-%dt%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
        "%Y-%m-%d %H:%M",       "%Y-%m-%d",          "%Y%m%dT%H%M%S",     "%Y%m%dT%H%M",
        "%Y-%m-%dT%H",          "%Y/%m/%d %H:%M:%S", "%Y/%m/%d %H:%M",    "%Y/%m/%d",
        "%a, %d %b %Y %H:%M:%S"};
    if (strspn(text, DIGITS) < 4 && !isalpha((uint8_t)*text))
        return false; /* 01-02-03 is ambiguous. */
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
        struct tm tm = {.tm_isdst = -1};
        int64_t seconds, ms = 0;
        const char *at = date_text_read(text, formats[i], &tm);
        /* In 2023-11-14-10:00 and 2023-11-14T10-30 the rest is more likely a time than a zone. */
        if (at == NULL || (*at == '-' && strchr(formats[i], 'M') == NULL)) continue;
        if (strchr(formats[i], 'S') != NULL && (*at == '.' || *at == ',') &&
            isdigit((uint8_t)at[1]))
            for (int64_t scale = 100; isdigit((uint8_t)(*++at)); scale /= 10)
                ms += (*at - '0') * scale;
        if (!apply_zone(at, tm, zone, &seconds)) continue;
        *out_ms = seconds * 1000 + ms;
        return true;
    }
    return false;
}

static bool parse_instant(const char *text,
                          int64_t now_ms,
                          struct default_zone *zone,
                          int64_t *out_ms)
{
    char trimmed[128];
    int64_t age_ms = 0;
    size_t size = (size_t)snprintf(trimmed, sizeof(trimmed), "%s", text + strspn(text, " \t"));
    if (size >= sizeof(trimmed)) return false;
    while (size > 0 && isspace((uint8_t)trimmed[size - 1]))
        trimmed[--size] = '\0';
    text = trimmed;
    text += *text == '@';
    if (strcasecmp(text, "now") == 0 || (*text == '-' && parse_duration(text + 1, &age_ms))) {
        *out_ms = now_ms - age_ms;
        return true;
    }
    if (*text == '\0' || text[strspn(text, DIGITS)] != '\0') return parse_date(text, zone, out_ms);
    errno = 0;
    *out_ms = strtoll(text, NULL, 10);
    return errno == 0;
}

static bool parse_position(const char *text, int64_t now_ms, bool utc, int64_t *out_ms)
{
    const char *word = text + (*text == '@');
    if (strcasecmp(word, "earliest") == 0 || strcasecmp(word, "beginning") == 0 ||
        strcasecmp(word, "start") == 0) {
        *out_ms = TIMESTAMP_EARLIEST;
    } else if (strcasecmp(word, "latest") == 0 || strcasecmp(word, "end") == 0) {
        *out_ms = TIMESTAMP_LATEST;
    } else {
        if (!parse_instant(text, now_ms, &(struct default_zone){.utc = utc}, out_ms)) return false;
        *out_ms = MAX(*out_ms, 0);
    }
    return true;
}

bool timestamp_parse_instant(const char *text, int64_t now_ms, int64_t *out_ms)
{
    return parse_instant(text, now_ms, &(struct default_zone){0}, out_ms);
}

bool timestamp_parse_elsewhere(const char *text, int64_t now_ms, int64_t *out_ms, bool *lacks_zone)
{
    struct default_zone zone = {.utc = true};
    bool valid = parse_instant(text, now_ms, &zone, out_ms);
    *lacks_zone = zone.was_used;
    return valid;
}

bool timestamp_parse(const char *text, int64_t now_ms, int64_t *out_ms)
{
    return parse_position(text, now_ms, false, out_ms);
}

bool timestamp_parse_utc(const char *text, int64_t now_ms, int64_t *out_ms)
{
    return parse_position(text, now_ms, true, out_ms);
}

/* Adds "12H" or, for seconds, "1.5S" to `*ms`, if `*text` begins with that unit. */
static bool take_iso_unit(const char **text, char unit, int64_t unit_ms, int64_t *ms)
{
    size_t digits = strspn(*text, DIGITS);
    const char *end = *text + digits;
    int64_t fraction_ms = 0;
    if (unit == 'S' && (*end == '.' || *end == ','))
        for (int64_t scale = 100; isdigit((uint8_t)(*++end)); scale /= 10)
            fraction_ms += (*end - '0') * scale;
    if (digits == 0 || digits > 9 || toupper((uint8_t)*end) != unit) return false;
    *ms += strtoll(*text, NULL, 10) * unit_ms + fraction_ms;
    *text = end + 1;
    return true;
}

bool timestamp_parse_iso_duration(const char *text, int64_t *out_ms)
{
    *out_ms = 0;
    if (toupper((uint8_t)*text++) != 'P') return false;
    bool days = take_iso_unit(&text, 'D', 86400000, out_ms);
    if (toupper((uint8_t)*text) != 'T') return days && *text == '\0';
    text++;
    bool hours = take_iso_unit(&text, 'H', 3600000, out_ms);
    bool minutes = take_iso_unit(&text, 'M', 60000, out_ms);
    bool seconds = take_iso_unit(&text, 'S', 1000, out_ms);
    return (hours || minutes || seconds) && *text == '\0';
}

const char *timestamp_unit_mistake(int64_t time_ms)
{
    if (time_ms >= YEAR_10000_MS)
        return "is after the year 9999: numbers are milliseconds, not microseconds or nanoseconds";
    if (time_ms <= 0 || time_ms >= YEAR_1971_MS) return NULL;
    return "is in 1970: numbers are milliseconds; append 000 to seconds, or write YYYY-MM-DD";
}
