/* s3.c - the operations of object.h as requests of the S3 API. */
#include "io/posix/object/s3.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "io/posix/object/s3_request.h"

#define PARTS_MAX 10000u
#define EMPTY_PAGES_MAX                                                                            \
    10000u /* A bucket with many deleted versions returns pages without keys.                      \
            */

struct operation {
    struct s3 *s3;
    struct s3_http *http;
    struct arena *arena;
    struct io_object_call *call;
    struct s3_response response;
};

static int send_request(struct operation *o, const struct s3_request *request)
{
    return s3_request_send(o->s3, o->http, o->call, request, &o->response);
}

static int64_t get(struct operation *o)
{
    int error = send_request(o, &(struct s3_request){"GET", o->call->request.key, .ranged = true});
    if (error != 0) return error;
    o->call->object_bytes = o->response.http.object_bytes;
    return (int64_t)o->response.http.range_bytes;
}

/* ---- uploads --------------------------------------------------------------------------------- */

static const char *upload_query(const struct operation *o)
{
    return s3_format(o->arena, "uploadId=%s", s3_url_encode(o->arena, o->call->upload->name, ""));
}

static int create_upload(struct operation *o)
{
    int error = send_request(o, &(struct s3_request){"POST", o->call->request.key,
                                                     "uploads=", .starts_object = true,
                                                     .root = "InitiateMultipartUploadResult"});
    if (error != 0) return error;
    const char *id = s3_xml_text(o->response.document, "UploadId");
    if (id[0] == '\0') return object_fail(o->call, -EIO, "the response has no upload id");
    o->call->upload->name = strdup(id);
    return o->call->upload->name != NULL ? 0 : object_fail(o->call, -ENOMEM, "out of memory");
}

