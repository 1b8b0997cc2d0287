/* s3_http.h - one blocking HTTP exchange that can be cancelled. Redirects are not followed.
 *
 * Thread: a `struct s3_http` belongs to one, and keeps that thread's connections open. */
#pragma once

#include "base/arena.h"
#include "io/posix/object/s3.h"

#define S3_HEADERS_MAX 12u

struct s3_http_request {
    const char *method, *url;
    const char *headers[S3_HEADERS_MAX]; /* "name:value" */
    uint32_t header_count;
    const void *body;
    size_t body_size;
    bool ranged;         /* A successful response is the range that the call's request asks for. */
    uint32_t timeout_ms; /* 0: only a stall ends it. */
    const char *ca_file; /* NULL: the system's certificates. */
    bool skip_certificate_check;
    bool direct; /* Ignore the proxies of the environment. */
    bool slow;   /* The server may work on it for minutes, and send only white space meanwhile. */
};

/* Valid until the next exchange. */
struct s3_http_response {
    long status;
    struct view body;           /* Followed by NUL. Empty if it went into the call's buffer. */
    uint64_t range_bytes;       /* In the call's buffer. */
    uint64_t object_bytes;      /* From Content-Range or Content-Length; else UINT64_MAX. */
    char etag[128], region[64]; /* The headers ETag and x-amz-bucket-region, or empty. */
    char location[256];         /* The start of that header, or empty. */
    uint32_t retry_after_ms;    /* 0: not stated. */
    bool delete_marker;         /* The header x-amz-delete-marker. */
    bool html;                  /* Content-Type is text/html. */
};

struct s3_http *s3_http_new(void); /* NULL without memory. */

/* For the strings of one attempt. Whoever starts an attempt resets it. */
struct arena *s3_http_arena(struct s3_http *http);

/* 0 if a whole response has arrived, whatever its status. Else -errno, with the call's error set:
 * -EACCES if the server's certificate is not trusted. */
int s3_http_send(struct s3_http *http,
                 struct io_object_call *call,
                 const struct s3_http_request *request,
                 struct s3_http_response *response);

/* Waits. 0, or -ECANCELED or -ETIMEDOUT as soon as the call is cancelled or past its deadline. */
int s3_pause(const struct io_object_call *call, int64_t pause_ms);
