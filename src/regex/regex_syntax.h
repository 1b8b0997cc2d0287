/* regex_syntax.h - translate the syntax of RE2/J, which Kafka uses, to that of RE2. C++ only.
 *
 *   (?<name>x)        valid in RE2/J, unknown to older versions of RE2
 *   (x{50}){30}       RE2 limits the product of nested counts to 1000, RE2/J only each count
 *   escaped non-ASCII a literal in RE2/J, an error in RE2
 *   \C, {*, duplicate or non-ASCII group names     valid in RE2, errors in RE2/J
 *
 * Everything else is copied, and RE2 validates it. */
#pragma once

#ifdef __cplusplus
#include <cstdint>
#include <string>

struct regex_translation {
    std::string text;
    uint64_t size = 0;           /* Roughly the instructions of the compiled program. */
    const char *error = nullptr; /* A literal; if it is set, `text` is incomplete. */
};

extern "C" void regex_syntax_translate(const std::string &pattern, regex_translation *out);
#endif
