/* rewrite.cc - see rewrite.h. */
#include <re2/re2.h>

#include <algorithm>
#include <cstdio>
#include <new>
#include <vector>

#include "security/rewrite.h"

struct rewrite {
    RE2 pattern;
    std::string replacement;
    bool folds_case = false;
    bool has_word_boundary = false;
    rewrite(const std::string &text, struct view with)
        : pattern(text, RE2::Quiet), replacement(with.data, with.data + with.size)
    {
    }
};

/* A pattern on its way from Java's syntax to RE2's. */
struct translation {
    std::string text;
    size_t at = 0;
    bool folds_case = false;
    bool has_word_boundary = false;
    bool beyond_ascii = false; /* In a class, an escape or a quotation. */
    const char *unsupported = nullptr;
    int captures = 0;                           /* Capturing groups so far. */
    std::vector<std::pair<size_t, int>> open;   /* Unclosed groups: position, earlier captures. */
    std::vector<std::pair<int, int>> ambiguous; /* First and last captures of empty loops. */
};

static bool is_beyond_ascii(char byte)
{
    return (byte & 0x80) != 0;
}

/* Java's flag i folds only ASCII, and RE2's all of Unicode. */
static void read_literal_beyond_ascii(struct translation *t)
{
    size_t end = t->at + 1;
    while ((t->text[end] & 0xc0) == 0x80)
        end++;
    std::string exact = "(?-i:" + t->text.substr(t->at, end - t->at) + ")";
    t->text.replace(t->at, end - t->at, exact);
    t->at += exact.size() - 1;
}

static void read_escape(struct translation *t)
{
    char letter = t->text[++t->at];
    if (letter == 'Q') t->at = std::min(t->text.find("\\E", t->at), t->text.size() - 1) + 1;
    if (letter == 'p' || letter == 'P' || letter == 'x') t->beyond_ascii = true;
    if (letter >= '0' && letter <= '9') t->unsupported = "a backreference or octal escape";
    if (letter == 'b' || letter == 'B') t->has_word_boundary = true;
    if (t->text.compare(t->at, 3, "b{g") == 0) t->unsupported = "a grapheme boundary";
    if (letter == 'v') t->unsupported = "\\v";
}

/* RE2 would take the brackets and ampersands of Java's set operations for literal characters. */
static void read_class(struct translation *t)
{
    t->at += t->text[t->at + 1] == '^' ? 2 : 1;
    for (size_t first = t->at; t->at < t->text.size(); t->at++) {
        if (t->text[t->at] == ']' && t->at != first) return;
        if (t->text[t->at] == '[') t->unsupported = "a character class within another";
        if (t->text.compare(t->at, 2, "&&") == 0) t->unsupported = "character class intersection";
        if (t->text[t->at] == '\\') read_escape(t);
    }
}

/* After "(?". Java writes a named group as (?<name>, RE2 as (?P<name>. */
static void read_group(struct translation *t, size_t start)
{
    if (t->text[start] == '<' && t->text[start + 1] != '=' && t->text[start + 1] != '!')
        t->text.insert(start, "P");
    std::string flags = t->text.substr(start, t->text.find_first_not_of("imsU-", start) - start);
    if (flags.find('i') != std::string::npos) t->folds_case = true;
    if (flags.find('U') != std::string::npos) t->unsupported = "the flag U";
}

static void open_group(struct translation *t)
{
    bool special = t->text[t->at + 1] == '?';
    if (special) read_group(t, t->at + 2);
    t->open.emplace_back(t->at, t->captures);
    if (!special || t->text[t->at + 2] == 'P') t->captures++;
}

/* If a repeated group can be empty, Java ends with an empty repetition, and RE2 does not. */
static void close_group(struct translation *t)
{
    if (t->open.empty()) return;
    std::pair<size_t, int> group = t->open.back();
    t->open.pop_back();
    char next = t->text[t->at + 1];
    if ((next == '*' || next == '+' || next == '{') &&
        RE2::FullMatch("", RE2(t->text.substr(group.first, t->at + 1 - group.first), RE2::Quiet)))
        t->ambiguous.emplace_back(group.second + 1, t->captures);
}

static struct translation translate(struct view pattern)
{
    struct translation t;
    t.text.assign(pattern.data, pattern.data + pattern.size);
    for (; t.at < t.text.size(); t.at++) {
        size_t start = t.at;
        if (is_beyond_ascii(t.text[t.at])) {
            read_literal_beyond_ascii(&t);
            continue;
        }
        if (t.text[t.at] == '\\')
            read_escape(&t);
        else if (t.text[t.at] == '[')
            read_class(&t);
        else if (t.text[t.at] == '(')
            open_group(&t);
        else if (t.text[t.at] == ')')
            close_group(&t);
        std::string read = t.text.substr(start, t.at + 1 - start);
        if (std::any_of(read.begin(), read.end(), is_beyond_ascii)) t.beyond_ascii = true;
    }
    if (t.folds_case && t.beyond_ascii)
        t.unsupported = "the flag i with a class or escape beyond ASCII";
    return t;
}

static int group_reference(const struct rewrite *rewrite, size_t *at);

