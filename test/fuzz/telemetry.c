/* telemetry.c - any bytes as the OTLP payload of a PushTelemetry request.
 *
 * Checked beside the sanitizers: the number of points is limited, the labels of every series are
 * well-formed Prometheus text, and no memory is kept. */
#include "core/telemetry/telemetry.h"

#include <ctype.h>

#include "base/limits.h"
#include "fuzz.h"
#include "sys/memory.h"

struct report {
    struct telemetry *telemetry;
    struct telemetry_instance *instance;
    uint32_t point_count, kept_count;
};

static void keep(void *context, const struct otlp_point *point)
{
    struct report *report = context;
    assert(report->point_count < OTLP_POINTS_MAX);
    report->point_count++;
    report->kept_count += telemetry_keep(report->telemetry, report->instance, point);
}

/* NAME="VALUE", with commas between them. */
static void check_labels(void *context, const struct telemetry_series *series)
{
    struct reader in = reader_of(series->labels);
    do {
        uint8_t c = reader_u8(&in);
        assert(isalpha(c) || c == '_');
        while ((c = reader_u8(&in)) != '=')
            assert(isalnum(c) || c == '_');
        assert(reader_u8(&in) == '"');
        while ((c = reader_u8(&in)) != '"') {
            assert(in.fault == READER_OK && c != '\n');
            if (c != '\\') continue;
            c = reader_u8(&in);
            assert(c == '\\' || c == '"' || c == 'n');
        }
    } while (reader_u8(&in) == ',');
    assert(in.fault != READER_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct telemetry_who who = {.id.bytes = {1}, .client_id = VIEW("client")};
    struct telemetry_wanted wanted = {.interval_ms = 1000, .all = true};
    bool stale = false;
    memory_init(&mem, 0);
    struct report report = {.telemetry = telemetry_new(&mem, 1)};
    assert(report.telemetry != NULL);
    report.instance = telemetry_instance(report.telemetry, &who, 1, &stale);
    assert(report.instance != NULL);
    assert(telemetry_want(report.telemetry, report.instance, &wanted, 1));
    enum otlp_result result = otlp_walk(view_of(data, (uint32_t)size), keep, &report);
    assert(result != OTLP_E_POINTS || report.point_count == OTLP_POINTS_MAX);
    assert(telemetry_series_count(report.telemetry) <= report.kept_count);
    telemetry_each(report.telemetry, check_labels, NULL);
    (void)telemetry_free(report.telemetry);
    assert(mem_used(&mem) == 0);
    return 0;
}