static int upload_part(struct operation *o)
{
    const struct io_object_request *request = &o->call->request;
    struct object_upload *upload = o->call->upload;
    uint32_t number = ++upload->part_count;
    if (number > PARTS_MAX)
        return object_fail(o->call, -EINVAL, "the object has more than %u parts", PARTS_MAX);
    const char *query = s3_format(o->arena, "partNumber=%u&%s", number, upload_query(o));
    int error =
        send_request(o, &(struct s3_request){"PUT", request->key, query, .body = request->bytes,
                                             .body_size = request->size});
    if (error != 0) return error;
    char *parts;
    const char *etag = s3_xml_escape(o->arena, o->response.http.etag);
    if (o->arena->failed ||
        asprintf(&parts, "%s<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                 upload->parts_xml == NULL ? "" : upload->parts_xml, number, etag) < 0)
        return object_fail(o->call, -ENOMEM, "out of memory");
    free(upload->parts_xml);
    upload->parts_xml = parts;
    upload->size_bytes += request->size;
    return 0;
}

/* If the response to a completion is lost, the next attempt finds no such upload. Keys are never
 * reused for other bytes, so an object of the upload's size is its result. */
static bool is_completed(struct operation *o)
{
    struct io_object_call *call = o->call;
    char byte, error[IO_OBJECT_ERROR_BYTES];
    memcpy(error, call->error, sizeof(error));
    call->request.offset = 0;
    call->request.out = &byte;
    call->request.size = 1;
    bool completed = get(o) == 1 && call->object_bytes == call->upload->size_bytes;
    call->request.out = NULL;
    memcpy(call->error, error, sizeof(error));
    return completed;
}

static int complete_upload(struct operation *o)
{
    struct object_upload *upload = o->call->upload;
    const char *body = s3_format(
        o->arena,
        "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">%s</CompleteMultipartUpload>",
        upload->parts_xml);
    int error =
        send_request(o, &(struct s3_request){"POST", upload->key, upload_query(o), .body = body,
                                             .body_size = strlen(body), .slow = true,
                                             .root = "CompleteMultipartUploadResult"});
    bool gone =
        error != 0 && strcmp(s3_xml_text(o->response.document, "Code"), "NoSuchUpload") == 0;
    if (error != 0 && !(gone && is_completed(o))) return error;
    free(upload->name);
    upload->name = NULL;
    return 0;
}

static int put(struct operation *o)
{
    const struct io_object_request *request = &o->call->request;
    bool first = o->call->upload->name == NULL;
    if (first && request->last)
        return send_request(o, &(struct s3_request){"PUT", request->key, .body = request->bytes,
                                                    .body_size = request->size,
                                                    .starts_object = true});
    int error = first ? create_upload(o) : 0;
    if (error == 0 && request->size > 0) error = upload_part(o);
    return error == 0 && request->last ? complete_upload(o) : error;
}

/* ---- listing --------------------------------------------------------------------------------- */

/* Keys that end with a slash are the folder markers of consoles, and are left out. */
static int add_entries(struct operation *o)
{
    struct io_object_call *call = o->call;
    const struct s3_element *page = o->response.document;
    bool encoded = strcmp(s3_xml_text(page, "EncodingType"), "url") == 0;
    for (const struct s3_element *item = page->child; item != NULL; item = item->next) {
        struct s3_element *key =
            strcmp(item->name, "Contents") == 0 ? s3_xml_child(item, "Key") : NULL;
        if (key == NULL) continue;
        if (encoded) s3_url_decode(key->text);
        size_t size = strlen(key->text);
        if (size == 0 || key->text[size - 1] == '/') continue;
        if (call->entry_count == IO_OBJECT_LIST_MAX || size >= IO_OBJECT_KEY_BYTES ||
            strcmp(key->text, call->request.after) == 0 ||
            strncmp(key->text, call->request.key, strlen(call->request.key)) != 0)
            return object_fail(call, -EIO, "the listing has keys that were not requested");
        struct io_object_entry entry = {key->text, strtoull(s3_xml_text(item, "Size"), NULL, 10),
                                        s3_parse_time(s3_xml_text(item, "LastModified"))};
        int error = object_add_entry(call, &entry);
        if (error != 0) return error;
    }
    call->more = strcmp(s3_xml_text(page, "IsTruncated"), "true") == 0;
    return 0;
}

static int64_t list_page(struct operation *o)
{
    struct io_object_call *call = o->call;
    char token[4096] = "";
    for (uint32_t pages = 0; pages < EMPTY_PAGES_MAX; pages++) {
        const char *query =
            s3_format(o->arena, "%sencoding-type=url&list-type=2&max-keys=%u&prefix=%s%s%s", token,
                      IO_OBJECT_LIST_MAX, s3_url_encode(o->arena, call->request.key, ""),
                      call->request.after[0] == '\0' ? "" : "&start-after=",
                      s3_url_encode(o->arena, call->request.after, ""));
        int error = send_request(
            o, &(struct s3_request){"GET", .query = query, .root = "ListBucketResult"});
        if (error == 0) error = add_entries(o);
        if (error != 0) return error;
        if (call->entry_count > 0 || !call->more) return call->entry_count;
        const char *next =
            s3_url_encode(o->arena, s3_xml_text(o->response.document, "NextContinuationToken"), "");
        if (next[0] == '\0' ||
            (size_t)snprintf(token, sizeof(token), "continuation-token=%s&", next) >= sizeof(token))
            break;
        arena_reset(o->arena);
    }
    return object_fail(call, -EIO, "the listing does not advance");
}

/* ---- entry points ---------------------------------------------------------------------------- */

static bool begin(struct operation *o,
                  struct s3 *s3,
                  struct s3_http **http,
                  struct io_object_call *call)
{
    if (*http == NULL) *http = s3_http_new();
    if (*http == NULL) return false;
    *o = (struct operation){.s3 = s3, .http = *http, .arena = s3_http_arena(*http), .call = call};
    arena_reset(o->arena);
    if (call->deadline_ms == 0 && s3_call_timeout_ms(s3) > 0)
        call->deadline_ms = object_now_ms() + s3_call_timeout_ms(s3);
    return true;
}

int64_t s3_run(struct s3 *s3, struct s3_http **http, struct io_object_call *call)
{
    struct operation o;
    if (!begin(&o, s3, http, call)) return object_fail(call, -ENOMEM, "out of memory");
    int64_t result = 0;
    switch (call->request.kind) {
    case IO_OBJECT_GET: return get(&o);
    case IO_OBJECT_PUT: result = put(&o); break;
    case IO_OBJECT_LIST: result = list_page(&o); break;
    case IO_OBJECT_DELETE:
        result = send_request(&o, &(struct s3_request){"DELETE", .key = call->request.key});
        call->version_kept = result == 0 && o.response.http.delete_marker;
        return result == -ENOENT ? 0 : result;
    }
    return result == -ENOENT ? -EIO : result;
}

void s3_discard(struct s3 *s3, struct s3_http **http, struct io_object_call *call)
{
    struct operation o;
    if (begin(&o, s3, http, call))
        (void)send_request(
            &o, &(struct s3_request){"DELETE", call->upload->key, .query = upload_query(&o)});
}
