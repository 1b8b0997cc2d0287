/* cub.c - `cub kafka-ready BROKERS SECONDS` of Confluent's images: waits for that many brokers. */
#include "cli/scripts/script.h"
#include "sys/clock.h"

#define POLL_MS 200

static int await_brokers(struct script *script, int64_t expected, int64_t deadline_ms)
{
    struct talk *talk = &script->talk;
    int code = talk_connect(talk, true);
    if (code != CLI_OK) return code;
    int32_t count = talk->metadata->brokers.count;
    while (count < expected && clock_now_ms() < deadline_ms) {
        talk_pause(talk, POLL_MS);
        talk->timeout_ms = (int)MAX(clock_left_ms(deadline_ms), POLL_MS);
        count = talk_renew(talk) ? talk->metadata->brokers.count : 0;
    }
    if (count >= expected) return CLI_OK;
    return cli_fail(script->cli, CLI_FAILED, "expected %lld brokers, but found only %d",
                    (long long)expected, count);
}

static int run(struct script *script)
{
    int64_t expected, seconds;
    if (script->word_count != 2 ||
        !config_parse_int64(view_of_string(script->words[0]), &expected) ||
        !config_parse_int64(view_of_string(script->words[1]), &seconds) || seconds < 0 ||
        seconds > INT32_MAX / 1000)
        return cli_fail(script->cli, CLI_USAGE,
                        "usage: cub kafka-ready -b HOST:PORT [-c FILE] BROKERS SECONDS");
    if (script_has(script, "security_protocol"))
        cli_warn(script->cli,
                 "-s has no effect without ZooKeeper; set security.protocol in the file of -c");
    script_pass_timeout(script, seconds * 1000);
    int code = script_configure(script, NULL);
    if (code == CLI_OK) code = await_brokers(script, expected, clock_now_ms() + seconds * 1000);
    talk_close(&script->talk);
    return code;
}

static const struct script_option options[] = {
    {"kafka-ready",             SCRIPT_ACTION,  NULL, NULL                                                       },
    {"bootstrap_broker_list,b", SCRIPT_VALUE,   NULL, "--bootstrap="                                             },
    {"config,c",                SCRIPT_VALUE,   NULL, "--client-config="                                         },
    {"security_protocol,s",     SCRIPT_VALUE,   NULL, NULL                                                       },
    {"zookeeper_connect,z",     SCRIPT_VALUE,   NULL, NULL                                                       },
    {"zk-ready",                SCRIPT_REFUSED, NULL, "there is no ZooKeeper; use `cub kafka-ready -b HOST:PORT`"},
    {NULL,                      SCRIPT_FLAG,    NULL, NULL                                                       },
};

const struct script_command script_cub = {
    .name = "cub",
    .instead = "ready",
    .options = options,
    .subcommands = true,
    .own_options_only = true,
    .words_max = 2,
    .run = run,
};
