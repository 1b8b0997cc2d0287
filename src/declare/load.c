/* load.c - finds and reads the files of a declaration. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "declare/read.h"
#include "sys/file.h"
#include "text/nearest.h"

#define FOLDER_DEPTH_MAX 16
#define NO_KNOWN_KEY                                                                               \
    "this document is skipped, because it has no key such as \"topics\" or \"kind\""

struct load {
    struct declaration *d;
    uint32_t depth;     /* Of folders. 0: the user has named this file. */
    uint32_t documents; /* That were read, and not skipped. */
};

static const char *describe_error(struct declaration *d, int error)
{
    if (error != EFBIG) return file_error(-error);
    return view_string(
        declare_format(&d->arena, "the files have more than %u MiB together; apply them in parts",
                       DECLARE_TEXT_MAX_BYTES >> 20));
}

static void fail_file(struct declaration *d, const char *path, int error)
{
    declare_fail(d, (struct declare_place){path, 0}, "%s", describe_error(d, error));
}

/* The same for all paths of one file. */
static struct view identity_of(struct declaration *d, const char *path)
{
    struct stat status;
    if (stat(path, &status) != 0) return view_of_string(path);
    return declare_format(&d->arena, "%llu:%llu", (unsigned long long)status.st_dev,
                          (unsigned long long)status.st_ino);
}

const char *declare_read_named_file(struct declaration *d, declare_field *field, struct view *out)
{
    const char *name = view_string(fields_name(d, field));
    const char *base = field->place.source;
    const char *slash = strrchr(base, '/');
    struct view text;
    if (!declare_is_valid(d)) return d->error;
    if (name[0] != '/' && slash != NULL)
        name = view_string(declare_format(&d->arena, "%.*s/%s", (int)(slash - base), base, name));
    int result =
        file_read_text(name, (uint32_t)(DECLARE_TEXT_MAX_BYTES - d->read_bytes), &d->arena, &text);
    if (result != 0)
        return view_string(declare_format(
            &d->arena, "could not read %s: %s",
            view_is(field->key, "file") ? name
                                        : "its password-file, whose path is relative to this file",
            describe_error(d, -result)));
    d->read_bytes += text.size;
    *DECLARE_ADD(&d->arena, d->named_files) = identity_of(d, name);
    *out = text;
    return NULL;
}

/* A folder may also hold JSON schemas and other tools' files. A misspelled key must not hide ours.
 */
static bool has_key_like(declare_field *document, const char *const *keys)
{
    for (; *keys != NULL; keys++)
        declare_foreach (member, document->value->members)
            if (nearest_distance(member->key, view_of_string(*keys)) <= 1) return true;
    return false;
}

static bool is_native(declare_field *document)
{
    return has_key_like(document, DECLARE_WORDS(DECLARE_OWN_KEYS)) ||
           (document->value->members.count == 1 &&
            view_is(document->value->members.items->key, "exclude"));
}

static void load_text(struct load *load, const char *path, struct view text)
{
    struct declaration *d = load->d;
    if (text.size > DECLARE_TEXT_MAX_BYTES - d->read_bytes) {
        fail_file(d, path, EFBIG);
        return;
    }
    d->read_bytes += text.size;
    path = view_string(declare_copy(&d->arena, view_of_string(path)));
    declare_members documents = declare_parse(d, path, text);
    if (documents.count == 0)
        declare_note_skipped(d, (struct declare_place){path, 0}, "this file is empty");
    declare_foreach (document, documents) {
        if (has_key_like(document, DECLARE_WORDS("kind", "spec"))) {
            load->documents += declare_read_kubernetes(d, document);
            if (has_key_like(document, DECLARE_SECTIONS))
                declare_note_skipped(
                    d, document->place,
                    "a key such as \"topics\" is skipped in a document with a \"kind\"");
        } else if (load->depth == 0 || is_native(document)) {
            declare_read_native(d, document);
            load->documents++;
        } else {
            declare_note_skipped(d, document->place, NO_KNOWN_KEY);
            if (!declare_has_suffix(view_of_string(path), ".json"))
                declare_warn(d, document->place, NO_KNOWN_KEY);
        }
    }
}

