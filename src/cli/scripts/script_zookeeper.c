/* script_zookeeper.c - --zookeeper stands for the node beside the script. See script.h.
 *
 * That is the server of `dohle run`, or else the node that `dohle ready` would ask. ZooKeeper's
 * address says nothing about the broker's, so without such a node the option is refused. */
#include <stdlib.h>
#include <unistd.h>

#include "cli/client/ask.h"
#include "cli/scripts/script.h"
#include "sys/clock.h"

#define POLL_MS          100
#define HTTP_OK          200
#define HTTP_UNAVAILABLE 503

/* The option that names ZooKeeper, or NULL. */
static const char *zookeeper_option(const struct script *script)
{
    static const char *const names[] = {"zookeeper", "zookeeper_connect", "authorizer-properties"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        if (script_has(script, names[i])) return names[i];
    return NULL;
}

/* Waits for a node that is starting. NULL: none runs here. */
static const char *ask_for_address(struct script *script)
{
    struct ask_target target;
    struct out body;
    if (!ask_default(&target)) return NULL;
    int64_t deadline_ms = clock_now_ms() + (int64_t)SCRIPT_TIMEOUT_S * 1000;
    out_init(&body, script->cli->mem);
    int status = ask_get(&target, "/address", &body);
    while (status == HTTP_UNAVAILABLE && clock_now_ms() < deadline_ms) {
        usleep(POLL_MS * 1000);
        out_reset(&body);
        status = ask_get(&target, "/address", &body);
    }
    const char *address =
        status == HTTP_OK ? script_string(script, config_trim(out_so_far(&body))) : NULL;
    out_free(&body);
    return address;
}

int script_replace_zookeeper(struct script *script)
{
    const char *option = zookeeper_option(script), *text,
               *instead = script->command->own_options_only ? "-b" : "--bootstrap-server";
    if (option == NULL) return CLI_OK;
    if (script_has(script, "bootstrap-server") || script_has(script, "bootstrap_broker_list") ||
        script_has(script, "bootstrap-controller") || script_has(script, "b"))
        return cli_fail(script->cli, CLI_USAGE, "there is no ZooKeeper; remove --%s, and keep %s",
                        option, instead);
    const char *address = getenv("DOHLE_CONTROL") != NULL ? getenv("DOHLE_BOOTSTRAP") : NULL;
    bool under_run = address != NULL;
    if (!under_run) address = ask_for_address(script);
    if (address == NULL)
        return cli_fail(
            script->cli, CLI_USAGE,
            "there is no ZooKeeper, and no broker runs here; replace --%s with %s and a broker's address",
            option, instead);
    for (int at = 0; (text = script_next(script, "authorizer-properties", &at)) != NULL;)
        if (strncmp(text, "zookeeper.connect=", strlen("zookeeper.connect=")) != 0)
            cli_warn(script->cli, "the authorizer property %.*s has no effect",
                     (int)strcspn(text, "="), text);
    cli_warn(script->cli, "there is no ZooKeeper, so --%s stands for the broker at %s", option,
             address);
    /* Under `dohle run`, the variables also name the file with the login. */
    if (!under_run) script_pass(script, "--bootstrap=%s", address);
    return CLI_OK;
}
