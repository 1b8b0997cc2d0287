/* http_target.h - the target in an HTTP request line (RFC 9112, 3.2). */
#pragma once

#include <strings.h>

#include "base/view.h"

/* Both parts point into the text, or are literals. */
struct http_target {
    struct view authority; /* Of the absolute form, where it replaces the Host header; else null. */
    const char *path;
};

/* `text` has no query. */
static inline struct http_target http_target_split(const char *text)
{
    size_t scheme = strncasecmp(text, "http://", 7) == 0    ? 7
                    : strncasecmp(text, "https://", 8) == 0 ? 8
                                                            : 0;
    if (scheme == 0) return (struct http_target){VIEW_NULL, text};
    const char *host = text + scheme;
    size_t size = strcspn(host, "/");
    return (struct http_target){view_of(host, (uint32_t)size),
                                host[size] == '/' ? host + size : "/"};
}
