/* s3_profile.c - see s3_profile.h. */
#include "io/posix/object/s3_profile.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "io/posix/object/s3_text.h"
#include "sys/file.h"

enum { FILE_BYTES_MAX = 1024 * 1024 };

/* "[KIND SECTION]", then "NAME = value", which is indented below "GROUP =" if there is a group. */
struct wanted {
    const char *kind, *section, *group, *name;
};

static bool is_section(char *header, const struct wanted *wanted)
{
    char *name = s3_trim(strsep(&header, "]"));
    size_t size = strlen(wanted->kind);
    if (strncmp(name, wanted->kind, size) == 0 && isblank((uint8_t)name[size]))
        name = s3_trim(name + size);
    else if (strcmp(wanted->kind, "profile") != 0)
        return false;
    return strcmp(name, wanted->section) == 0;
}

static char *without_comment(char *line)
{
    if (strncmp(line, "\xef\xbb\xbf", 3) == 0) line += 3;
    for (char *c = line; *c != '\0'; c++)
        if ((*c == '#' || *c == ';') && (c == line || isspace((uint8_t)c[-1]))) *c = '\0';
    return line;
}

static const char *find_in_text(char *rest, const struct wanted *wanted)
{
    bool inside = false;
    const char *group = "";
    size_t group_indent = 0;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        line = without_comment(line);
        size_t indent = strspn(line, " \t");
        line = s3_trim(line);
        if (line[0] == '\0') continue;
        if (indent <= group_indent || line[0] == '[') group = "";
        if (line[0] == '[') inside = is_section(line + 1, wanted);
        const char *name = s3_trim(strsep(&line, "="));
        if (!inside || line == NULL) continue;
        const char *value = s3_trim(line);
        if (value[0] == '\0' && group[0] == '\0') {
            group = name;
            group_indent = indent;
        } else if (strcasecmp(group, wanted->group) == 0 && strcasecmp(name, wanted->name) == 0) {
            return value;
        }
    }
    return NULL;
}

static const char *find(struct arena *arena, const struct wanted *wanted)
{
    static const char *const variables[] = {"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"};
    static const char *const names[] = {"credentials", "config"};
    const char *home = s3_environment("HOME");
    const char *value = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(names) && value == NULL; i++) {
        const char *path = s3_environment(variables[i]);
        if (path == NULL && home != NULL) path = s3_format(arena, "%s/.aws/%s", home, names[i]);
        struct view text;
        if (path != NULL && file_read_all(path, FILE_BYTES_MAX, arena, &text) == 0)
            value = find_in_text(s3_format(arena, "%s", (const char *)text.data), wanted);
    }
    return value;
}

const char *s3_profile_value(struct arena *arena, const char *name)
{
    const char *profile = s3_environment("AWS_PROFILE");
    return find(arena,
                &(struct wanted){"profile", profile == NULL ? "default" : profile, "", name});
}

const char *s3_profile_endpoint(struct arena *arena, const char *service, const char *variable)
{
    const char *url = s3_environment(variable);
    if (url == NULL) url = s3_environment("AWS_ENDPOINT_URL");
    if (url != NULL) return url;
    const char *ignore = s3_environment("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS");
    if (ignore == NULL) ignore = s3_profile_value(arena, "ignore_configured_endpoint_urls");
    if (ignore != NULL && strcasecmp(ignore, "true") == 0) return NULL;
    const char *services = s3_profile_value(arena, "services");
    if (services != NULL)
        url = find(arena, &(struct wanted){"services", services, service, "endpoint_url"});
    return url != NULL ? url : s3_profile_value(arena, "endpoint_url");
}
