/* problemc.c - compiles schema/problems.json into C.
 *
 *   problemc SCHEMA_DIR OUTPUT_DIR
 *
 * Writes OUTPUT_DIR/problems.h (enum problem and the SEE_ macros) and OUTPUT_DIR/problems.c (the
 * table of core/problem.h).
 */
#include <ctype.h>
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "output.h"

static const char *text_of(struct json_object *entry, const char *key)
{
    struct json_object *value = NULL;
    if (!json_object_object_get_ex(entry, key, &value)) {
        fprintf(stderr, "problemc: an entry has no %s: %s\n", key,
                json_object_to_json_string(entry));
        exit(1);
    }
    return json_object_get_string(value);
}

static void check(struct json_object *problems)
{
    const char *previous = "";
    for (size_t i = 0; i < json_object_array_length(problems); i++) {
        struct json_object *entry = json_object_array_get_idx(problems, i);
        const char *name = text_of(entry, "name"), *severity = text_of(entry, "severity");
        const char *fault = NULL;
        if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz-")] != '\0' || strchr(name, '-') == NULL)
            fault = "the name must be lower-case words with hyphens between them";
        else if (strcmp(previous, name) >= 0)
            fault = "the rows must be in the order of their names";
        else if (strcmp(severity, "error") != 0 && strcmp(severity, "note") != 0)
            fault = "the severity must be error or note";
        else if (strncmp(text_of(entry, "command"), "dohle ", strlen("dohle ")) != 0)
            fault = "the command must begin with dohle";
        if (fault != NULL) {
            fprintf(stderr, "problemc: %s: %s\n", name, fault);
            exit(1);
        }
        previous = name;
    }
}

static void write_identifier(FILE *out, const char *prefix, const char *name)
{
    fputs(prefix, out);
    for (const char *at = name; *at != '\0'; at++)
        fputc(*at == '-' ? '_' : toupper((unsigned char)*at), out);
}

static void write_header(FILE *out, struct json_object *problems)
{
    fputs("/* problems.h - made by tools/problemc from schema/problems.json. */\n#pragma once\n\n"
          "enum problem {\n",
          out);
    for (size_t i = 0; i < json_object_array_length(problems); i++) {
        write_identifier(out, "    PROBLEM_",
                         text_of(json_object_array_get_idx(problems, i), "name"));
        fputs(",\n", out);
    }
    fputs("    PROBLEM_COUNT\n};\n\n/* The end of a message about the problem. */\n", out);
    for (size_t i = 0; i < json_object_array_length(problems); i++) {
        const char *name = text_of(json_object_array_get_idx(problems, i), "name");
        write_identifier(out, "#define SEE_", name);
        fprintf(out, " \"; see `dohle help %s`\"\n", name);
    }
}

static void write_table(FILE *out, struct json_object *problems)
{
    static const char *const texts[] = {"name", "summary", "meaning", "risk", "repair", "command"};
    fputs("/* problems.c - made by tools/problemc from schema/problems.json. */\n"
          "#include \"core/problem.h\"\n\n"
          "const struct problem_def problem_defs[PROBLEM_COUNT] = {\n",
          out);
    for (size_t i = 0; i < json_object_array_length(problems); i++) {
        struct json_object *entry = json_object_array_get_idx(problems, i);
        write_identifier(out, "    {.see = SEE_", text_of(entry, "name"));
        write_identifier(out, ", .severity = SEVERITY_", text_of(entry, "severity"));
        for (size_t k = 0; k < sizeof(texts) / sizeof(texts[0]); k++) {
            fprintf(out, ",\n     .%s = ", texts[k]);
            emit_string(out, text_of(entry, texts[k]));
        }
        fputs("},\n", out);
    }
    fputs("};\n", out);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        fputs("usage: problemc SCHEMA_DIR OUTPUT_DIR\n", stderr);
        return 2;
    }
    char path[4096];
    if (snprintf(path, sizeof(path), "%s/problems.json", argv[1]) >= (int)sizeof(path)) return 1;
    struct json_object *root = json_object_from_file(path), *problems = NULL;
    if (root == NULL || !json_object_object_get_ex(root, "problems", &problems)) {
        fprintf(stderr, "problemc: %s: %s\n", path, json_util_get_last_err());
        return 1;
    }
    check(problems);
    struct output header = output_open("%s/problems.h", argv[2]);
    write_header(header.file, problems);
    output_close(&header);
    struct output table = output_open("%s/problems.c", argv[2]);
    write_table(table.file, problems);
    output_close(&table);
    json_object_put(root);
    return 0;
}
