/* formation_test.c - the decision to format an empty voter, as a table. */
#include "test/rig/core.h"

#include "core/raft/formation.h"

struct row {
    const char *directories; /* One letter each: empty or used. */
    const char *voters;      /* One letter each: silent, empty, agreed, running or foreign. */
    /* Letters: this voter has agreed, has not listened long enough (early), misses a broker, or had
     * a caller that is unknown or a member. */
    const char *others;
    enum formation_decision expected;
};

static const struct row rows[] = {
    {"e",   "",   "",     FORMATION_FORMAT        },
    {"e",   "",   "e",    FORMATION_WAIT          },
    {"e",   "",   "m",    FORMATION_WAIT          },
    {"e",   "",   "u",    FORMATION_WAIT          },
    {"e",   "",   "b",    FORMATION_WAIT          },
    {"u",   "",   "",     FORMATION_NOT_EMPTY     },
    {"eeu", "ee", "",     FORMATION_NOT_EMPTY     },
    {"ue",  "aa", "a",    FORMATION_NOT_EMPTY     },
    {"ee",  "ee", "",     FORMATION_AGREE         },
    {"e",   "aa", "",     FORMATION_AGREE         },
    {"e",   "ee", "e",    FORMATION_WAIT          },
    {"e",   "ee", "m",    FORMATION_WAIT          },
    {"e",   "ee", "u",    FORMATION_WAIT          },
    {"e",   "ee", "b",    FORMATION_WAIT          },
    {"e",   "es", "",     FORMATION_WAIT          },
    {"e",   "er", "",     FORMATION_CLUSTER_EXISTS},
    {"e",   "sr", "em",   FORMATION_CLUSTER_EXISTS},
    {"e",   "ef", "",     FORMATION_MISCONFIGURED },
    {"e",   "rf", "a",    FORMATION_MISCONFIGURED },
    {"e",   "ae", "a",    FORMATION_WAIT          },
    {"e",   "as", "a",    FORMATION_WAIT          },
    {"e",   "aa", "a",    FORMATION_FORMAT        },
    {"e",   "aa", "am",   FORMATION_WAIT          },
    {"e",   "aa", "ae",   FORMATION_WAIT          },
    {"e",   "sr", "aemb", FORMATION_FORMAT        },
};

static enum formation_decision decide(const struct row *row)
{
    static const char states[] = "searf";
    bool used[4] = {false};
    enum formation_voter voters[4] = {FORMATION_SILENT};
    struct formation_facts facts = {.directory_used = used,
                                    .directory_count = (uint32_t)strlen(row->directories),
                                    .voters = voters,
                                    .voter_count = (uint32_t)strlen(row->voters),
                                    .agreed = strchr(row->others, 'a') != NULL,
                                    .listened = strchr(row->others, 'e') == NULL,
                                    .silent_brokers = strchr(row->others, 'b') != NULL};
    if (strchr(row->others, 'u') != NULL) facts.callers = FORMATION_CALLERS_UNKNOWN;
    if (strchr(row->others, 'm') != NULL) facts.callers = FORMATION_CALLERS_MEMBER;
    for (uint32_t i = 0; i < facts.directory_count; i++)
        used[i] = row->directories[i] == 'u';
    for (uint32_t i = 0; i < facts.voter_count; i++)
        voters[i] = (enum formation_voter)(strchr(states, row->voters[i]) - states);
    return formation_decide(&facts);
}

static void test_table(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (decide(&rows[i]) != rows[i].expected)
            fail_msg("row %zu gives %d, not %d", i, decide(&rows[i]), rows[i].expected);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_table)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
