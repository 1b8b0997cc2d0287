/* storage.c - kafka-storage: `dohle format`, and a summary of the log directories. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/node/start.h"
#include "cli/scripts/script.h"
#include "sys/file.h"

#define META_FILE_BYTES 65536

extern const struct cli_command command_format;

struct survey {
    const char *directories, *problems; /* A line for each. */
    int directory_count, problem_count;
    struct properties first; /* The first meta.properties. */
};

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static int compare_properties(const void *a, const void *b)
{
    return view_compare(((const struct property *)a)->name, ((const struct property *)b)->name);
}

/* Returns the problem of this directory, or NULL. */
static const char *examine(struct script *script, const char *path, struct survey *survey)
{
    struct properties meta = {0};
    struct stat status;
    struct view text;
    uint32_t line;
    if (stat(path, &status) != 0) return "does not exist";
    if (!S_ISDIR(status.st_mode)) return "is not a directory";
    survey->directories = script_format(script, "%s  %s\n", survey->directories, path);
    survey->directory_count++;
    int result = file_read_all(script_format(script, "%s/meta.properties", path), META_FILE_BYTES,
                               &script->arena, &text);
    if (result == -ENOENT) return "is not formatted.";
    if (result != 0 || properties_parse(&meta, text, &script->arena, &line) != PROPERTIES_OK ||
        meta.count == 0)
        return "has an unreadable meta.properties.";
    if (survey->first.count == 0) survey->first = meta;
    bool same = view_equal(script_property(&meta, "cluster.id", NULL),
                           script_property(&survey->first, "cluster.id", NULL)) &&
                view_equal(script_property(&meta, "node.id", NULL),
                           script_property(&survey->first, "node.id", NULL));
    return same ? NULL : "belongs to another cluster or node.";
}

static int print_info(struct script *script, struct settings *settings)
{
    struct survey survey = {.directories = "", .problems = ""};
    struct properties *meta = &survey.first;
    struct out *out = script->out;
    qsort((void *)settings->log_dirs, settings->log_dir_count, sizeof(*settings->log_dirs),
          compare_paths);
    for (uint32_t i = 0; i < settings->log_dir_count; i++) {
        const char *problem = examine(script, settings->log_dirs[i], &survey);
        if (problem == NULL) continue;
        survey.problems =
            script_format(script, "%s  %s %s\n", survey.problems, settings->log_dirs[i], problem);
        survey.problem_count++;
    }
    if (survey.directory_count > 0)
        out_format(out, "Found log director%s:\n%s\n", survey.directory_count == 1 ? "y" : "ies",
                   survey.directories);
    if (meta->count > 0) qsort(meta->items, meta->count, sizeof(*meta->items), compare_properties);
    for (uint32_t i = 0; i < meta->count; i++)
        out_format(out, "%s%s=%s%s", i == 0 ? "Found metadata: {" : ", ",
                   script_shown(script, meta->items[i].name),
                   script_shown(script, meta->items[i].value), i + 1 == meta->count ? "}\n\n" : "");
    if (survey.problem_count == 0) return CLI_OK;
    out_format(out, "Found problem%s:\n%s\n", survey.problem_count == 1 ? "" : "s",
               survey.problems);
    return CLI_FAILED;
}

static int info(struct script *script)
{
    struct settings settings = {0};
    struct say_levels levels;
    struct say say = {.fd = STDERR_FILENO, .levels = &levels};
    say_levels_init(&levels, SAY_WARN);
    struct settings_source source = {.file = script_value(script, "config")};
    int code = (int)start_load_settings(script->cli, source, &settings, &script->arena, &say);
    if (code == CLI_OK) code = print_info(script, &settings);
    settings_close(&settings);
    return code;
}

static int run(struct script *script)
{
    if (!script_does(script, "random-uuid") && !script_requires(script, "config")) return CLI_USAGE;
    if (script_does(script, "info")) return info(script);
    int code = script_become(script, &command_format);
    return code == CLI_OK ? command_format.run(script->cli) : code;
}

static const struct script_option options[] = {
    {"format",                   SCRIPT_ACTION, NULL,          NULL                      },
    {"info",                     SCRIPT_ACTION, NULL,          NULL                      },
    {"random-uuid",              SCRIPT_ACTION, NULL,          "--random-uuid"           },
    {"config,c",                 SCRIPT_VALUE,  "format,info", "--config="               },
    {"cluster-id,t",             SCRIPT_VALUE,  "format",      "--cluster-id="           },
    {"ignore-formatted,g",       SCRIPT_FLAG,   "format",      "--ignore-formatted"      },
    {"standalone,s",             SCRIPT_FLAG,   "format",      "--standalone"            },
    {"initial-controllers,I",    SCRIPT_VALUE,  "format",      "--initial-controllers="  },
    {"no-initial-controllers,N", SCRIPT_FLAG,   "format",      "--no-initial-controllers"},
    {"release-version,r",        SCRIPT_VALUE,  "format",      "--release-version="      },
    {"feature,f",                SCRIPT_VALUES, "format",      "--feature="              },
    {"add-scram,S",              SCRIPT_VALUES, "format",      "--add-scram="            },
    {NULL,                       SCRIPT_FLAG,   NULL,          NULL                      },
};

const struct script_command script_storage = {
    .name = "kafka-storage",
    .class_name = "StorageTool",
    .instead = "format",
    .options = options,
    .subcommands = true,
    .own_options_only = true,
    .run = run,
};
