/* s3_profile.c - see s3_profile.h. */
#include "io/posix/object/s3_profile.h"

#include <ctype.h>
#include <errno.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "io/posix/object/s3_text.h"
#include "sys/file.h"
#include "sys/say.h"
#include "text/text_file.h"

enum { FILE_BYTES_MAX = 64 * 1024 * 1024 };

/* "NAME = value", which is indented below "GROUP =" if there is a group. */
struct s3_property {
    const struct s3_property *next; /* Earlier in the file. */
    const char *services;           /* Of "[services NAME]"; empty in the profile. */
    const char *group, *name, *value;
};

/* A profile is "[NAME]" in the credentials file and "[profile NAME]" in the config file. */
enum section {
    SECTION_NONE,
    SECTION_SKIPPED,
    SECTION_PROPER,
    SECTION_OTHER_FORM,
    SECTION_SERVICES
};

struct parser {
    struct s3_profile *profile;
    enum s3_profile_file file;
    const char *path;
    const char *selected; /* The profile's name. */
    uint32_t line;
    enum section section;
    const char *services;
    const char *group;
    size_t indent; /* Of the last property outside a group; SIZE_MAX: none in this section. */
    bool has_proper_form;
    const struct s3_property *proper, *other_form;
};

/* ---- parsing --------------------------------------------------------------------------------- */

/* The line is not shown, since it may hold a secret. */
static void reject_line(const struct parser *p, const char *problem)
{
    if (p->profile->error == NULL)
        p->profile->error = s3_format(p->profile->arena, "%s:%u: %s", p->path, p->line, problem);
}

/* NAME of "KIND NAME", without quotes. NULL: the header is of another kind. */
static char *name_after(char *header, const char *kind)
{
    size_t size = strlen(kind);
    if (strncmp(header, kind, size) != 0 || !isblank((uint8_t)header[size])) return NULL;
    char *name = s3_trim(header + size);
    size = strlen(name);
    if (size < 2 || strchr("\"'", name[0]) == NULL || name[size - 1] != name[0]) return name;
    name[size - 1] = '\0';
    return name + 1;
}

static void parse_header(struct parser *p, char *rest)
{
    char *header = s3_trim(strsep(&rest, "]"));
    if (strstr(header, "\u00a0") != NULL) reject_line(p, "no-break space; use a plain space");
    const char *profile = name_after(header, "profile");
    const char *services = name_after(header, "services");
    p->services = services == NULL ? "" : s3_format(p->profile->arena, "%s", services);
    p->group = "";
    p->indent = SIZE_MAX;
    if (services != NULL)
        p->section = SECTION_SERVICES;
    else if (strcmp(profile != NULL ? profile : header, p->selected) != 0)
        p->section = SECTION_SKIPPED;
    else if ((profile != NULL) == (p->file == S3_PROFILE_CONFIG))
        p->section = SECTION_PROPER;
    else
        p->section = SECTION_OTHER_FORM;
    if (p->section == SECTION_PROPER) p->has_proper_form = true;
}

static bool is_name(const char *text)
{
    for (const char *c = text; *c != '\0'; c++)
        if (!isalnum((uint8_t)*c) && strchr("_-./%@+", *c) == NULL) return false;
    return text[0] != '\0';
}

static void add_property(struct parser *p, const char *name, const char *value)
{
    struct arena *arena = p->profile->arena;
    const struct s3_property **list = &p->proper;
    if (p->section == SECTION_OTHER_FORM) list = &p->other_form;
    if (p->section == SECTION_SERVICES) list = &p->profile->services[p->file];
    struct s3_property *property = arena_get(arena, sizeof(*property));
    if (property == NULL) return;
    *property = (struct s3_property){*list, p->services, p->group, s3_format(arena, "%s", name),
                                     s3_format(arena, "%s", value)};
    *list = property;
}

/* The AWS CLI also accepts a colon after the name. */
static void parse_property(struct parser *p, char *rest, size_t indent)
{
    if (indent <= p->indent) p->group = "";
    bool in_group = p->group[0] != '\0';
    bool is_url = strncmp(rest + strcspn(rest, "=:"), "://", 3) == 0;
    const char *name = s3_trim(strsep(&rest, "=:"));
    if (rest == NULL || is_url || !is_name(name)) {
        bool continues_value = indent > p->indent && !in_group;
        if (!continues_value) reject_line(p, "expected NAME = VALUE; correct or remove the line");
        return;
    }
    const char *value = s3_trim(rest);
    if (!in_group) p->indent = indent;
    if (p->section == SECTION_NONE)
        reject_line(p, "the property is in no profile; put a line such as [default] above it");
    else if (value[0] == '\0' && !in_group)
        p->group = s3_format(p->profile->arena, "%s", name);
    else
        add_property(p, name, value);
}

static char *without_comment(char *line)
{
    line += strlen(line) - text_file_without_mark(view_of_string(line)).size; /* Of joined files. */
    for (char *c = line; *c != '\0'; c++)
        if ((*c == '#' || *c == ';') && (c == line || isspace((uint8_t)c[-1]))) *c = '\0';
    return line;
}

static void parse(struct parser *p, char *rest)
{
    for (p->line = 1; rest != NULL; p->line++) {
        char *end = rest + strcspn(rest, "\r\n");
        if (strncmp(end, "\r\n", 2) == 0) *end = ' ';
        char *line = without_comment(strsep(&rest, "\r\n"));
        size_t indent = strspn(line, " \t");
        line = s3_trim(line);
        if (line[0] == '[')
            parse_header(p, line + 1);
        else if (line[0] != '\0' && p->section != SECTION_SKIPPED)
            parse_property(p, line, indent);
    }
    p->profile->properties[p->file] = p->has_proper_form ? p->proper : p->other_form;
    p->profile->fallback[p->file] = p->has_proper_form ? p->other_form : NULL;
}

