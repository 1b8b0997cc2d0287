/* s3.c - see s3.h. */
#include "io/posix/object/s3.h"

#include <errno.h>
#include <stdio.h>

int s3_open(const struct io_s3_config *config, struct s3 **out, char error[IO_OBJECT_ERROR_BYTES])
{
    (void)snprintf(error, IO_OBJECT_ERROR_BYTES, "S3 is not supported");
    return -ENOTSUP;
}
void s3_close(struct s3 *s3)
{
}
int64_t s3_run(struct s3 *s3, struct s3_http **http, struct io_object_call *call)
{
    return -ENOTSUP;
}
void s3_discard(struct s3 *s3, struct s3_http **http, struct io_object_call *call)
{
}
void s3_http_free(struct s3_http *http)
{
}
