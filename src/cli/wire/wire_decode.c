/* wire_decode.c - `dohle wire decode`: frames given as hex, as a file or on standard input.
 *
 * Bytes may be raw or text (wire_paste.h); frames may follow one another, as on a connection.
 */
#include "base/limits.h"
#include "cli/wire/wire_pcap.h"
#include "cli/wire/wire_print.h"
#include "text/wire_paste.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "text/text_file.h"

/* Captures in regular files are streamed, so that their size is not limited. */
static bool is_capture_file(const char *path)
{
    struct stat status;
    uint8_t magic[4];
    FILE *file = stat(path, &status) == 0 && S_ISREG(status.st_mode) ? fopen(path, "re") : NULL;
    if (file == NULL) return false;
    size_t size = fread(magic, 1, sizeof(magic), file);
    fclose(file);
    return wire_pcap_detect(view_of(magic, (uint32_t)size));
}

static enum cli_exit read_input(struct cli *cli, const char *word, struct out *out)
{
    if (strcmp(word, "-") != 0 && access(word, F_OK) != 0) {
        const char *error = wire_paste(word, out);
        if (error == NULL && out->size_bytes > 0) return CLI_OK;
        if (error == NULL) return (enum cli_exit)cli_fail(cli, CLI_USAGE, "the argument is empty");
        if (word[strspn(word, "0123456789abcdefABCDEF :-")] == '\0' || strchr(word, '\n') != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_FAILED, "%s", error);
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE, "\"%s\" is neither an existing file nor bytes in a known notation",
            word);
    }
    struct view raw = text_file_without_mark(cli_read_file(cli, word, WIRE_INPUT_MAX, &cli->lists));
    if (raw.null) return CLI_FAILED;
    const char *error = text_file_is_utf16(raw) ? TEXT_FILE_PROBLEM : NULL;
    if (wire_paste_is_text(raw))
        error = wire_paste((const char *)raw.data, out);
    else
        out_view(out, raw);
    if (out->failed) error = "out of memory";
    return error == NULL ? CLI_OK : (enum cli_exit)cli_fail(cli, CLI_FAILED, "%s", error);
}

/* What the frames must be, if the user says so. */
struct wanted {
    const struct wire_api *api; /* NULL: requests that say it themselves. */
    const struct wire_message *record;
    bool response;
    bool has_version;
    int16_t version;
};

static enum cli_exit read_wanted(struct cli *cli, struct wanted *out)
{
    static const char *const names[] = {"request", "response", "record", NULL};
    struct wire_choice choice;
    const char *given;
    enum cli_exit code = cli_only_one(cli, names, &given);

    if (code != CLI_OK) return code;
    out->has_version = cli_has(cli, "version");
    if (given == NULL) {
        if (!out->has_version) return CLI_OK;
        return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                       "--version needs --request, --response or --record");
    }
    const struct wire_message *message;
    if (strcmp(given, "record") == 0) {
        code = wire_choose(cli, cli_value(cli, given), &choice);
        if (code == CLI_OK && choice.api != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "%s is not a record type",
                                           cli_value(cli, given));
        message = out->record = code == CLI_OK ? choice.messages[0] : NULL;
    } else {
        code = wire_choose_api(cli, cli_value(cli, given), &out->api);
        out->response = strcmp(given, "response") == 0;
        message = code != CLI_OK ? NULL : out->response ? out->api->response : out->api->request;
    }
    if (code != CLI_OK) return code;
    if (out->response && !out->has_version) {
        cli_fail(cli, CLI_USAGE,
                 "--response requires --version N: a response does not contain its version");
        return CLI_USAGE;
    }
    return wire_choose_version(cli, message, &out->version);
}

/* What this frame is; false: it cannot be known. A request that is another one than was asked for
 * is damage. */
static bool kind_of(struct wire_printer *printer,
                    const struct wanted *wanted,
                    struct view frame,
                    const char *name,
                    struct frame_kind *out)
{
    if (wanted->response) {
        *out = frame_kind_of(wanted->api->response, wanted->version);
        return true;
    }
    if (frame_request_kind(frame, out) != FRAME_KNOWN) return false;
    if (wanted->api != NULL && out->api != wanted->api)
        wire_print_damage(printer, name, "is a request for %s, not %s", out->api->name,
                          wanted->api->name);
    if (wanted->has_version && out->version != wanted->version)
        wire_print_damage(printer, name, "is in version %d, not %d", out->version, wanted->version);
    return true;
}

static enum cli_exit decode_record(struct wire_printer *printer,
                                   const struct wanted *wanted,
                                   struct view bytes)
{
    int16_t version = wanted->version;
    struct frame_kind kind;

    if (!frame_record_kind(wanted->record, bytes, &version, &kind)) {
        if (version < 0) {
            wire_print_damage(printer, "record",
                              "damaged at 0x0000 in version: the record ends before it");
        } else {
            wire_print_damage(printer, "record",
                              "damaged at 0x0000 in version: %s has versions %d to %d, not %d",
                              wanted->record->name, wanted->record->version_min,
                              wanted->record->version_max, version);
        }
        return CLI_OK;
    }
    struct wire_printed printed = {.kind = &kind, .frame = bytes, .prefix = "", .name = "record"};
    printer->style = printer->style == WIRE_PRINT_LINE ? WIRE_PRINT_TREE : printer->style;
    return wire_print(printer, &printed);
}

static enum cli_exit decode_frames(struct wire_printer *printer,
                                   const struct wanted *wanted,
                                   struct view bytes)
{
    uint32_t at = 0;
    enum cli_exit code = CLI_OK;