/* Unlike file_read_all(), this also takes a pipe. */
static void load_descriptor(struct load *load, const char *path, int fd)
{
    struct view text;
    int result = file_read_descriptor(fd, DECLARE_TEXT_MAX_BYTES, &load->d->arena, &text);
    if (result == -ENOMEM) declare_out_of_memory();
    if (result != 0)
        fail_file(load->d, path, -result);
    else
        load_text(load, path, text);
}

static void load_path(struct load *load, const char *path);

/* Hidden entries are skipped: a mounted ConfigMap has each file a second time in "..data". */
static void load_folder(struct load *load, const char *path)
{
    struct declaration *d = load->d;
    struct dirent **entries = NULL;
    const char *slash = declare_has_suffix(view_of_string(path), "/") ? "" : "/";
    int count = scandir(path, &entries, NULL, alphasort);
    if (count < 0) fail_file(d, path, errno);
    if (++load->depth > FOLDER_DEPTH_MAX)
        declare_fail(d, (struct declare_place){path, 0},
                     "folders are nested more than %d levels deep", FOLDER_DEPTH_MAX);
    bool is_empty = true;
    for (int i = 0; i < count; i++) {
        is_empty &= entries[i]->d_name[0] == '.';
        if (entries[i]->d_name[0] != '.' && declare_is_valid(d))
            load_path(load, view_string(declare_format(&d->arena, "%s%s%s", path, slash,
                                                       entries[i]->d_name)));
        free(entries[i]);
    }
    if (is_empty)
        declare_note_gap(
            d, (struct declare_gap){
                   {path, 0},
                   "this folder is empty", DECLARE_GAP_TOPICS | DECLARE_GAP_ACLS
        });
    load->depth--;
    free(entries);
}

static void load_path(struct load *load, const char *path)
{
    struct view name = view_of_string(path);
    struct stat status;
    if (stat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
        load_folder(load, path);
        return;
    }
    if (load->depth > 0 && !declare_has_suffix(name, ".yaml") &&
        !declare_has_suffix(name, ".yml") && !declare_has_suffix(name, ".json")) {
        if (!declare_has_suffix(name, ".md") && !declare_has_suffix(name, ".avsc") &&
            !declare_has_suffix(name, ".proto"))
            declare_note_skipped(
                load->d, (struct declare_place){path, 0},
                "this file is skipped, because its name does not end in .yaml, .yml or .json");
        return;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC | (load->depth > 0 ? O_NONBLOCK : 0));
    if (fd < 0) {
        fail_file(load->d, path, errno);
        return;
    }
    load_descriptor(load, path, fd);
    (void)close(fd);
}

static bool finish(const struct load *load, const char *path)
{
    if (load->documents == 0 && load->d->first_foreign.source != NULL)
        declare_fail(load->d, load->d->first_foreign,
                     "found nothing to declare, because this is " DECLARE_FOREIGN_FORMAT);
    if (load->documents == 0)
        declare_fail(load->d, (struct declare_place){path, 0},
                     "found nothing to declare; " DECLARE_EXPECTED_INPUT);
    return declare_is_valid(load->d);
}

bool declare_load(struct declaration *declaration, const char *path)
{
    struct load load = {.d = declaration};
    if (strcmp(path, "-") == 0) {
        path = "standard input";
        load_descriptor(&load, path, STDIN_FILENO);
    } else {
        load_path(&load, path);
    }
    return finish(&load, path);
}

bool declare_load_text(struct declaration *declaration, const char *path, struct view text)
{
    struct load load = {.d = declaration};
    load_text(&load, path, text);
    return finish(&load, path);
}

bool declare_check_nothing_skipped(struct declaration *declaration)
{
    struct declaration *d = declaration;
    DECLARE_SORT(d->named_files, declare_compare_names);
    declare_foreach (skipped, d->skipped) {
        struct view identity = identity_of(d, skipped->place.source);
        if (DECLARE_FIND(d->named_files, &identity, declare_compare_names) == NULL)
            return declare_fail(d, skipped->place, "%.*s", DECLARE_ERROR_BYTES, skipped->reason);
    }
    return true;
}
