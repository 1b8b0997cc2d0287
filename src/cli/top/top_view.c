/* top_view.c - see top_view.h. Names come last in a row, so that a long one moves no column. */
#include "cli/top/top_view.h"

#include <inttypes.h>
#include <math.h>

#include "text/table.h"

enum table { BROKERS, TOPICS, PARTITIONS, CLIENTS, GROUPS, TABLES };

#define TABLE_HEAD_LINES 2U /* An empty line and the headings. */

static const struct table_column load_columns[] = {
    TABLE_RIGHT("IN/s", 7),       TABLE_RIGHT("OUT/s", 15), TABLE_RIGHT("REC IN", 22),
    TABLE_RIGHT("REC OUT", 30),   TABLE_RIGHT("REQ/s", 37), TABLE_RIGHT("CPU", 44),
    TABLE_RIGHT("THROTTLED", 54), TABLE_RIGHT("SIZE", 62),  TABLE_LEFT("", 64)};
static const struct table_column group_columns[] = {
    TABLE_RIGHT("LAG", 15), TABLE_RIGHT("GROWTH/s", 30), TABLE_RIGHT("LAG-SECONDS", 44),
    TABLE_LEFT("", 46)};

/* ---- cells ----------------------------------------------------------------------------------- */

static struct view scaled(char cell[TABLE_CELL_BYTES], double value, bool bytes)
{
    static const char *const units[2][5] = {
        {"",  "k",  "M",  "G",  "T" },
        {"B", "Ki", "Mi", "Gi", "Ti"}
    };
    size_t unit = 0;
    if (!(value >= 0)) return VIEW("-");
    for (; value >= 999.5 && unit + 1 < ARRAY_SIZE(units[0]); unit++)
        value /= bytes ? 1024 : 1000;
    int places = value > 0 && value < 99.95 && (unit > 0 || !bytes) ? 1 : 0;
    return table_format(cell, "%.*f%s", places, value, units[bytes][unit]);
}

#define BYTES(value)  scaled((char[TABLE_CELL_BYTES]){0}, value, true)
#define NUMBER(value) scaled((char[TABLE_CELL_BYTES]){0}, value, false)

enum width { WIDE, WITHOUT_RECORDS, WITHOUT_RECORDS_AND_SIZE };

/* A client has no size, and the longest name. */
static enum width width_of(enum table table, bool narrow)
{
    if (!narrow) return WIDE;
    return table == CLIENTS ? WITHOUT_RECORDS_AND_SIZE : WITHOUT_RECORDS;
}

/* One cell for each of the first `count` load_columns. Returns where the names start. */
static size_t put_cells(struct out *out, const struct view *cells, size_t count, enum width width)
{
    enum { RECORDS_IN = 2, RECORDS_OUT, SIZE = 7 };
    struct table_column columns[ARRAY_SIZE(load_columns)];
    struct view kept[ARRAY_SIZE(load_columns)];
    size_t kept_count = 0;
    size_t shift = 0;
    for (size_t i = 0; i < count; i++) {
        if ((width != WIDE && (i == RECORDS_IN || i == RECORDS_OUT)) ||
            (width == WITHOUT_RECORDS_AND_SIZE && i == SIZE)) {
            shift += load_columns[i].position - load_columns[i - 1].position;
            continue;
        }
        columns[kept_count] = load_columns[i];
        columns[kept_count].position -= shift;
        kept[kept_count++] = cells[i];
    }
    table_cells(out, columns, kept, kept_count);
    return load_columns[ARRAY_SIZE(load_columns) - 1].position - shift;
}

/* Starts a row, which the caller ends. */
static void put_load(struct out *out, const struct activity_load *load, enum width width)
{
    const double *per_s = load->rates.per_s;
    double cpu = per_s[ACTIVITY_CPU_US] / 1e4;
    double throttled = per_s[ACTIVITY_THROTTLE_MS];
    const struct view cells[] = {BYTES(per_s[ACTIVITY_BYTES_IN]),
                                 BYTES(per_s[ACTIVITY_BYTES_OUT]),
                                 NUMBER(per_s[ACTIVITY_RECORDS_IN]),
                                 NUMBER(per_s[ACTIVITY_RECORDS_OUT]),
                                 NUMBER(per_s[ACTIVITY_REQUESTS]),
                                 isnan(cpu) ? VIEW("-") : TABLE_CELL("%.1f%%", cpu),
                                 isnan(throttled) ? VIEW("-") : TABLE_CELL("%.0fms/s", throttled),
                                 BYTES((double)load->size_bytes)};
    out_column(out, put_cells(out, cells, ARRAY_SIZE(cells), width));
}

/* ---- rows ------------------------------------------------------------------------------------ */

static const struct activity_users *clients_of(const struct activity *a)
{
    return a->has_topic_clients ? &a->topic_clients : &a->clients;
}

static bool is_shown(const struct top_view *view, struct view topic)
{
    return view->topic.size == 0 || view_equal(view->topic, topic);
}

