/* Zig's versions of these functions measure the whole string first, which makes a parser of long
 * input quadratic. These replace them in the static program, and stop at the first match. */
#include <string.h>

char *strchrnul(const char *s, int c)
{
    while (*s != 0 && *s != (char)c)
        s++;
    return (char *)s;
}

char *strchr(const char *s, int c)
{
    char *found = strchrnul(s, c);
    return *found == (char)c ? found : NULL;
}

size_t strspn(const char *s, const char *accept)
{
    size_t count = 0;
    while (s[count] != 0 && *strchrnul(accept, s[count]) != 0)
        count++;
    return count;
}

size_t strcspn(const char *s, const char *reject)
{
    size_t count = 0;
    while (strchr(reject, s[count]) == NULL)
        count++;
    return count;
}

char *strpbrk(const char *s, const char *accept)
{
    s += strcspn(s, accept);
    return *s != 0 ? (char *)s : NULL;
}

char *strstr(const char *haystack, const char *needle)
{
    for (size_t size = strlen(needle); strncmp(haystack, needle, size) != 0; haystack++)
        if (*haystack == 0) return NULL;
    return (char *)haystack;
}
