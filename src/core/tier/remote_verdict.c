/* remote_verdict.c - see remote_verdict.h. */
#include "core/tier/remote_verdict.h"

enum grant {
    NO,
    YES,
    IF_FOUND,     /* Its objects were found. */
    IF_REDUNDANT, /* It cannot be the last copy of records from before a restore. */
    IF_UNUSED,    /* That, or no read uses it. */
};

static const uint32_t read_ranks[REMOTE_VERDICTS] = {
    [REMOTE_VERDICT_SAME] = 4,
    [REMOTE_VERDICT_UNCHECKED] = 3,
    [REMOTE_VERDICT_DIFFERENT] = 2,
    [REMOTE_VERDICT_BROKEN] = 0,
};

/* clang-format off */
static const enum grant grants[REMOTE_VERDICTS][REMOTE_USES] = {
    /*                            copied compare   retention local      replace   delete */
    [REMOTE_VERDICT_SAME]      = {YES,   IF_FOUND, YES,      YES,       IF_FOUND, NO},
    [REMOTE_VERDICT_UNCHECKED] = {YES,   IF_FOUND, NO,       NO,        IF_FOUND, NO},
    [REMOTE_VERDICT_DIFFERENT] = {YES,   IF_FOUND, NO,       NO,        NO,       NO},
    [REMOTE_VERDICT_BROKEN]    = {NO,    NO,       NO,       IF_UNUSED, NO,       IF_REDUNDANT},
};
/* clang-format on */

bool remote_verdict_knows_records(struct remote_evidence copy)
{
    return copy.records == REMOTE_RECORDS_EQUAL ||
           (copy.origin == REMOTE_ORIGIN_OWN && copy.records != REMOTE_RECORDS_UNEQUAL);
}

enum remote_verdict remote_verdict_of(struct remote_evidence copy)
{
    if (copy.unfinished || copy.objects > REMOTE_OBJECTS_FOUND) return REMOTE_VERDICT_BROKEN;
    if (copy.records == REMOTE_RECORDS_UNEQUAL) return REMOTE_VERDICT_DIFFERENT;
    return remote_verdict_knows_records(copy) ? REMOTE_VERDICT_SAME : REMOTE_VERDICT_UNCHECKED;
}

bool remote_verdict_permits(struct remote_evidence copy, enum remote_use use)
{
    bool redundant = copy.objects == REMOTE_OBJECTS_GONE || remote_verdict_knows_records(copy) ||
                     (copy.unfinished && copy.repeated);
    switch (grants[remote_verdict_of(copy)][use]) {
    case YES: return true;
    case IF_FOUND: return copy.objects == REMOTE_OBJECTS_FOUND;
    case IF_REDUNDANT: return redundant;
    case IF_UNUSED: return redundant || copy.unfinished;
    default: return false;
    }
}

uint32_t remote_verdict_read_rank(struct remote_evidence copy)
{
    /* Among broken copies too, one with the log's records goes first. */
    return read_ranks[remote_verdict_of(copy)] + remote_verdict_knows_records(copy);
}

enum remote_method remote_verdict_method(struct remote_evidence copy,
                                         enum remote_role role,
                                         bool has_crc)
{
    if (remote_verdict_permits(copy, REMOTE_USE_DELETE_COPY) ||
        (copy.origin == REMOTE_ORIGIN_OWN && role == REMOTE_ROLE_LEADER_OF_COPY))
        return REMOTE_METHOD_NONE;
    /* The CRC tells what was uploaded, but not whether the object has been damaged since. A copy
     * that seems new to the leader may be an old one whose record was written again. */
    bool recent = role == REMOTE_ROLE_FOLLOWER && copy.records != REMOTE_RECORDS_UNREADABLE;
    if (has_crc && copy.origin != REMOTE_ORIGIN_UNKNOWN &&
        (recent || remote_verdict_of(copy) == REMOTE_VERDICT_BROKEN))
        return REMOTE_METHOD_CRC;
    return copy.unfinished || copy.objects == REMOTE_OBJECTS_INCOMPLETE ? REMOTE_METHOD_NONE
                                                                        : REMOTE_METHOD_DOWNLOAD;
}
