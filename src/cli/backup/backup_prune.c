/* backup_prune.c - `dohle backup prune`: deletes old restore points, and what only they need.
 *
 * A partition's start never falls, and a generation never returns. So of the earlier objects, the
 * later restore points need only those that the oldest remaining one needs. */
#include <stdlib.h>

#include "base/sort.h"
#include "cli/backup/archive_source.h"
#include "cli/backup/backup_verify.h"
#include "cli/timestamp.h"
#include "sys/clock.h"

struct prune {
    struct archive *archive;
    struct arena arena, scratch;
    const struct archive_entry *oldest; /* That remains. */
    BACKUP_LIST(struct view) needed;    /* Names. */
    struct archive_listing unneeded;
    uint64_t size_bytes;
};

static int compare_names(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

static void keep(struct prune *prune, struct view name)
{
    name = backup_copy(&prune->arena, name);
    *BACKUP_ADD(&prune->arena, prune->needed) = name;
}

static void keep_data(struct prune *prune,
                      const struct backup_state *state,
                      const struct backup_manifest *manifest)
{
    uint32_t before = prune->needed.count;
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            if (backup_chunk_owner(state, chunk) == NULL) continue;
            keep(prune, object->name);
            break;
        }
    if (prune->needed.count > before) keep(prune, manifest->name);
}

/* Fails unless the manifests that stay cover all of the oldest restore point. */
static bool find_needed(struct prune *prune)
{
    struct archive *archive = prune->archive;
    struct backup_manifest manifest;
    struct backup_state state;
    if (archive_read_manifest(archive, prune->oldest->name, &prune->scratch, &manifest) !=
            ARCHIVE_OK ||
        archive_read_state(archive, &manifest, &prune->arena, &state) != ARCHIVE_OK)
        return false;
    keep(prune, manifest.state);
    keep(prune, manifest.state_base);
    for (struct archive_entry *entry = archive->entries.items; entry < prune->oldest; entry++) {
        arena_reset(&prune->scratch);
        enum archive_result result =
            archive_read_manifest(archive, entry->name, &prune->scratch, &manifest);
        if (result == ARCHIVE_FAILED) return false;
        uint32_t before = prune->needed.count;
        if (result == ARCHIVE_OK) keep_data(prune, &state, &manifest);
        entry->is_unneeded = prune->needed.count == before;
    }
    sort_items(prune->needed.items, prune->needed.count, sizeof(struct view), compare_names);
    return archive_source_copy(&(struct archive_source){archive, prune->oldest, .state = &state},
                               NULL) == COPY_OK;
}

static bool find_unneeded(struct prune *prune)
{
    static const char *const directories[] = {"manifests/", "states/", "data/", "pruned/"};
    struct archive_listing *listing = &prune->unneeded;
    uint32_t count = 0;
    listing->arena = &prune->arena;
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++)
        if (!archive_list(prune->archive, directories[i], 0, listing)) return false;
    backup_foreach (object, listing->objects) {
        int64_t sequence = archive_sequence(object->name);
        if (sequence < 0 || sequence >= prune->oldest->sequence ||
            bsearch(&object->name, prune->needed.items, prune->needed.count, sizeof(struct view),
                    compare_names) != NULL)
            continue;
        prune->size_bytes += object->size_bytes;
        listing->objects.items[count++] = *object;
    }
    listing->objects.count = count;
    return true;
}

static int compare_entry(const void *name, const void *entry)
{
    return view_compare(*(const struct view *)name, ((const struct archive_entry *)entry)->name);
}

static bool is_current(const struct archive *archive, struct view name)
{
    return bsearch(&name, archive->entries.items, archive->entries.count,
                   sizeof(struct archive_entry), compare_entry) != NULL;
}

/* The mark comes first, so that an interrupted prune leaves no incomplete restore point. Current
 * manifests come last, so that a superseded one never takes the place of one of them. */
