/* rewrite.cc - see rewrite.h. */
#include <re2/re2.h>

#include <cstdio>
#include <new>
#include <vector>

#include "security/rewrite.h"

struct rewrite {
    RE2 pattern;
    std::string replacement;
    rewrite(const std::string &text, struct view with)
        : pattern(text, RE2::Quiet), replacement(with.data, with.data + with.size)
    {
    }
};

/* Java writes a named group as (?<name>, RE2 as (?P<name>. */
static std::string with_re2_groups(struct view pattern)
{
    std::string text(pattern.data, pattern.data + pattern.size);
    bool in_class = false;
    for (size_t i = 0; i < text.size(); i++) {
        if (text[i] == '\\')
            i++;
        else if (text[i] == '[' || text[i] == ']')
            in_class = text[i] == '[';
        else if (!in_class && text.compare(i, 3, "(?<") == 0 && text[i + 3] != '=' &&
                 text[i + 3] != '!')
            text.insert(i + 2, "P");
    }
    return text;
}

struct rewrite *rewrite_new(struct view pattern, struct view replacement, char *error, size_t size)
{
    std::string text = with_re2_groups(pattern);
    /* RE2 would take a class intersection for literal characters and match more than Java. */
    if (text.find("&&[") != std::string::npos) {
        (void)snprintf(error, size, "character class intersection is not supported");
        return nullptr;
    }
    struct rewrite *made = new (std::nothrow) rewrite(text, replacement);
    if (made != nullptr && made->pattern.ok()) return made;
    (void)snprintf(error, size, "%s",
                   made == nullptr ? "not enough memory" : made->pattern.error().c_str());
    return rewrite_free(made);
}

struct rewrite *rewrite_free(struct rewrite *rewrite)
{
    delete rewrite;
    return nullptr;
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
