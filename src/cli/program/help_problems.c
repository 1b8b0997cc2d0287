/* help_problems.c - see help_problems.h. */
#include "cli/program/help_problems.h"

#include "core/problem.h"

enum { SUMMARY_COLUMN = 30, SCREEN_COLUMNS = 80 };

static void put_list(struct out *out)
{
    out_text(out, "Log lines, alerts and `dohle repair` name these problems:\n\n");
    for (enum problem problem = 0; problem < PROBLEM_COUNT; problem++) {
        out_format(out, "  %s ", problem_defs[problem].name);
        out_column(out, SUMMARY_COLUMN);
        out_wrapped(out, problem_defs[problem].summary, SUMMARY_COLUMN, SCREEN_COLUMNS);
        out_char(out, '\n');
    }
    out_text(out, "\nRun `dohle help NAME` for the repair, `dohle repair` for the present ones.\n");
}

static void put_paragraph(struct out *out, const char *label, const char *text)
{
    out_text(out, label);
    out_wrapped(out, text, 0, SCREEN_COLUMNS);
    out_text(out, "\n\n");
}

bool help_problems(struct out *out, const char *word)
{
    if (strcmp(word, "problems") == 0) {
        put_list(out);
        return true;
    }
    enum problem problem = problem_find(view_of_string(word));
    if (problem == PROBLEM_COUNT) return false;
    const struct problem_def *row = &problem_defs[problem];
    out_text(out, row->name);
    put_paragraph(out, ": ", row->summary);
    put_paragraph(out, "", row->meaning);
    put_paragraph(out, "Records at risk: ", row->risk);
    put_paragraph(out, "Repair: ", row->repair);
    out_format(out, "  %s\n", row->command);
    return true;
}
