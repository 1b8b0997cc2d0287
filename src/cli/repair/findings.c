/* findings.c - the output of `dohle repair`; see repair.h. */
#include "cli/repair/repair.h"

static struct findings_printer *printer_of(const struct repair_run *run)
{
    return container_of(run->sink, struct findings_printer, sink);
}

static void put_line(struct repair_run *run, const char *indent, const char *text)
{
    out_text(printer_of(run)->current->out, indent);
    out_escaped(printer_of(run)->current->out, view_of_string(text));
    out_char(printer_of(run)->current->out, '\n');
}

static void begin_choices(struct repair_run *run)
{
    struct findings_printer *printer = printer_of(run);
    if (printer->is_json && !printer->in_choices)
        JSON_PUT(printer->current, JSON_END, JSON_ARRAY("choices"));
    printer->in_choices = true;
}

static void end_finding(struct repair_run *run)
{
    struct findings_printer *printer = printer_of(run);
    if (!printer->in_finding) return;
    begin_choices(run);
    if (printer->is_json)
        JSON_PUT(printer->current, JSON_END, JSON_END);
    else if (run->choice == CHOICE_LIST)
        out_char(printer->current->out, '\n');
    printer->in_finding = printer->in_choices = false;
}

static void put_finding(struct repair_run *run, const struct finding *finding)
{
    struct findings_printer *printer = printer_of(run);
    static const char *const kinds[] = {
        [FINDING_NOTE] = "note", [FINDING_PROBLEM] = "problem", [FINDING_DONE] = "done"};
    const char *kind = kinds[finding->kind], *text = finding->text;
    end_finding(run);
    printer->in_finding = true;
    bool waits = finding->kind == FINDING_NOTE && run->choice == CHOICE_LIST && !run->is_stopped;
    printer->current = waits ? &printer->notes_json : &printer->json;
    char name[100], line[4608];
    bool named = finding->name.size > 0;
    (void)snprintf(name, sizeof(name), "%.*s", (int)finding->name.size,
                   named ? (const char *)finding->name.data : "");
    (void)snprintf(line, sizeof(line), "%.4400s [%s]", text, name);
    printer->any_named |= named;
    if (printer->is_json)
        JSON_PUT(printer->current, JSON_OBJECT(NULL), JSON_TEXT("kind", kind),
                 JSON_TEXT("text", text), JSON_IF(named, JSON_TEXT("name", name)),
                 JSON_ARRAY("facts"));
    else
        put_line(run, finding->kind == FINDING_NOTE ? "note: " : "", named ? line : text);
}

static void put_fact(struct repair_run *run, const char *text)
{
    struct findings_printer *printer = printer_of(run);
    assert(printer->in_finding && !printer->in_choices);
    if (printer->is_json)
        JSON_PUT(printer->current, JSON_TEXT(NULL, text));
    else
        put_line(run, "  ", text);
}

static void put_choice(struct repair_run *run, const char *text, const char *command)
{
    struct findings_printer *printer = printer_of(run);
    assert(printer->in_finding);
    begin_choices(run);
    if (printer->is_json) {
        JSON_ELEMENT(printer->current, JSON_TEXT("text", text),
                     JSON_IF(command != NULL, JSON_TEXT("command", command ?: "")));
        return;
    }
    put_line(run, "  - ", text);
    if (command != NULL) put_line(run, "      ", command);
}

void findings_begin(struct repair_run *run)
{
    struct findings_printer *printer = printer_of(run);
    printer->sink = (struct findings_sink){put_finding, put_fact, put_choice};
    printer->is_json = cli_has(run->cli, "json");
    printer->json.out = &run->cli->out;
    run->layout = printer->is_json ? FINDINGS_COMPLETE : FINDINGS_BRIEF;
    if (printer->is_json) JSON_PUT(&printer->json, JSON_OBJECT(NULL), JSON_ARRAY("findings"));
    out_init(&printer->notes, run->cli->out.mem);
    printer->notes_json.out = &printer->notes;
    if (printer->is_json) JSON_PUT(&printer->notes_json, JSON_ARRAY(NULL));
}

static void put_notes(struct findings_printer *printer)
{
    struct view notes = out_so_far(&printer->notes);
    printer->json.out->failed |= printer->notes.failed;
    if (!printer->is_json)
        out_view(printer->json.out, notes);
    else if (notes.size > 1) /* Without the opening bracket. */
        JSON_PUT(&printer->json, JSON_RAW(NULL, view_of(notes.data + 1, notes.size - 1)));
    out_free(&printer->notes);
}

int findings_end(struct repair_run *run)
{
    struct findings_printer *printer = printer_of(run);
    struct out *out = &run->cli->out;
    bool ok = !run->failed && run->problem_count == 0;
    end_finding(run);
    put_notes(printer);
    if (run->choice == CHOICE_LIST && !printer->is_json) coverage_put_text(&run->coverage, out);
    if (printer->is_json) {
        JSON_PUT(&printer->json, JSON_END, JSON_BOOL("ok", ok));
        if (run->choice == CHOICE_LIST) coverage_put_json(&run->coverage, &printer->json);
        json_writer_end_line(&printer->json);
    } else if (run->choice == CHOICE_LIST && run->problem_count > 0) {
        out_format(out, "%d problem%s%s\n", run->problem_count, run->problem_count == 1 ? "" : "s",
                   run->done_count == 0 ? "; nothing was changed" : "");
    } else if (ok && run->done_count == 0 && (run->choice != CHOICE_LIST || run->note_count == 0)) {
        const char *all_clear = run->coverage.count == 0
                                    ? "nothing needs a repair\n"
                                    : "nothing needs a repair in what was checked\n";
        out_text(out, run->choice == CHOICE_LIST ? all_clear : "nothing to do\n");
    }
    if (printer->any_named && run->choice == CHOICE_LIST && !printer->is_json)
        cli_hint(run->cli, "for more about a name in brackets, run `dohle help NAME`");
    return ok ? CLI_OK : CLI_FAILED;
}
