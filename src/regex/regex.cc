/* regex.cc - see regex.h. */
#include <re2/re2.h>

#include <algorithm>
#include <new>

#include "regex/regex.h"
#include "regex/regex_syntax.h"

#define REGEX_MEMORY_BYTES       (32 << 20)
#define REGEX_SEARCH_BYTES       (4 << 20)
#define REGEX_MEASURED_BYTES_MAX 4096u /* A longer text counts as large without being parsed. */

struct regex {
    RE2 compiled;
    explicit regex(const re2::StringPiece &text, const RE2::Options &options)
        : compiled(text, options)
    {
    }
};

static re2::StringPiece piece(struct view text)
{
    return re2::StringPiece(reinterpret_cast<const char *>(text.data), text.size);
}

/* Why, in the words of RE2/J. */
static const char *fault_text(RE2::ErrorCode code)
{
    switch (code) {
    case RE2::ErrorBadEscape: return "invalid escape sequence";
    case RE2::ErrorBadCharClass: return "invalid character class";
    case RE2::ErrorBadCharRange: return "invalid character class range";
    case RE2::ErrorMissingBracket: return "missing closing ]";
    case RE2::ErrorMissingParen: return "missing closing )";
    case RE2::ErrorUnexpectedParen: return "unexpected )"; /* RE2/J: an internal error. */
    case RE2::ErrorTrailingBackslash: return "trailing backslash at end of expression";
    case RE2::ErrorRepeatArgument: return "missing argument to repetition operator";
    case RE2::ErrorRepeatSize: return "invalid repeat count";
    case RE2::ErrorRepeatOp: return "invalid nested repetition operator";
    case RE2::ErrorBadPerlOp: return "invalid or unsupported Perl syntax";
    case RE2::ErrorBadNamedCapture: return "invalid named capture";
    default: return nullptr;
    }
}

static regex_translation translate(struct view text)
{
    regex_translation out;
    regex_syntax_translate(std::string(text.data, text.data + text.size), &out);
    return out;
}

uint64_t regex_size(struct view text)
{
    if (text.size > REGEX_MEASURED_BYTES_MAX) return UINT64_C(8) * text.size;
    return text.size + translate(text).size;
}

static struct regex *construct(struct arena *arena, const re2::StringPiece &text, RE2::Options options, struct view *fault)
{
    options.set_never_capture(true);
    options.set_log_errors(false);
    struct regex *made = new (std::nothrow) regex(text, options);
    if (made == nullptr || made->compiled.ok()) return made;
    const char *known = fault_text(made->compiled.error_code());
    std::string why = known != nullptr ? known : made->compiled.error();
    *fault = arena_copy(arena, view_of(why.data(), static_cast<uint32_t>(why.size())));
    return regex_free(made);
}

static struct regex *compile(struct arena *arena, struct view text, int64_t memory_bytes, struct view *fault)
{
    regex_translation translated = translate(text);
    if (translated.error != nullptr) {
        *fault = view_of_string(translated.error);
        return nullptr;
    }
    RE2::Options options;
    options.set_max_mem(memory_bytes);
    return construct(arena, translated.text, options, fault);
}

struct regex *regex_new_search(struct arena *arena, struct view text, struct regex_search how, struct view *fault)
{
    RE2::Options options;
    options.set_max_mem(REGEX_SEARCH_BYTES);
    options.set_literal(how.is_literal);
    options.set_case_sensitive(!how.ignores_case);
    return construct(arena, piece(text), options, fault);
}

struct regex *regex_new(struct arena *arena, struct view text, struct view *fault)
{
    return compile(arena, text, REGEX_MEMORY_BYTES, fault);
}

/* RE2 takes its limit before the size is known, so this compiles twice. With too little memory for
 * states, RE2 uses a slower engine that gives the same result. */
struct regex *regex_new_compact(struct arena *arena, struct view text, struct view *fault)
{
    const int64_t most_bytes = RE2::Options().max_mem();
    struct regex *measured = compile(arena, text, most_bytes, fault);
    if (measured == nullptr) return nullptr;
    int64_t size = regex_instructions(measured);
    int64_t bytes = (96 << 10) + std::min(256 * size, (1 << 20) + 32 * size);
    struct view ignored = {};
    struct regex *compact = bytes < most_bytes ? compile(arena, text, bytes, &ignored) : nullptr;
    if (compact == nullptr) return measured;
    regex_free(measured);
    return compact;
}

uint32_t regex_instructions(const struct regex *regex)
{
    return static_cast<uint32_t>(regex->compiled.ProgramSize());
}

size_t regex_memory_bytes(const struct regex *regex)
{
    return static_cast<size_t>(regex->compiled.options().max_mem());
}

bool regex_matches(const struct regex *regex, struct view name)
{
    return RE2::FullMatch(piece(name), regex->compiled);
}

bool regex_finds(const struct regex *regex, struct view text)
{
    return RE2::PartialMatch(piece(text), regex->compiled);
}

struct regex *regex_free(struct regex *regex)
{
    delete regex;
    return nullptr;
}