static bool delete_unneeded(struct prune *prune)
{
    struct archive *archive = prune->archive;
    char mark[ARCHIVE_NAME_BYTES];
    (void)snprintf(mark, sizeof(mark), "pruned/%012lld-%016llx", (long long)prune->oldest->sequence,
                   (unsigned long long)io_random(archive->io, IO_RANDOM_IDS));
    if (prune->oldest->sequence > archive->pruned &&
        !archive_put(archive, view_of_string(mark), VIEW("\n")))
        return false;
    backup_foreach (object, prune->unneeded.objects)
        if (!is_current(archive, object->name) && !archive_delete(archive, object->name))
            return false;
    backup_foreach (object, prune->unneeded.objects)
        if (is_current(archive, object->name) && !archive_delete(archive, object->name))
            return false;
    return true;
}

static int plan_and_delete(struct prune *prune)
{
    struct cli *cli = prune->archive->cli;
    char time[BACKUP_TIME_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    uint32_t points = 0;
    if (!find_needed(prune) || !find_unneeded(prune))
        return cli_fail(cli, CLI_FAILED, "nothing was deleted");
    backup_foreach (entry, prune->archive->entries)
        points += entry < prune->oldest && entry->is_point;
    out_format(
        &cli->out,
        "oldest restore point to keep: %lld at %s\nto delete: restore points %u, objects %u (%s)\n",
        (long long)prune->oldest->sequence, backup_time_text(prune->oldest->time_ms, time), points,
        prune->unneeded.objects.count, client_bytes_text(prune->size_bytes, bytes));
    if (cli_has(cli, "dry-run") || points + prune->unneeded.objects.count == 0) return CLI_OK;
    enum cli_exit code = cli_confirm(cli, "Delete them?");
    if (code != CLI_OK) return code;
    if (!cli_has(cli, "no-verify") && !backup_verify_from(prune->archive, prune->oldest))
        return cli_fail(
            cli, CLI_FAILED,
            "nothing was deleted; keep only intact points with a later --before, or use --no-verify");
    if (!delete_unneeded(prune))
        return cli_fail(cli, CLI_FAILED,
                        "the prune is not complete; the same command continues it");
    out_text(&cli->out, "deleted\n");
    return CLI_OK;
}

static int run_on(struct archive *archive)
{
    struct cli *cli = archive->cli;
    struct prune prune = {.archive = archive};
    int64_t now_ms = clock_wall_ms();
    int64_t time_ms = 0;
    if (!timestamp_parse_instant(cli_value(cli, "before"), now_ms, &time_ms) || time_ms > now_ms)
        return cli_fail(cli, CLI_USAGE,
                        "--before must be a time in the past, such as -30d or 2026-11-30");
    /* It stops at the first later point, in case a clock was wrong. */
    backup_foreach (entry, archive->entries) {
        if (!entry->is_point) continue;
        if (prune.oldest == NULL || entry->time_ms <= time_ms) prune.oldest = entry;
        if (entry->time_ms > time_ms) break;
    }
    assert(prune.oldest != NULL);
    arena_init(&prune.arena, cli->mem, 0);
    arena_init(&prune.scratch, cli->mem, 0);
    int code = plan_and_delete(&prune);
    arena_free(&prune.arena);
    arena_free(&prune.scratch);
    return code;
}

static int run(struct cli *cli)
{
    if (!cli_has(cli, "before")) return cli_fail(cli, CLI_USAGE, "--before TIME is required");
    return archive_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {
    CLI_OPTION("before", 0, "TIME", "The earliest time that must stay restorable, such as -30d."),
    CLI_FLAG("dry-run", 0, "Only show what would be deleted."),
    CLI_FLAG("no-verify", 0, "Do not read and check the records that stay."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    ARCHIVE_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_backup_prune;
const struct cli_command command_backup_prune = {
    .name = "backup prune",
    .summary = "delete an archive's old restore points",
    .arguments = "ARCHIVE --before TIME",
    .about =
        "Keeps the latest restore point at or before TIME, all later ones, and every record that "
        "they need. It deletes nothing if any of that is damaged. A backup may run at the same time.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .destructive = true,
    .examples = "# Keep the last 30 days restorable.\n"
                "dohle backup prune /srv/backup --before -30d",
};
