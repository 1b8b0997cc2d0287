/* tier_adopt.c - `dohle tier adopt`: writes a cluster's marker to a store. */
#include <stdio.h>

#include "cli/client/talk_open.h"
#include "cli/tier/session.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "tier/marker.h"

static enum cli_exit adopt(struct cli *cli, struct session *session, struct view cluster_id)
{
    char key[IO_OBJECT_KEY_BYTES];
    if (cluster_id.size == 0)
        return (enum cli_exit)cli_fail(cli, CLI_FAILED, "the broker has not sent a cluster id");
    enum cli_exit code = cli_confirm(
        cli, "Let the cluster use this store? Records whose copies it lacks stay unreadable.");
    if (code != CLI_OK) return code;
    tier_marker_key(session->store.format, cluster_id, key);
    char text[sizeof(TIER_MARKER_TEXT) + 64];
    (void)snprintf(text, sizeof(text), TIER_MARKER_TEXT "Adopted at %lld ms since 1970.\n",
                   (long long)clock_wall_ms());
    io_object_put(session->store.objects, &session->op, key, text, (uint32_t)strlen(text));
    if (session_wait(session, 0) < 0)
        return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not write the marker: %s",
                                       session->op.error);
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_TEXT("marker", key));
        return CLI_OK;
    }
    out_text(&cli->out, "wrote the marker ");
    out_quoted(&cli->out, view_of_string(key));
    out_char(&cli->out, '\n');
    return CLI_OK;
}

static int run(struct cli *cli)
{
    struct session session = {0};
    struct talk talk;
    enum cli_exit code = session_open(cli, &session);
    if (code == CLI_OK) {
        code = talk_open(cli, &talk);
        if (code == CLI_OK) code = adopt(cli, &session, talk.metadata->cluster_id);
        talk_close(&talk);
    }
    session_close(&session);
    return (int)code;
}

static const struct cli_option options[] = {
    SESSION_OPTIONS,
    CLI_FLAG("yes", 'y', "Do not ask."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_adopt;
const struct cli_command command_tier_adopt = {
    .name = "tier adopt",
    .summary = "let a cluster use a store that lacks its remote segments",
    .arguments = "--config FILE|--tier URL [--yes]",
    .about = "Brokers refuse a store that has neither the cluster's marker nor its recent copies. "
             "This writes the marker, after which they copy to the store and delete local "
             "segments. Do not use it on a volume that is just not mounted.",
    .options = options,
    .run = run,
    .examples = "dohle tier adopt --config server.properties",
};
