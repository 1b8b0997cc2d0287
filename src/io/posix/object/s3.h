/* s3.h - blocking calls on an S3 bucket, with retries. */
#pragma once

#include "io/posix/object/call.h"

#define S3_PART_MIN_BYTES (5u * 1024 * 1024)

struct s3;      /* Endpoint and credentials; shared by threads. */
struct s3_http; /* One thread's connections. */

/* Loads the libraries and reads the environment, without using the network. `config` is borrowed.
 * 0, or -errno with a sentence in `error`. */
int s3_open(const struct io_s3_config *config, struct s3 **out, char error[IO_OBJECT_ERROR_BYTES]);
void s3_close(struct s3 *s3); /* Accepts NULL. */

const char *s3_endpoint(const struct s3 *s3); /* NULL: Amazon's for the region. */

/* The result is that of object.h. `*http` is created on first use; free it with s3_http_free(). */
int64_t s3_run(struct s3 *s3, struct s3_http **http, struct io_object_call *call);

/* Aborts call->upload, on a best-effort basis. */
void s3_discard(struct s3 *s3, struct s3_http **http, struct io_object_call *call);

void s3_http_free(struct s3_http *http); /* Accepts NULL. */
