/* regex_syntax.cc - see regex_syntax.h. */
#include "regex/regex_syntax.h"

#include <algorithm>
#include <set>
#include <vector>

static const size_t NONE = std::string::npos;
static const long COUNT_MAX = 1000;
/* Limits with all counts multiplied out. Compiling can take quadratic time and cannot be cancelled.
 */
static const uint64_t COPIES_MAX = 100000, UNROLLED_BYTES_MAX = 1u << 20;
static const uint64_t CLASS_SIZE = 8, UNICODE_CLASS_SIZE = 1500;

/* An operand or an open group, as a range of the output. */
struct regex_term {
    size_t begin = NONE, end = NONE;
    uint64_t size = 0;
    long product = 1;   /* The largest product of nested counts in it. */
    uint64_t atoms = 1; /* Its characters and classes, with counts multiplied out. */
};

struct regex_translator {
    const std::string &in;
    size_t at = 0;
    regex_translation out;
    std::vector<regex_term> groups{1}; /* The whole pattern, then each open group. */
    regex_term last;                   /* What a repetition would apply to. */
    std::set<std::string> names;
    uint64_t copies = 0; /* Atoms added by counts. */
    explicit regex_translator(const std::string &pattern) : in(pattern)
    {
    }
};

static bool is_word(char c)
{
    return (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') || c == '_';
}

static bool is_ascii(char c)
{
    return (c & 0x80) == 0;
}

static bool looking_at(const regex_translator &t, const std::string &text)
{
    return t.in.compare(t.at, text.size(), text) == 0;
}

/* Copy up to and including `last`; NONE: all the rest. */
static void copy_through(regex_translator &t, size_t last)
{
    size_t end = last < t.in.size() ? last + 1 : t.in.size();
    t.out.text.append(t.in, t.at, end - t.at);
    t.at = end;
}

static void copy_character(regex_translator &t)
{
    do
        copy_through(t, t.at);
    while ((t.in[t.at] & 0xc0) == 0x80);
}

static void end_operand(regex_translator &t)
{
    t.groups.back().size += t.last.size;
    if (t.last.begin != NONE) t.groups.back().atoms += t.last.atoms;
    t.groups.back().product = std::max(t.groups.back().product, t.last.product);
    t.last = regex_term();
}

/* The output from `begin` on is the new operand. */
static void set_operand(regex_translator &t, size_t begin, uint64_t size)
{
    end_operand(t);
    t.last = regex_term{begin, t.out.text.size(), size, 1};
}

/* Returns its size. */
static uint64_t copy_escape(regex_translator &t)
{
    char c = t.in[t.at + 1];
    size_t last = t.at + 1;
    bool unicode = c == 'p' || c == 'P';
    if (c == 'C') t.out.error = "invalid escape sequence";
    if (!is_ascii(c)) {
        t.at++;
        copy_character(t);
        return 1;
    }
    if (unicode || c == 'x')
        last = t.in[last + 1] == '{' ? t.in.find('}', last) : last + (unicode ? 1 : 2);
    while (c >= '0' && c <= '7' && last < t.at + 3 && t.in[last + 1] >= '0' &&
           t.in[last + 1] <= '7')
        last++;
    copy_through(t, last);
    return unicode ? UNICODE_CLASS_SIZE : is_word(c) ? CLASS_SIZE : 1;
}

static uint64_t copy_class(regex_translator &t)
{
    uint64_t size = CLASS_SIZE;
    copy_character(t);
    if (looking_at(t, "^")) copy_character(t);
    if (looking_at(t, "]")) copy_character(t);
    while (t.at < t.in.size() && !looking_at(t, "]")) {
        /* The longest name is [:^xdigit:]; RE2 rejects longer ones. */
        size_t name_end = looking_at(t, "[:") ? t.in.substr(t.at, 11).find(":]", 2) : NONE;
        if (name_end != NONE)
            copy_through(t, t.at + name_end + 1);
        else if (looking_at(t, "\\"))
            size += copy_escape(t);
        else
            copy_character(t);
    }
    copy_through(t, t.at);
    return size;
}

/* In \Q...\E each character is an operand of its own. */
static void copy_quoted(regex_translator &t)
{
    size_t end = std::min(t.in.find("\\E", t.at + 2), t.in.size());
    t.out.text += "\\Q\\E"; /* Keeps it from extending the token before it. */
    for (t.at += 2; t.at < end;) {
        size_t begin = t.out.text.size();
        if (is_ascii(t.in[t.at]) && !is_word(t.in[t.at])) t.out.text += '\\';
        copy_character(t);
        set_operand(t, begin, 1);
    }
    t.at = std::min(end + 2, t.in.size());
}

static void open_group(regex_translator &t)
{
    size_t begin = t.out.text.size();
    if (looking_at(t, "(?<") || looking_at(t, "(?P<")) {
        size_t from = t.in.find('<', t.at) + 1, to = t.in.find('>', from);
        std::string name = to == NONE ? "" : t.in.substr(from, to - from);
        if (name.empty() || !std::all_of(name.begin(), name.end(), is_word))
            t.out.error = "invalid named capture";
        else if (!t.names.insert(name).second)
            t.out.error = "duplicate capture group name";
        t.at = to + 1;
        t.out.text += "(?:";
    } else if (looking_at(t, "(?")) {
        copy_through(t, t.in.find_first_of(":)", t.at));
        if (t.out.text.back() != ':') return; /* Only flags. */
    } else {
        copy_character(t);
    }
    end_operand(t);
    t.groups.push_back(regex_term{begin, NONE, 1, 1});
}

static void close_group(regex_translator &t)
{
    copy_character(t);
    end_operand(t);
    if (t.groups.size() == 1) return;
    t.last = t.groups.back();
    t.last.end = t.out.text.size();
    t.groups.pop_back();
}

/* A number without leading zeros, capped above COUNT_MAX; -1 if there is none. */
static long parse_count(const std::string &in, size_t &at)
{
    size_t begin = at;
    long count = 0;
    for (; in[at] >= '0' && in[at] <= '9'; at++)
        count = std::min(10 * count + (in[at] - '0'), COUNT_MAX + 1);
    return at == begin || (at > begin + 1 && in[begin] == '0') ? -1 : count;
}

/* The position of the last character of a repetition operator, or NONE. `max` -1: unbounded. */
static size_t parse_repetition(const std::string &in, size_t at, long &min, long &max)
{
    min = in[at] == '+';
    max = in[at] == '?' ? 1 : -1;
    if (in[at] == '{') {
        if ((max = min = parse_count(in, ++at)) < 0) return NONE;
        if (in[at] == ',' && (max = parse_count(in, ++at)) < 0 && in[at - 1] != ',') return NONE;
        if (in[at] != '}') return NONE;
    } else if (in[at] != '*' && in[at] != '+' && in[at] != '?') {
        return NONE;
    }
    return in[at + 1] == '?' ? at + 1 : at;
}

/* x{2,4} becomes xx(x(x)?)?. Greediness does not affect whether a whole name matches. */
static std::string unroll(const std::string &operand, long min, long max)
{
    std::string text = "(";
    for (long i = 0; i < std::max(min, max); i++)
        text += i < min ? operand : "(" + operand;
    for (long i = min; i < max; i++)
        text += ")?";
    return text + (max < 0 ? "+)" : ")");
}

static void repeat(regex_translator &t, size_t last, long min, long max)
{
    long count = std::max({min, max, 1L});
    t.copies += t.last.atoms * static_cast<uint64_t>(count - 1);
    t.last.atoms *= static_cast<uint64_t>(count);
    if (t.copies > COPIES_MAX) t.out.error = "pattern too large";
    if (count > COUNT_MAX || (max >= 0 && min > max)) t.out.error = "invalid repeat count";
    t.last.size *= static_cast<uint64_t>(count);
    if (t.out.error != nullptr || t.last.product * count <= COUNT_MAX || t.last.begin == NONE) {
        bool adjacent = t.last.end == t.out.text.size();
        size_t before = t.out.text.size();
        copy_through(t, last);
        if (t.last.begin == NONE) return;
        t.last.product *= count;
        /* Flags between operand and operator, as in x(?i){2}, stay outside the operand. */
        if (!adjacent) {
            std::string op = ")" + t.out.text.substr(before);
            t.out.text.erase(before).insert(t.last.end, op).insert(t.last.begin, "(");
        }
        t.last.end += t.out.text.size() - before;
        return;
    }
    size_t bytes = t.last.end - t.last.begin;
    if (t.out.text.size() + bytes * static_cast<size_t>(count) > UNROLLED_BYTES_MAX) {
        t.out.error = "pattern too large";
        return;
    }
    std::string text = unroll("(" + t.out.text.substr(t.last.begin, bytes) + ")", min, max);
    t.out.text.replace(t.last.begin, bytes, text);
    t.last.end = t.last.begin + text.size();
    t.at = last + 1;
}

static void translate_token(regex_translator &t)
{
    size_t begin = t.out.text.size();
    char c = t.in[t.at];
    if (c == '(') {
        open_group(t);
    } else if (c == ')') {
        close_group(t);
    } else if (c == '[') {
        set_operand(t, begin, copy_class(t));
    } else if (looking_at(t, "\\Q")) {
        copy_quoted(t);
    } else if (c == '\\') {
        set_operand(t, begin, copy_escape(t));
    } else {
        copy_character(t);
        set_operand(t, begin, c == '.' ? CLASS_SIZE : 1);
        if (c == '|') end_operand(t);
    }
}

void regex_syntax_translate(const std::string &pattern, regex_translation *out)
{
    regex_translator t(pattern);
    bool after_repetition = false; /* RE2/J also counts a literal brace. */
    while (t.out.error == nullptr && t.at < pattern.size()) {
        long min, max;
        size_t last = parse_repetition(pattern, t.at, min, max);
        bool brace = pattern[t.at] == '{';
        if (last == NONE)
            translate_token(t);
        else if (after_repetition)
            t.out.error = "invalid nested repetition operator";
        else
            repeat(t, last, min, max);
        after_repetition = last != NONE || brace;
    }
    end_operand(t);
    for (const regex_term &group : t.groups)
        t.out.size += group.size;
    *out = std::move(t.out);
}
