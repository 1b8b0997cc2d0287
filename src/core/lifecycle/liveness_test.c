/* liveness_test.c - what is evidence, and what it takes for a verdict. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/lifecycle/liveness.h"

#define INTERVAL_MS 250

/* Each letter is an event, in the order of enum link_event. A digit is a check after one interval,
 * with so many retransmissions. */
static enum peer_state evidence_after(const char *history)
{
    static const char letters[] = "RAEX";
    struct liveness_link link = {.interval_ms = INTERVAL_MS};
    int64_t now_ms = 1;
    for (const char *at = history; *at != '\0'; at++) {
        const char *letter = strchr(letters, *at);
        if (letter != NULL)
            liveness_link_event(&link, (enum link_event)(letter - letters), now_ms);
        else if (link.state == LINK_DOUBTED)
            liveness_link_check(&link, (uint32_t)(*at - '0'), now_ms += INTERVAL_MS);
    }
    return liveness_link_evidence(&link);
}

static void only_the_kernel_gives_evidence(void **state)
{
    static const struct {
        const char *name, *history;
        enum peer_state evidence;
    } rows[] = {
        {"an address that never responded",     "XAE99X",          PEER_UNCONFIRMED},
        {"a crash",                             "AREX",            PEER_REFUSING   },
        {"one more connection during the exit", "AREAEX",          PEER_REFUSING   },
        {"a refusal, and then no answer",       "AREX00000000000", PEER_REFUSING   },
        {"a restart",                           "AREXA",           PEER_REACHED    },
        {"a lost machine",                      "ARE35",           PEER_SILENT     },
        {"a machine that returns",              "ARE35A",          PEER_REACHED    },
        {"a forgotten connection",              "ARE3A5",          PEER_REACHED    },
        {"a new connection is pending",         "ARE9",            PEER_REACHED    },
        {"packet loss",                         "ARE12012",        PEER_REACHED    },
        {"a pause, or a proxy",                 "AREAEAEA",        PEER_REACHED    },
        {"a slow lookup or connect",            "ARE00000000000",  PEER_UNCONFIRMED},
    };
    for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (evidence_after(rows[i].history) != rows[i].evidence) fail_msg("%s", rows[i].name);
}

static void a_verdict_needs_two_observers_and_no_veto(void **state)
{
    enum obstacle { NONE, SUSPECT, MISJUDGED, UNCLEAN };
    static const struct {
        const char *name;
        int64_t unheard_ms, disconnected_ms;
        uint32_t reached, unconfirmed, refusing, silent;
        enum obstacle obstacle;
        enum liveness_verdict verdict;
    } rows[] = {
        {"a crash",                 250,  250,  0, 0, 2, 0, NONE,      LIVENESS_CRASHED },
        {"it may still reconnect",  900,  249,  0, 0, 2, 0, NONE,      LIVENESS_UNPROVEN},
        {"a vanished address",      1700, 1700, 0, 0, 1, 1, NONE,      LIVENESS_CRASHED },
        {"a lost machine",          1250, 0,    0, 0, 0, 2, NONE,      LIVENESS_SILENT  },
        {"others have no evidence", 1250, 0,    0, 3, 0, 2, NONE,      LIVENESS_SILENT  },
        {"a blocked port",          1249, 0,    0, 0, 0, 5, NONE,      LIVENESS_UNPROVEN},
        {"the same, and a reset",   1249, 900,  0, 0, 0, 5, NONE,      LIVENESS_UNPROVEN},
        {"a port that refuses",     1249, 0,    0, 0, 5, 0, NONE,      LIVENESS_UNPROVEN},
        {"one refusal",             8000, 8000, 0, 4, 1, 0, NONE,      LIVENESS_UNPROVEN},
        {"one silence",             8000, 0,    0, 4, 0, 1, NONE,      LIVENESS_UNPROVEN},
        {"a veto of refusals",      8000, 8000, 1, 0, 5, 0, NONE,      LIVENESS_UNPROVEN},
        {"a veto of silence",       8000, 0,    1, 0, 0, 5, NONE,      LIVENESS_UNPROVEN},
        {"a pause",                 8000, 0,    2, 0, 0, 0, NONE,      LIVENESS_UNPROVEN},
        {"another suspect",         8000, 8000, 0, 0, 2, 0, SUSPECT,   LIVENESS_UNPROVEN},
        {"a recent mistake",        8000, 0,    0, 0, 0, 2, MISJUDGED, LIVENESS_UNPROVEN},
        {"an unclean election",     8000, 8000, 0, 0, 2, 0, UNCLEAN,   LIVENESS_UNPROVEN},
    };
    for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct liveness_facts facts = {
            .interval_ms = INTERVAL_MS,
            .unheard_ms = rows[i].unheard_ms,
            .disconnected_ms = rows[i].disconnected_ms,
            .observers = {rows[i].reached, rows[i].unconfirmed, rows[i].refusing, rows[i].silent},
            .has_other_suspect = rows[i].obstacle == SUSPECT,
            .was_misjudged = rows[i].obstacle == MISJUDGED,
            .risks_unclean_election = rows[i].obstacle == UNCLEAN,
        };
        if (liveness_judge(&facts) != rows[i].verdict) fail_msg("%s", rows[i].name);
    }
}

static void a_broker_with_unreplicated_records_must_have_exited(void **state)
{
    static const struct {
        enum liveness_proof proof;
        enum peer_state evidence;
        bool has_exited;
        enum liveness_verdict verdict;
    } rows[] = {
        {LIVENESS_EXIT,    PEER_SILENT,   false, LIVENESS_UNPROVEN},
        {LIVENESS_EXIT,    PEER_REFUSING, false, LIVENESS_UNPROVEN},
        {LIVENESS_EXIT,    PEER_REACHED,  true,  LIVENESS_UNPROVEN},
        {LIVENESS_EXIT,    PEER_SILENT,   true,  LIVENESS_SILENT  },
        {LIVENESS_EXIT,    PEER_REFUSING, true,  LIVENESS_CRASHED },
        {LIVENESS_REFUSAL, PEER_SILENT,   false, LIVENESS_UNPROVEN},
        {LIVENESS_REFUSAL, PEER_REFUSING, false, LIVENESS_CRASHED },
    };
    for (uint32_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct liveness_facts facts = {.interval_ms = INTERVAL_MS,
                                       .unheard_ms = 8000,
                                       .proof = rows[i].proof,
                                       .has_exited = rows[i].has_exited};
        facts.observers[rows[i].evidence] = 2;
        if (liveness_judge(&facts) != rows[i].verdict) fail_msg("row %u", i);
    }
}

static void a_broker_is_not_isolated_from_a_quorum_that_cannot_exist(void **state)
{
    struct peer_summary peers = {.count = 2, .silent_count = 2};
    assert_int_equal(reachability_isolation(&peers), ISOLATION_FULL);
    peers.voters_refuse = true;
    assert_int_equal(reachability_isolation(&peers), ISOLATION_NONE);
    peers.reports_fenced = true; /* The refusals came from a firewall. */
    assert_int_equal(reachability_isolation(&peers), ISOLATION_FULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_kernel_gives_evidence),
        cmocka_unit_test(a_verdict_needs_two_observers_and_no_veto),
        cmocka_unit_test(a_broker_with_unreplicated_records_must_have_exited),
        cmocka_unit_test(a_broker_is_not_isolated_from_a_quorum_that_cannot_exist),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