/* ---- files ----------------------------------------------------------------------------------- */

/* NULL: there is no such file. A service often inherits a HOME that its user cannot enter. */
static const char *path_of(struct arena *arena, enum s3_profile_file file)
{
    bool config = file == S3_PROFILE_CONFIG;
    const char *home = s3_environment(arena, "HOME");
    const char *path =
        s3_environment(arena, config ? "AWS_CONFIG_FILE" : "AWS_SHARED_CREDENTIALS_FILE");
    if (path != NULL && strncmp(path, "~/", 2) != 0)
        return strcmp(path, "/dev/null") == 0 ? NULL : path;
    if (home == NULL) return NULL;
    if (path != NULL) return s3_format(arena, "%s%s", home, path + 1);
    if (access(s3_format(arena, "%s/.aws", home), F_OK) != 0 && errno == EACCES) return NULL;
    return s3_format(arena, "%s/.aws/%s", home, config ? "config" : "credentials");
}

/* Returns why the file could not be read, or NULL. Only the profile stays in memory. */
static const char *read_file(struct parser *p)
{
    struct arena scratch;
    struct view text;
    const char *problem = NULL;
    arena_init(&scratch, p->profile->arena->mem, 0);
    int error = file_read_text(p->path, FILE_BYTES_MAX, &scratch, &text);
    if (error == -EILSEQ)
        problem = file_error(error);
    else if (error == 0)
        parse(p, s3_format(&scratch, "%s", (const char *)text.data));
    else if (error != -ENOENT && error != -ENOTDIR)
        problem = s3_format(p->profile->arena,
                            "%s; make it a readable, regular file of at most 64 MiB, or remove it",
                            say_errno(error));
    if (scratch.failed) problem = "out of memory";
    arena_free(&scratch);
    return problem;
}

void s3_profile_read(struct arena *arena, struct s3_profile *out)
{
    const char *selected = s3_environment(arena, "AWS_PROFILE");
    *out = (struct s3_profile){.arena = arena};
    for (enum s3_profile_file file = 0; file < S3_PROFILE_FILES; file++) {
        struct parser p = {.profile = out,
                           .file = file,
                           .path = path_of(arena, file),
                           .selected = selected == NULL ? "default" : selected,
                           .group = "",
                           .indent = SIZE_MAX};
        const char *problem = p.path == NULL ? NULL : read_file(&p);
        if (problem == NULL) continue;
        out->error = s3_format(arena, "could not read %s: %s", p.path, problem);
        break; /* This file may override the next one. */
    }
    if (arena->failed) out->error = "out of memory";
}

/* ---- values ---------------------------------------------------------------------------------- */

static const char *find(const struct s3_property *const lists[S3_PROFILE_FILES],
                        const char *services,
                        const char *group,
                        const char *name)
{
    for (enum s3_profile_file file = 0; file < S3_PROFILE_FILES; file++)
        for (const struct s3_property *at = lists[file]; at != NULL; at = at->next)
            if (strcmp(at->services, services) == 0 && strcasecmp(at->group, group) == 0 &&
                strcasecmp(at->name, name) == 0)
                return at->value;
    return NULL;
}

static const char *find_in_profile(const struct s3_profile *profile,
                                   const char *group,
                                   const char *name)
{
    const char *value = find(profile->properties, "", group, name);
    return value != NULL ? value : find(profile->fallback, "", group, name);
}

const char *s3_profile_value(const struct s3_profile *profile, const char *name)
{
    return find_in_profile(profile, "", name);
}

struct s3_profile s3_profile_for_credentials(const struct s3_profile *profile)
{
    struct s3_profile own = *profile;
    memset(own.fallback, 0, sizeof(own.fallback));
    bool has_key = s3_profile_value(&own, "aws_access_key_id") != NULL &&
                   s3_profile_value(&own, "aws_secret_access_key") != NULL;
    bool has_identity = s3_profile_value(&own, "web_identity_token_file") != NULL &&
                        s3_profile_value(&own, "role_arn") != NULL;
    return has_key || has_identity ? own : *profile;
}

const char *s3_profile_setting(const struct s3_profile *profile,
                               const char *variable,
                               const char *name)
{
    const char *value = s3_environment(profile->arena, variable);
    return value != NULL ? value : s3_profile_value(profile, name);
}

static bool is_true(const struct s3_profile *profile, const char *variable, const char *name)
{
    const char *value = s3_profile_setting(profile, variable, name);
    return value != NULL && strcasecmp(value, "true") == 0;
}

struct s3_variant s3_profile_variant(const struct s3_profile *profile)
{
    return (struct s3_variant){
        .fips = is_true(profile, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"),
        .dual_stack = is_true(profile, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"),
    };
}

const char *s3_profile_endpoint(const struct s3_profile *profile,
                                const char *service,
                                const char *variable)
{
    if (is_true(profile, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls"))
        return NULL;
    const char *url = s3_environment(profile->arena, variable);
    if (url == NULL) url = s3_environment(profile->arena, "AWS_ENDPOINT_URL");
    const char *services = s3_profile_value(profile, "services");
    if (url == NULL && services != NULL)
        url = find(profile->services, services, service, "endpoint_url");
    if (url == NULL) url = s3_profile_value(profile, "endpoint_url");
    return url != NULL ? url : find_in_profile(profile, service, "endpoint_url");
}