/* With any other replacement Java throws an exception, so that Kafka rejects the client. */
static bool replacement_valid(const struct rewrite *rewrite, bool lenient)
{
    const std::string &text = rewrite->replacement;
    int spare = lenient && rewrite->pattern.NumberOfCapturingGroups() > 0 ? 1 : 0;
    for (size_t i = 0; i < text.size(); i++) {
        bool quoted = text[i] == '\\';
        if (quoted && ++i == text.size()) return false;
        size_t end = i;
        if (text[i] != '$' || group_reference(rewrite, &end) >= 0) continue;
        bool numbered = text[i + 1] >= '0' && text[i + 1] <= '9';
        if (quoted ? numbered && lenient && rewrite->pattern.NumberOfCapturingGroups() > 0
                   : !numbered || spare-- == 0)
            return false;
    }
    return true;
}

static bool uses_ambiguous_group(const struct rewrite *rewrite, const struct translation &t)
{
    for (size_t i = 0; i < rewrite->replacement.size(); i++) {
        int group = rewrite->replacement[i] == '$' ? group_reference(rewrite, &i) : -1;
        for (const auto &range : t.ambiguous)
            if (group >= range.first && group <= range.second) return true;
    }
    return false;
}

/* NULL: none. */
static const char *problem_of(const struct rewrite *made, const struct translation &t, bool lenient)
{
    if (made == nullptr) return "not enough memory";
    if (!made->pattern.ok()) return made->pattern.error().c_str();
    if (!replacement_valid(made, lenient))
        return "the replacement refers to a group that does not exist";
    return uses_ambiguous_group(made, t)
               ? "the replacement refers to a repeated group that can be empty, which Java reads differently"
               : nullptr;
}

struct rewrite *rewrite_new(struct view pattern,
                            struct view replacement,
                            bool lenient,
                            char *error,
                            size_t size)
{
    struct translation t = translate(pattern);
    if (t.unsupported != nullptr) {
        (void)snprintf(error, size, "%s is not supported", t.unsupported);
        return nullptr;
    }
    struct rewrite *made = new (std::nothrow) rewrite(t.text, replacement);
    if (made != nullptr) {
        made->folds_case = t.folds_case;
        made->has_word_boundary = t.has_word_boundary;
    }
    const char *problem = problem_of(made, t, lenient);
    if (problem == nullptr) return made;
    (void)snprintf(error, size, "%s", problem);
    return rewrite_free(made);
}

struct rewrite *rewrite_free(struct rewrite *rewrite)
{
    delete rewrite;
    return nullptr;
}

bool rewrite_supports(const struct rewrite *rewrite, struct view text)
{
    std::string name(text.data, text.data + text.size);
    for (const char *line_break : {"\n", "\v", "\r", "\xc2\x85", "\u2028", "\u2029"})
        if (name.find(line_break) != std::string::npos) return false;
    /* To RE2, only ASCII letters and digits form words. */
    if (rewrite->has_word_boundary && std::any_of(name.begin(), name.end(), is_beyond_ascii))
        return false;
    /* RE2 folds the Kelvin sign to k and the long s to s. */
    return !rewrite->folds_case ||
           (name.find("\u212a") == std::string::npos && name.find("\u017f") == std::string::npos);
}

bool rewrite_matches(const struct rewrite *rewrite, struct view text)
{
    return RE2::FullMatch(std::string(text.data, text.data + text.size), rewrite->pattern);
}

/* The group that the '$' at `*at` refers to, or -1. Moves `*at` to the reference's last byte. */
static int group_reference(const struct rewrite *rewrite, size_t *at)
{
    const std::string &text = rewrite->replacement;
    size_t close = text.find('}', *at);
    if (text[*at + 1] == '{' && close != std::string::npos) {
        const auto &names = rewrite->pattern.NamedCapturingGroups();
        auto found = names.find(text.substr(*at + 2, close - *at - 2));
        if (found == names.end()) return -1;
        *at = close;
        return found->second;
    }
    int group = -1;
    for (; text[*at + 1] >= '0' && text[*at + 1] <= '9'; ++*at) {
        int longer = MAX(group, 0) * 10 + text[*at + 1] - '0';
        if (longer > rewrite->pattern.NumberOfCapturingGroups()) break;
        group = longer;
    }
    return group;
}

static void expand(const struct rewrite *rewrite, const re2::StringPiece *groups, std::string *out)
{
    const std::string &text = rewrite->replacement;
    for (size_t i = 0; i < text.size(); i++) {
        int group = text[i] == '$' ? group_reference(rewrite, &i) : -1;
        if (group >= 0)
            out->append(groups[group].begin(), groups[group].end());
        else
            out->push_back(text[i] == '\\' && i + 1 < text.size() ? text[++i] : text[i]);
    }
}

bool rewrite_apply(const struct rewrite *rewrite,
                   struct view text,
                   bool all,
                   char *out,
                   size_t size)
{
    std::string input(text.data, text.data + text.size), result;
    int count = rewrite->pattern.NumberOfCapturingGroups() + 1;
    std::vector<re2::StringPiece> groups(static_cast<size_t>(count));
    size_t copied = 0, from = 0;
    while (
        from <= input.size() && result.size() < size &&
        rewrite->pattern.Match(input, from, input.size(), RE2::UNANCHORED, groups.data(), count)) {
        size_t start = static_cast<size_t>(groups[0].data() - input.data());
        result.append(input, copied, start - copied);
        expand(rewrite, groups.data(), &result);
        from = copied = start + groups[0].size();
        if (!all) break;
        if (groups[0].empty()) from++;
        while (from < input.size() && (input[from] & 0xc0) == 0x80)
            from++;
    }
    result.append(input, copied);
    if (result.size() >= size) return false;
    memcpy(out, result.c_str(), result.size() + 1);
    return true;
}
