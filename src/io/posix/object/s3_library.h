/* s3_library.h - libcurl and Expat, which are loaded only when a bucket is configured. */
#pragma once

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <expat.h>

#include "sys/library.h"

/* clang-format off */
#define S3_CURL_FUNCTIONS(X) \
    X(curl_global_init) X(curl_easy_init) X(curl_easy_setopt) \
    X(curl_easy_getinfo) X(curl_easy_strerror) X(curl_easy_cleanup) X(curl_slist_append) \
    X(curl_slist_free_all) X(curl_multi_init) X(curl_multi_add_handle) X(curl_multi_perform) \
    X(curl_multi_poll) X(curl_multi_info_read) X(curl_multi_remove_handle) X(curl_multi_cleanup)
#define S3_EXPAT_FUNCTIONS(X) \
    X(XML_ParserCreateNS) X(XML_SetUserData) X(XML_SetElementHandler) \
    X(XML_SetCharacterDataHandler) X(XML_SetStartDoctypeDeclHandler) X(XML_StopParser) \
    X(XML_Parse) X(XML_ParserFree)
/* clang-format on */

struct functions {
    S3_CURL_FUNCTIONS(LIBRARY_POINTER)
    S3_EXPAT_FUNCTIONS(LIBRARY_POINTER)
};

/* Loads both, once per process. NULL, or a static sentence that says what is missing. */
const char *s3_library_load(void);

/* After they have been loaded. */
const struct functions *s3_library(void);