/* Whether the table has a row for this entry. */
static bool has_row(const struct activity *a,
                    const struct top_view *view,
                    enum table table,
                    uint32_t i)
{
    if (table == TOPICS) return is_shown(view, a->topics[i].topic);
    if (table == PARTITIONS) return is_shown(view, a->partitions[i].topic);
    return table != GROUPS || activity_is_behind(&a->groups.items[i]);
}

static void put_group(struct out *out, const struct activity_group *group)
{
    TABLE_CELLS(out, group_columns, group->lag < 0 ? VIEW("-") : TABLE_CELL("%" PRId64, group->lag),
                NUMBER(group->growth_per_s),
                group->lag_seconds < 0 ? VIEW("-") : TABLE_CELL("%.0f", group->lag_seconds),
                group->group);
}

static void put_row(struct out *out,
                    const struct activity *a,
                    enum table table,
                    uint32_t i,
                    bool narrow)
{
    switch (table) {
    case BROKERS:
        put_load(out, &a->brokers[i].load, width_of(table, narrow));
        out_format(out, "%d", a->brokers[i].id);
        if (!isnan(a->brokers[i].busiest_shard_cpu))
            out_format(out, " (busiest shard %.0f%%)", a->brokers[i].busiest_shard_cpu / 1e4);
        break;
    case TOPICS:
        put_load(out, &a->topics[i].load, width_of(table, narrow));
        out_escaped(out, a->topics[i].topic);
        break;
    case PARTITIONS:
        put_load(out, &a->partitions[i].load, width_of(table, narrow));
        out_escaped(out, a->partitions[i].topic);
        out_format(out, "-%d", a->partitions[i].partition);
        if (a->partitions[i].leader < 0)
            out_text(out, " (offline)");
        else
            out_format(out, " on %d", a->partitions[i].leader);
        break;
    case CLIENTS:
        put_load(out, &clients_of(a)->items[i].load, width_of(table, narrow));
        out_literal(out, clients_of(a)->items[i].client_id);
        out_char(out, ' ');
        out_escaped(out, clients_of(a)->items[i].user);
        out_char(out, '@');
        out_escaped(out, clients_of(a)->items[i].address);
        break;
    case GROUPS: put_group(out, &a->groups.items[i]); break;
    case TABLES: break;
    }
    out_char(out, '\n');
}

/* ---- tables ---------------------------------------------------------------------------------- */

struct layout {
    uint32_t entries[TABLES];   /* In the activity's lists. */
    uint32_t available[TABLES]; /* Those that have a row. */
    uint32_t shown[TABLES];
};

/* The tables take lines in turn. */
static struct layout lay_out(const struct activity *a, const struct top_view *view)
{
    struct layout layout = {
        .entries = {a->broker_count, a->topic_count, a->partition_count, clients_of(a)->count,
                    a->groups.count}
    };
    uint32_t left = view->lines;
    for (enum table table = 0; table < TABLES; table++) {
        for (uint32_t i = 0; i < layout.entries[table]; i++)
            layout.available[table] += has_row(a, view, table, i);
        if (layout.available[table] > 0) left -= MIN(left, TABLE_HEAD_LINES);
    }
    for (uint32_t row = 0, before = 0; left != before && row < view->rows_max; row++) {
        before = left;
        for (enum table table = 0; table < TABLES; table++) {
            if (row >= layout.available[table] || left == 0) continue;
            layout.shown[table]++;
            left--;
        }
    }
    return layout;
}

static void put_headings(struct out *out, enum table table, bool narrow)
{
    static const char *const titles[TABLES] = {"BROKER", "TOPIC", "PARTITION",
                                               "CLIENT ID USER@ADDRESS", "GROUP THAT IS BEHIND"};
    const struct table_column *columns = table == GROUPS ? group_columns : load_columns;
    size_t count = table == GROUPS ? ARRAY_SIZE(group_columns) : ARRAY_SIZE(load_columns);
    struct view cells[ARRAY_SIZE(load_columns)];
    for (size_t i = 0; i < count; i++)
        cells[i] = view_of_string(i + 1 < count ? columns[i].heading : titles[table]);
    if (table == GROUPS)
        table_cells(out, columns, cells, count);
    else
        (void)put_cells(out, cells, count, width_of(table, narrow));
}

void top_view_print(struct out *out, const struct activity *activity, const struct top_view *view)
{
    struct layout layout = lay_out(activity, view);
    for (enum table table = 0; table < TABLES; table++) {
        uint32_t left = layout.shown[table];
        if (left == 0) continue;
        /* The escape ends the line above, because columns count from the start of a line. */
        out_text(out, view->color ? "\033[1m\n" : "\n");
        put_headings(out, table, view->narrow);
        if (left < layout.available[table])
            out_format(out, " (%u of %u)", left, layout.available[table]);
        out_text(out, view->color ? "\033[0m\n" : "\n");
        for (uint32_t i = 0; left > 0; i++) {
            if (!has_row(activity, view, table, i)) continue;
            put_row(out, activity, table, i, view->narrow);
            left--;
        }
    }
}
