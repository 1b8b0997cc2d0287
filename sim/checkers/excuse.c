/* excuse.c - see excuse.h. */
#include "sim/checkers/excuse.h"

/* Both leave room for chance, in the sample and in the run. */
#define EXPECTED_SEEDS_MIN 50U /* A run that should have fewer may have none. */
#define SLACK_SEEDS        10U

void excuse_add_seed(struct excuse_totals *totals, const uint64_t uses[EXCUSES])
{
    totals->seeds++;
    for (uint32_t i = 0; i < EXCUSES; i++) {
        totals->uses[i] += uses[i];
        totals->using_seeds[i] += uses[i] > 0;
    }
}

void excuse_print_totals(const struct excuse_totals *totals, FILE *out)
{
    (void)fputs("exceptions (uses/seeds):", out);
    for (uint32_t i = 0; i < EXCUSES; i++)
        (void)fprintf(out, "%s %s %llu/%llu", i > 0 ? "," : "", excuse_table[i].name,
                      (unsigned long long)totals->uses[i],
                      (unsigned long long)totals->using_seeds[i]);
    (void)fputs("\n", out);
}

void excuse_print_table(FILE *out)
{
    static const char *const runs[EXCUSE_SAMPLES] = {
        [EXCUSE_IN_SINGLE] = "a single node",   [EXCUSE_IN_CLUSTER] = "--world=cluster",
        [EXCUSE_IN_BIT_ROT] = "--with=bit-rot", [EXCUSE_IN_HEADERS] = "--with=rot-headers",
        [EXCUSE_IN_BACKUP] = "--world=backup",  [EXCUSE_IN_MIRROR] = "--world=mirror",
        [EXCUSE_IN_MOVES] = "--world=moves",
    };
    for (const struct excuse_row *row = excuse_table; row < excuse_table + EXCUSES; row++) {
        bool rare = row->usual_seeds == EXCUSE_RARE;
        (void)fprintf(out, "%s%s\n  %s\n  For users: %s\n  Used by %s%u of %u seeds of %s.\n",
                      row->name, row->known_fault ? " (a known fault of the server)" : "",
                      row->reason, row->effect, rare ? "at most " : "",
                      rare ? EXCUSE_RARE_MAX : row->usual_seeds, excuse_sample_seeds[row->sample],
                      runs[row->sample]);
    }
}

/* Twice the usual share, or for a frequent exception, halfway from there to all seeds. */
static uint64_t seeds_max(const struct excuse_row *row, uint64_t run_seeds)
{
    uint64_t sample_seeds = excuse_sample_seeds[row->sample];
    uint64_t usual = row->usual_seeds == EXCUSE_RARE ? EXCUSE_RARE_MAX : row->usual_seeds;
    uint64_t most = MIN(2 * usual, (usual + sample_seeds) / 2) + SLACK_SEEDS;
    return most * run_seeds / sample_seeds + SLACK_SEEDS;
}

uint32_t excuse_check_rates(const struct excuse_totals *totals,
                            enum excuse_sample sample,
                            FILE *out)
{
    uint32_t failures = 0;
    for (uint32_t i = 0; i < EXCUSES; i++) {
        const struct excuse_row *row = &excuse_table[i];
        if (row->sample != sample) continue;
        uint64_t actual = totals->using_seeds[i];
        uint64_t expected = row->usual_seeds * totals->seeds / excuse_sample_seeds[sample];
        bool unused = actual == 0 && expected >= EXPECTED_SEEDS_MIN;
        if (!unused && actual <= seeds_max(row, totals->seeds)) continue;
        (void)fprintf(out,
                      "FAIL the exception %s %s: %llu of %llu seeds use it instead of about %llu; "
                      "find the cause before you change sim/checkers/excuse_table.c\n",
                      row->name, unused ? "is unused" : "has risen sharply",
                      (unsigned long long)actual, (unsigned long long)totals->seeds,
                      (unsigned long long)expected);
        failures++;
    }
    return failures;
}