    while (at < bytes.size && code == CLI_OK) {
        uint32_t left = bytes.size - at;
        uint32_t size = left < 4 ? left : load_be32(bytes.data + at);
        /* The last frame may be cut; it is shown up to there. */
        uint32_t whole = left < 4 || size > left - 4 ? left : size + 4;
        struct view frame = view_of(bytes.data + at, whole);
        struct frame_kind kind;
        char name[64];
        snprintf(name, sizeof(name), "frame %llu", (unsigned long long)printer->frame_count + 1);
        bool known = kind_of(printer, wanted, frame, name, &kind);
        struct wire_printed printed = {
            .kind = known ? &kind : NULL, .frame = frame, .prefix = "", .name = name};
        code = wire_print(printer, &printed);
        at += whole;
    }
    return code;
}

static int decode_pcap(struct wire_printer *printer,
                       const struct wanted *wanted,
                       const char *path,
                       struct view bytes)
{
    struct cli *cli = printer->cli;
    long long port = 0;

    if (wanted->api != NULL || wanted->record != NULL ||
        (cli->word_count > 0 && cli_has(cli, "pcap")))
        return cli_fail(cli, CLI_USAGE,
                        "a packet capture cannot be combined with other input, --request, "
                        "--response or --record");
    if (cli_integer(cli, "port", (struct cli_range){1, UINT16_MAX}, &port) != CLI_OK)
        return CLI_USAGE;
    enum cli_exit code = wire_pcap_from(printer, path, bytes, (uint16_t)port);
    if (code != CLI_OK) return (int)code;
    return printer->damaged_count > 0 ? CLI_FAILED : CLI_OK;
}

static int decode_bytes(struct wire_printer *printer,
                        const struct wanted *wanted,
                        struct view bytes)
{
    struct cli *cli = printer->cli;
    if (wire_pcap_detect(bytes)) return decode_pcap(printer, wanted, "input", bytes);
    if (cli_has(cli, "port")) return cli_fail(cli, CLI_USAGE, "--port needs --pcap");
    enum cli_exit code = wanted->record != NULL ? decode_record(printer, wanted, bytes)
                                                : decode_frames(printer, wanted, bytes);
    if (printer->frame_count == 0 && printer->damaged_count == 0)
        wire_print_damage(printer, "input", "is empty");
    if (code != CLI_OK) return (int)code;
    return printer->damaged_count > 0 ? CLI_FAILED : CLI_OK;
}

static int run(struct cli *cli)
{
    struct wanted wanted = {0};
    struct out input;
    struct wire_printer printer = {.cli = cli};

    enum cli_exit code = read_wanted(cli, &wanted);
    if (code != CLI_OK) return (int)code;
    code = wire_print_style(cli, &printer.style);
    if (code != CLI_OK) return (int)code;
    if (cli_has(cli, "pcap"))
        return decode_pcap(&printer, &wanted, cli_value(cli, "pcap"), VIEW_NULL);
    if (cli->word_count == 0) return cli_missing(cli);
    if (is_capture_file(cli->words[0]))
        return decode_pcap(&printer, &wanted, cli->words[0], VIEW_NULL);
    out_init(&input, cli->mem);
    int result = (int)read_input(cli, cli->words[0], &input);
    if (result == CLI_OK) result = decode_bytes(&printer, &wanted, out_so_far(&input));
    out_free(&input);
    return result;
}

static const struct cli_option options[] = {
    CLI_OPTION("request", 0, "API", "The frames are requests of this API; others are an error."),
    CLI_OPTION("response",
               0,
               "API",
               "The frames are responses of this API, in the --version given."),
    CLI_OPTION("record",
               0,
               "RECORD",
               "The bytes are a record (TopicRecord), with its type and version."),
    CLI_OPTION("version", 'V', "N", "Version of the request, response or record."),
    CLI_OPTION("pcap",
               'p',
               "FILE",
               "Decode a packet capture (pcap or pcapng); - for standard input."),
    CLI_OPTION("port", 0, "N", "Only the connections of the capture that have this TCP port."),
    CLI_FLAG("verbose", 'v', "Print each frame as an object tree."),
    CLI_FLAG("json", 'j', "Print each frame as one line of JSON."),
    CLI_OPTIONS_END,
};

const struct cli_command command_wire_decode = {
    .name = "wire decode",
    .summary = "decode frames, hex dumps or packet captures",
    .arguments = "[--request API | --response API --version N | --record RECORD] [-v | --json] "
                 "HEX|FILE|-\n--pcap FILE [--port N] [-v | --json]",
    .about =
        "The input is an argument, a file, or - for standard input, and may hold several "
        "frames. Its format is detected: raw bytes, hex, base64, dumps of xxd, hexdump, od, "
        "Wireshark and tcpdump, byte arrays and strings of C, Python, Go, Java and Node, `wire "
        "show --format rows`, pcap and pcapng. Responses require --response and --version.\n\n"
        "In a capture, TCP streams are reassembled, and responses are matched to requests by "
        "correlation id and shown with their latency. TLS and non-Kafka connections are "
        "counted and skipped.\n\n"
        "A malformed frame is shown up to the error. The field and offset are printed on "
        "standard error, and the exit code is 1.",
    .options = options,
    .words_max = 1,
    .run = run,
    .examples = "# Decode a request from hex digits.\n"
                "dohle wire decode -v '0000000d 0012 0000 00000001 0003 617070'\n"
                "# List the requests and responses in a packet capture.\n"
                "dohle wire decode --pcap traffic.pcapng",
};
