/* s3_library.c - see s3_library.h. */
#include "io/posix/object/s3_library.h"

#include <pthread.h>
#include <stdio.h>

static struct functions loaded;
static char failure[320];

static void load(void)
{
    static const struct library_symbol curl[] = {S3_CURL_FUNCTIONS(LIBRARY_SYMBOL)};
    static const struct library_symbol expat[] = {S3_EXPAT_FUNCTIONS(LIBRARY_SYMBOL)};
    const char *error = library_load("libcurl.so.4", curl, ARRAY_SIZE(curl), &loaded);
    if (error == NULL) error = library_load("libexpat.so.1", expat, ARRAY_SIZE(expat), &loaded);
    if (error == NULL && loaded.curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        error = "libcurl could not be initialized";
    if (error != NULL)
        (void)snprintf(failure, sizeof(failure), "S3 needs the packages libcurl4 and libexpat1: %s",
                       error);
}

const char *s3_library_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    return failure[0] == '\0' ? NULL : failure;
}

const struct functions *s3_library(void)
{
    return &loaded;
}
