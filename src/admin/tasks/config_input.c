/* config_input.c - see config_input.h. */
#include "admin/tasks/config_input.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "core/join.h"
#include "text/nearest.h"
#include "text/view_text.h"

#define DAY_MS 86400000LL

struct unit {
    const char *spellings; /* A list with commas. NULL ends a table. */
    int64_t factor;
};

static const struct unit time_units[] = {
    {"ms,millisecond,milliseconds", 1           },
    {"s,sec,second,seconds",        1000        },
    {"m,min,minute,minutes",        60000       },
    {"h,hour,hours",                3600000     },
    {"d,day,days",                  DAY_MS      },
    {"w,week,weeks",                7 * DAY_MS  },
    {"mo,month,months",             30 * DAY_MS },
    {"y,year,years",                365 * DAY_MS},
    {NULL,                          0           },
};

/* A bare K, M or G is missing on purpose: it is binary for the JVM, and decimal for Kubernetes. */
static const struct unit size_units[] = {
    {"B",      1            },
    {"KB",     1000         },
    {"MB",     1000000      },
    {"GB",     1000000000   },
    {"TB",     1000000000000},
    {"KiB,Ki", 1LL << 10    },
    {"MiB,Mi", 1LL << 20    },
    {"GiB,Gi", 1LL << 30    },
    {"TiB,Ti", 1LL << 40    },
    {NULL,     0            },
};

/* 0: there is no such unit. */
static int64_t factor_of(const struct unit *units, struct view word)
{
    if (view_is(word, "M")) return 0; /* It can mean minutes or months. */
    for (; units->spellings != NULL; units++) {
        struct view rest = config_list(view_of_string(units->spellings));
        for (struct view known; config_list_next(&rest, &known);)
            if (known.size == word.size &&
                strncasecmp((const char *)known.data, (const char *)word.data, word.size) == 0)
                return units->factor;
    }
    return 0;
}

/* Removes the leading characters of a class from `text`, and any spaces that follow them. */
static struct view take_while(struct view *text, int (*belongs)(int))
{
    struct view taken = view_of(text->data, 0);
    while (taken.size < text->size && belongs(text->data[taken.size]))
        taken.size++;
    *text = config_trim(view_of(text->data + taken.size, text->size - taken.size));
    return taken;
}

static bool parse_quantity(const struct unit *units, struct view text, int64_t *out)
{
    text = config_trim(text);
    *out = 0;
    if (text.size == 0) return false;
    while (text.size > 0) {
        int64_t count;
        if (!config_parse_int64(take_while(&text, isdigit), &count)) return false;
        int64_t factor = factor_of(units, take_while(&text, isalpha));
        if (factor == 0 || count > (INT64_MAX - *out) / factor) return false;
        *out += count * factor;
    }
    return true;
}

bool config_input_duration(struct view text, int64_t *out_ms)
{
    return parse_quantity(time_units, text, out_ms);
}

struct view config_input_duration_words(int64_t duration_ms, struct arena *arena)
{
    struct view text = VIEW_EMPTY;
    int used = 0;
    for (size_t i = ARRAY_SIZE(time_units) - 1; i-- > 0 && used < 2;) {
        const struct unit *unit = &time_units[i];
        int64_t count = duration_ms / unit->factor;
        if (unit->factor > DAY_MS || (count == 0 && (i > 0 || used > 0))) continue;
        const char *plural = strrchr(unit->spellings, ',') + 1;
        text = view_format(arena, "%.*s%s%lld %.*s", VIEW_ARG(text), used > 0 ? " and " : "",
                           (long long)count, (int)strlen(plural) - (count == 1), plural);
        duration_ms %= unit->factor;
        used++;
    }
    return text;
}

/* NULL: the config is unknown, or takes no units. */
static const struct unit *units_of(const struct config_def *def)
{
    if (def == NULL || (def->type != CONFIG_INT && def->type != CONFIG_LONG)) return NULL;
    struct view suffix = view_of_string(strrchr(def->name, '.'));
    if (view_is(suffix, ".ms")) return time_units;
    return view_is(suffix, ".bytes") ? size_units : NULL;
}

struct view config_input_value(enum config_scope scope,
                               struct view name,
                               struct view value,
                               struct arena *arena)
{
    const struct unit *units = units_of(config_resolve(scope, name));
    int64_t number;
    return units != NULL && parse_quantity(units, value, &number) ? join_number(arena, number)
                                                                  : value;
}

/* Whether `name` is a broker config that gives this one its default, with or without "log.". */
static bool is_synonym(const struct config_def *def, struct view name)
{
    for (const char *const *at = def->synonyms; at != NULL && *at != NULL; at++)
        if (view_is(name, *at) || (strncmp(*at, "log.", 4) == 0 && view_is(name, *at + 4)))
            return true;
    return false;
}

const struct config_def *config_input_suggest(enum config_scope scope, struct view name)
{
    if (config_resolve(scope, name) != NULL) return NULL;
    const struct config_def *topic = config_find(CONFIG_TOPIC, name);
    if (scope == CONFIG_BROKER && topic != NULL && topic->synonyms != NULL)
        return config_find(scope, view_of_string(topic->synonyms[0]));
    uint32_t count;
    const struct config_def *all = config_all(scope, &count);
    for (uint32_t i = 0; i < count; i++)
        if (is_synonym(&all[i], name) || nearest_distance(name, config_name(&all[i])) <= 1)
            return &all[i];
    return config_nearest(scope, name);
}

struct view config_input_hint(enum config_scope scope,
                              struct view name,
                              struct view value,
                              struct arena *arena)
{
    const struct config_def *meant = config_input_suggest(scope, name);
    /* Someone who wrote log.retention.hours=24 must not just change the name. */
    if (meant != NULL)
        return JOIN(arena, VIEW("did you mean "), config_name(meant), VIEW("?"),
                    units_of(meant) == time_units
                        ? VIEW(" It takes milliseconds, or a unit as in 12h")
                        : VIEW_EMPTY);
    const struct config_def *def = config_resolve(scope, name);
    const struct unit *units = units_of(def);
    int64_t number;
    if (units == NULL || value.null || config_parse_int64(value, &number) ||
        parse_quantity(units, value, &number))
        return VIEW_NULL;
    return JOIN(arena, config_name(def),
                VIEW(" takes a whole number, alone or with one of the units "),
                units == time_units ? VIEW("ms, s, m, h, d, w, mo and y")
                                    : VIEW("KB, MB, GB, TB, KiB, MiB, GiB and TiB"));
}
