/* provision_format.c - see provision_format.h. */
#include "broker/provision/provision_format.h"

#include <stdio.h>

#include "broker/node/directories.h"
#include "broker/raft/raft_format.h"
#include "core/config.h"

static bool note_entry(void *context, const char *name)
{
    (void)name;
    *(bool *)context = true;
    return false;
}

/* Will this format leave the metadata log as it is? */
static bool keeps_metadata_log(const struct provision_format *format)
{
    const struct node_options *options = &format->options;
    const char *path = options->log_dirs[options->metadata_dir];
    struct log_meta meta;
    bool has_files = false;
    char log[DISK_PATH_MAX];
    if (format->identity.lost_count > 0) return true;
    if (snprintf(log, sizeof(log), "%s/" QUORUM_TOPIC "-0", path) < (int)sizeof(log))
        (void)io_disk_list(options->io, log, note_entry, &has_files);
    return has_files && format->ignore_formatted &&
           log_meta_read(options->io, path, &meta) == LOG_META_OK;
}

static bool is_initial_voter(const struct node_options *options)
{
    for (uint32_t i = 0; i < options->format->voter_count; i++)
        if (options->format->voters[i].id == options->node_id) return true;
    return false;
}

static enum provision_format_verdict choose_quorum(struct provision_format *format)
{
    struct node_options *options = &format->options;
    enum provision_format_mode mode = format->mode;
    bool names_others = options->quorum == NODE_QUORUM_JOIN;
    struct view voters =
        config_list(options->setting(options->setting_context, VIEW("controller.quorum.voters")));
    if (config_list_next(&voters, &(struct view){0})) {
        options->quorum = NODE_QUORUM_STATIC;
        return mode == FORMAT_MODE_NONE || mode == FORMAT_MODE_JOIN ? FORMAT_ALLOWED
                                                                    : FORMAT_E_STATIC_QUORUM;
    }
    if (mode == FORMAT_MODE_INITIAL) {
        options->quorum = NODE_QUORUM_INITIAL;
        return is_initial_voter(options) != options->broker_only ? FORMAT_ALLOWED
                                                                 : FORMAT_E_INITIAL_ROLE;
    }
    if (mode == FORMAT_MODE_STANDALONE) {
        if (options->broker_only) return FORMAT_E_NOT_CONTROLLER;
        /* A voter that has lost its disk would become a second, empty cluster with the same id. */
        if (names_others && !format->may_name_others && !keeps_metadata_log(format))
            return FORMAT_E_SECOND_CLUSTER;
        options->quorum = NODE_QUORUM_STANDALONE;
        return FORMAT_ALLOWED;
    }
    if (mode == FORMAT_MODE_NONE && format->identity.lost_count > 0) return FORMAT_ALLOWED;
    if (mode == FORMAT_MODE_NONE && !options->broker_only) return FORMAT_E_MODE_NEEDED;
    return names_others ? FORMAT_ALLOWED : FORMAT_E_NOTHING_TO_JOIN;
}

enum provision_format_verdict provision_format_plan(struct provision_format *format)
{
    assert(format->options.cluster_id != NULL);
    format->identity_result = lost_identity_diagnose(&format->options, &format->identity);
    /* The format itself reports a directory that cannot be read. */
    if (format->identity.lost_count > 0 && format->identity_result != LOST_IDENTITY_RESTORABLE)
        return FORMAT_E_IDENTITY;
    return choose_quorum(format);
}

int provision_format_run(struct provision_format *format)
{
    const struct node_options *options = &format->options;
    if (format->identity.lost_count == 0)
        return directories_format_all(options, format->ignore_formatted, format->formatted);
    /* An empty directory beside these may be a disk that is not mounted, so it stays as it is. */
    int result = lost_identity_restore(options, &format->identity);
    if (result != 0)
        say(options->say, SAY_ERROR, SAY_IN_NODE, "could not restore meta.properties: %s",
            say_errno(result));
    return result;
}
