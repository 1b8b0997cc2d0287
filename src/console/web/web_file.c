/* web_file.c - the embedded files of web/console, and the protocol reference. */
#include "admin/talk.h"
#include "console/web/web_call.h"
#include "gen/errors.h"
#include "text/json_writer.h"
#include "text/page_html.h"

static const struct {
    const char *path;
    size_t size_bytes;
    const uint8_t *bytes;
} files[] = {
#include "gen/console_files.inc" /* The Makefile writes a row for each file. */
};

/* The name and the description of each code. */
static void put_errors(struct out *out)
{
    struct json_writer w = {.out = out};
    char key[8];
    JSON_PUT(&w, JSON_OBJECT(NULL));
    for (int16_t code = -1; code < 256; code++) {
        (void)snprintf(key, sizeof(key), "%d", code);
        JSON_PUT(&w, JSON_ARRAY(key), JSON_TEXT(NULL, kafka_error_name(code)),
                 JSON_TEXT(NULL, talk_error_text(code)), JSON_END);
    }
    json_writer_end(&w);
}

static const struct {
    const char *name;
    void (*put)(struct out *out);
} generated[] = {
    {"index.html",  page_html_index },
    {"errors.html", page_html_errors},
    {"search.js",   page_html_search},
    {"errors.json", put_errors      },
};

static void put_message_page(struct out *out, const struct wire_message *message, const char *name)
{
    struct page_subject subject = {
        message->kind == WIRE_REQUEST ? wire_api(message->api_key) : NULL, message};
    for (int16_t version = message->version_min; version <= message->version_max; version++) {
        char candidate[160];
        struct arena arena;
        struct page page;
        (void)snprintf(candidate, sizeof(candidate), "%s-v%d.html", page_name(&subject), version);
        if (strcmp(name, candidate) != 0) continue;
        arena_init(&arena, out->mem, 0);
        if (page_build(&page, &subject, version, &arena)) page_html(out, &page, false);
        arena_free(&arena);
    }
}

static void put_reference(struct out *out, const char *name)
{
    struct page_asset assets[PAGE_ASSETS];
    uint32_t count;
    const struct wire_message *const *messages = wire_messages(&count);
    page_assets(assets);
    for (int i = 0; i < PAGE_ASSETS; i++)
        if (strcmp(name, assets[i].name) == 0) out_view(out, assets[i].bytes);
    for (size_t i = 0; i < ARRAY_SIZE(generated); i++)
        if (strcmp(name, generated[i].name) == 0) generated[i].put(out);
    for (uint32_t i = 0; i < count && out->size_bytes == 0; i++)
        if (messages[i]->kind != WIRE_RESPONSE) put_message_page(out, messages[i], name);
}

static const char *type_of(const char *path)
{
    static const char *const types[][2] = {
        {".html", "text/html; charset=utf-8"      },
        {".css",  "text/css; charset=utf-8"       },
        {".js",   "text/javascript; charset=utf-8"},
        {".json", "application/json"              },
        {".svg",  "image/svg+xml"                 },
    };
    const char *extension = strrchr(path, '.');
    for (size_t i = 0; extension != NULL && i < ARRAY_SIZE(types); i++)
        if (strcmp(extension, types[i][0]) == 0) return types[i][1];
    return "text/plain; charset=utf-8";
}

void web_file(struct console_request *request)
{
    static const char reference[] = "/console/protocol/";
    const char *path = strcmp(request->path, "/") == 0 ? "/console/index.html" : request->path;
    struct out *out = &request->response;
    request->type = type_of(path);
    for (size_t i = 0; i < ARRAY_SIZE(files); i++)
        if (strcmp(path, files[i].path) == 0) out_bytes(out, files[i].bytes, files[i].size_bytes);
    if (strncmp(path, reference, strlen(reference)) == 0)
        put_reference(out, path + strlen(reference));
    if (out->size_bytes == 0) console_fail(request, 404, "not found; the console is at /");
}
