// real_text.cc - see real_text.h. C has no call that finds the shortest digits, and trying printf
// and strtod takes longer than decoding the rest of a record.
#include "serde/real_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <limits>

namespace
{

char *with_precision(char *out, double value, int precision)
{
    return std::to_chars(out, out + REAL_TEXT_BYTES, value, std::chars_format::general, precision).ptr;
}

template <typename Real> char *by_trying(char *out, Real value, enum real_digits digits)
{
    using limits = std::numeric_limits<Real>;
    constexpr bool single = sizeof(Real) == sizeof(float);
    int precision = single && digits == REAL_ALL_DIGITS ? limits::max_digits10 : limits::digits10;
    for (;; precision = digits == REAL_ALL_DIGITS ? limits::max_digits10 : precision + 1) {
        char *end = with_precision(out, value, precision);
        *end = '\0';
        if (precision == limits::max_digits10 || (single ? strtof(out, nullptr) : strtod(out, nullptr)) == value)
            return end;
    }
}

// Rewrites "d.ddde+XX", which begins at `first` and has `count` digits, without its exponent.
char *without_exponent(char *first, int count, int exponent)
{
    if (exponent < 0) {
        first[1] = first[0];
        char *end = first + 1 - exponent + count;
        std::copy_backward(first + 1, first + 1 + count, end);
        std::fill(first, end - count, '0');
        first[1] = '.';
        return end;
    }
    for (int i = 1; i <= exponent; i++)
        first[i] = i < count ? first[i + 1] : '0';
    first[exponent + 1] = '.';
    return first + (count > exponent + 1 ? count + 1 : exponent + 1);
}

// The shortest digits are also the nearest, which printf writes, with two exceptions. A subnormal
// value has fewer significant digits than the least precision. And a power of two is closer to the
// value below it than to that above, so its nearest digits may read back as the former.
template <typename Real> char *write(char *out, Real value, enum real_digits digits)
{
    using limits = std::numeric_limits<Real>;
    if (std::fpclassify(value) == FP_SUBNORMAL) return by_trying(out, value, digits);
    char *end = std::to_chars(out, out + REAL_TEXT_BYTES, value, std::chars_format::scientific).ptr;
    char *first = out + std::signbit(value), *mark = end[-4] == 'e' ? end - 4 : end - 5;
    int count = std::max(static_cast<int>(mark - first) - 1, 1), exponent = 0, power;
    if (count > limits::digits10) {
        if (digits == REAL_ALL_DIGITS) return with_precision(out, value, limits::max_digits10);
        if (std::abs(std::frexp(value, &power)) == 0.5) return by_trying(out, value, digits);
    }
    for (const char *at = mark + 2; at < end; at++)
        exponent = exponent * 10 + (*at - '0');
    if (mark[1] == '-') exponent = -exponent;
    return exponent < -4 || exponent >= std::max(count, limits::digits10) ? end : without_exponent(first, count, exponent);
}

} // namespace

size_t real_text(char *out, double value, bool single, enum real_digits digits)
{
    char *end = single ? write(out, static_cast<float>(value), digits) : write(out, value, digits);
    return static_cast<size_t>(end - out);
}
