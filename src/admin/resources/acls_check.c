/* acls_check.c - see acls_check.h. */
#include "admin/resources/acls_check.h"

#include "admin/resources/access.h"
#include "base/view_sort.h"
#include "core/acl/acl_default.h"
#include "text/view_text.h"

#define NAMED_MAX 10 /* Principals in one warning. */

typedef struct access_control_entry_record entry;

static void report_mistakes(struct talk *talk, const struct acls *acls, const char *prefix_advice)
{
    struct view reported[32];
    uint32_t count = 0;
    for (int32_t i = 0; i < acls->count; i++) {
        struct acls_warnings found;
        acls_find_mistakes(&acls->items[i], prefix_advice, &found);
        for (uint32_t w = 0; w < found.count; w++) {
            uint32_t at = 0;
            while (at < count && !view_is(reported[at], found.texts[w]))
                at++;
            if (at < count) continue;
            talk_report(talk, TALK_WARNING, "%s", found.texts[w]);
            if (count < ARRAY_SIZE(reported))
                reported[count++] = view_copy(&talk->arena, view_of_string(found.texts[w]));
        }
    }
}

/* Whether `outer` applies to every name that `inner` applies to. */
static bool covers(const entry *outer, const entry *inner)
{
    struct view name = inner->resource_name;
    if (outer->resource_type != inner->resource_type) return false;
    if (outer->pattern_type == ACL_LITERAL)
        return view_is(outer->resource_name, "*") ||
               (inner->pattern_type == ACL_LITERAL && view_equal(outer->resource_name, name));
    if (inner->pattern_type == ACL_LITERAL && view_is(name, "*")) return false;
    name.size = MIN(name.size, outer->resource_name.size);
    return view_equal(outer->resource_name, name);
}

static bool takes_away(const entry *denial, const entry *grant)
{
    return grant->permission_type == ACL_ALLOW &&
           (covers(denial, grant) || covers(grant, denial)) &&
           (denial->operation == grant->operation || denial->operation == ACL_ALL ||
            grant->operation == ACL_ALL || denial->operation == ACL_DESCRIBE ||
            (denial->operation == ACL_DESCRIBE_CONFIGS && grant->operation == ACL_ALTER_CONFIGS));
}

/* The cluster's ACLs that may share a resource with `acls`. False: they are unknown. */
static bool read_existing(struct talk *talk, const struct acls *acls, struct acls *out)
{
    const entry *first = acls->items;
    struct describe_acls_request filter = {
        first->resource_type,      first->resource_name, ACL_MATCH, VIEW_NULL, VIEW_NULL, ACL_ANY,
        .permission_type = ACL_ANY};
    for (const entry *acl = first; acl < first + acls->count; acl++) {
        if (acl->resource_type != first->resource_type) filter.resource_type_filter = ACL_ANY;
        if (acl->pattern_type != ACL_LITERAL || view_is(acl->resource_name, "*") ||
            !view_equal(acl->resource_name, first->resource_name))
            filter.resource_name_filter = VIEW_NULL;
    }
    const struct describe_acls_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_acls_request, &filter, 3, NULL});
    return response != NULL && response->error_code == KAFKA_NONE &&
           acls_flatten(talk, response, out);
}

/* The other principals that lose something to `denials`, as the end of a warning; or "". */
static const char *name_losers(struct talk *talk,
                               const struct acls *denials,
                               const struct acls *existing,
                               const struct access_settings *settings)
{
    struct view *names = arena_get(&talk->arena, ((size_t)existing->count + 1) * sizeof(*names));
    bool of_group = acl_groups_is_principal(denials->items->principal);
    uint32_t count = 0;
    uint32_t distinct = 0;
    for (int32_t i = 0; names != NULL && i < existing->count; i++) {
        const entry *grant = &existing->items[i];
        bool loses = false;
        /* A login with unknown groups has nothing from a group's ALLOW ACL. */
        if (access_is_super_user(settings, grant->principal) ||
            (of_group && acl_groups_is_principal(grant->principal)))
            continue;
        for (int32_t d = 0; d < denials->count && !loses; d++)
            loses = takes_away(&denials->items[d], grant);
        if (loses) names[count++] = grant->principal;
    }
    if (count == 0) return "";
    view_sort(names, count);
    struct view text = view_format(&talk->arena, "; it can stop %.*s", VIEW_ARG(names[0]));
    for (uint32_t i = 1; i < count; i++)
        if (!view_equal(names[i - 1], names[i]) && ++distinct < NAMED_MAX)
            text = view_format(&talk->arena, "%.*s, %.*s", VIEW_ARG(text), VIEW_ARG(names[i]));
    if (distinct >= NAMED_MAX)
        text =
            view_format(&talk->arena, "%.*s and %u more", VIEW_ARG(text), distinct + 1 - NAMED_MAX);
    return talk->arena.failed ? "" : view_string(text);
}

static void check_group_denial(struct talk *talk,
                               const struct access_settings *settings,
                               const char *losers)
{
    if (settings->claim != ACL_CLAIM_REQUIRED) {
        talk_report(
            talk, TALK_WARNING,
            "a DENY ACL for a group also applies to every login whose groups are unknown, as with a delegation token%s",
            losers);
        return;
    }
    talk_report(
        talk, TALK_WARNING,
        "a DENY ACL for a group also applies to every login whose token lacks the groups claim, as is usual for applications, and to delegation tokens%s",
        losers);
    talk_report(
        talk, TALK_WARNING,
        "to exempt tokens without the claim, set %s=true on every node, provided that no member of the group can get such a token",
        ACL_GROUPS_OPTIONAL_CONFIG);
}

/* `all` has the cluster's ACLs. If it is NULL, they are read when they are needed. */
static void check_denials(struct talk *talk,
                          const struct acls *acls,
                          const struct acls *all,
                          const struct access_settings *settings)
{
    struct view principal = acls->items->principal;
    struct acls existing = {0};
    bool of_everyone = view_is(principal, "User:*");
    bool of_group = acl_groups_is_principal(principal) && settings->readers != ACL_READERS_NONE;
    if (access_is_super_user(settings, principal))
        talk_report(talk, TALK_WARNING, "%.*s is a super user, so a DENY ACL does not stop it",
                    VIEW_ARG(principal));
    else if (view_equal(principal, settings->caller))
        talk_report(talk, TALK_WARNING, "this DENY ACL applies to your own login");
    if (!of_everyone && !of_group) return;
    if (all == NULL && read_existing(talk, acls, &existing)) all = &existing;
    const char *losers = all != NULL ? name_losers(talk, acls, all, settings) : "";
    if (of_group)
        check_group_denial(talk, settings, losers);
    else
        talk_report(
            talk, TALK_WARNING,
            "a DENY ACL for User:* overrides every ALLOW ACL, and spares only super users%s",
            losers);
}

/* Whether an ACL of `others`, or one before it in its own list, covers the ACL at `index`. */
static bool is_covered(const struct acls *acls, int32_t index, const struct acls *others)
{
    for (int32_t i = index - 1; i >= 0; i--)
        if (covers(&acls->items[i], &acls->items[index])) return true;
    for (int32_t i = 0; i < others->count; i++)
        if (covers(&others->items[i], &acls->items[index])) return true;
    return false;
}

/* With allow.everyone.if.no.acl.found, the first ACL on a resource closes it to everyone else. */
static void check_first_acls(struct talk *talk,
                             const struct acls *acls,
                             const struct acls *existing)
{
    for (int32_t i = 0; i < acls->count; i++) {
        const entry *acl = &acls->items[i];
        if (is_covered(acls, i, existing)) continue;
        talk_report(
            talk, TALK_WARNING,
            "%s:%.*s%s is open to everyone through %s; its first ACL stops every login that no ACL allows, except super users",
            acl_name(ACL_TYPES, acl->resource_type), VIEW_ARG(acl->resource_name),
            acl->pattern_type == ACL_PREFIXED ? " (prefixed)" : "", ACL_DEFAULT_CONFIG);
    }
}

static void check_readers(struct talk *talk, const struct access_settings *settings)
{
    if (settings->uncovered == ACCESS_DEFAULT_UNKNOWN)
        talk_report(
            talk, TALK_WARNING,
            "ACLs for a group need %s on every broker; without it, clients authenticate as User:NAME only",
            ACL_GROUPS_CONFIG);
    else if (settings->readers != ACL_READERS_ALL)
        talk_report(
            talk, TALK_WARNING, "ACLs for a group need %s on every broker; %s", ACL_GROUPS_CONFIG,
            settings->readers == ACL_READERS_NONE ? "no broker has it, so they match nobody"
                                                  : "`dohle repair` names those without it");
    else if (settings->claim == ACL_CLAIM_NO_TOKENS)
        talk_report(
            talk, TALK_WARNING,
            "only a login with a token is in a group, and this broker has no listener with OAUTHBEARER");
}

static bool read_settings(struct talk *talk, struct access_settings *out)
{
    *out = access_read_settings(talk);
    if (out->problem != NULL)
        talk_report(talk, TALK_WARNING, "could not check whom the ACLs would stop: %s",
                    out->problem);
    return out->problem == NULL;
}

void acls_check(struct talk *talk, const struct acls *acls, const char *prefix_advice)
{
    struct access_settings settings;
    struct acls existing;
    if (acls->count == 0) return;
    report_mistakes(talk, acls, prefix_advice);
    if (!read_settings(talk, &settings)) return;
    if (acl_groups_is_principal(acls->items->principal)) check_readers(talk, &settings);
    if (acls->items->permission_type == ACL_DENY) check_denials(talk, acls, NULL, &settings);
    if (settings.uncovered == ACCESS_DEFAULT_ALLOW && read_existing(talk, acls, &existing))
        check_first_acls(talk, acls, &existing);
}

static void check_deletions(struct talk *talk,
                            const struct acls_changes *changes,
                            const struct access_settings *settings)
{
    bool affects_caller = false;
    for (int32_t i = 0; i < changes->deleted.count; i++) {
        const entry *acl = &changes->deleted.items[i];
        affects_caller |= view_equal(acl->principal, settings->caller);
        if (settings->uncovered == ACCESS_DEFAULT_DENY ||
            is_covered(&changes->deleted, i, &changes->after))
            continue;
        talk_report(talk, TALK_WARNING,
                    "%s:%.*s%s loses its last ACL, which opens it to everyone %s %s is true",
                    acl_name(ACL_TYPES, acl->resource_type), VIEW_ARG(acl->resource_name),
                    acl->pattern_type == ACL_PREFIXED ? " (prefixed)" : "",
                    settings->uncovered == ACCESS_DEFAULT_ALLOW ? "because" : "if",
                    ACL_DEFAULT_CONFIG);
    }
    if (affects_caller && !access_is_super_user(settings, settings->caller))
        talk_report(talk, TALK_WARNING, "an ACL of your own login is among the deletions");
}

void acls_check_changes(struct talk *talk, const struct acls_changes *changes)
{
    const struct acls *added = &changes->added;
    struct access_settings settings;
    bool has_group = false;
    if (!read_settings(talk, &settings)) return;
    for (int32_t at = 0; at < added->count;) {
        struct acls run = {added->items + at, 0};
        for (;
             at < added->count && added->items[at].permission_type == run.items->permission_type &&
             view_equal(added->items[at].principal, run.items->principal);
             at++)
            run.count++;
        has_group |= acl_groups_is_principal(run.items->principal);
        if (run.items->permission_type == ACL_DENY)
            check_denials(talk, &run, &changes->after, &settings);
    }
    if (has_group) check_readers(talk, &settings);
    if (settings.uncovered == ACCESS_DEFAULT_ALLOW) check_first_acls(talk, added, &changes->before);
    check_deletions(talk, changes, &settings);
}

static bool names_several(const entry *acl)
{
    return view_is(acl->principal, "User:*") || acl_groups_is_principal(acl->principal);
}

static bool may_share_a_login(const entry *a, const entry *b)
{
    return names_several(a) || names_several(b) || view_equal(a->principal, b->principal);
}

bool acls_deletion_widens_access(const entry *acl,
                                 const struct acls *others,
                                 const struct access_settings *settings)
{
    bool denies = acl->permission_type == ACL_DENY;
    bool covered = false;
    for (const entry *other = others->items; other < others->items + others->count; other++) {
        covered |= covers(other, acl);
        if (denies && may_share_a_login(acl, other) && takes_away(acl, other)) return true;
    }
    /* Kafka hides its default. A needless DENY ACL does no harm, but a kept ALLOW ACL does. */
    return !covered && (settings->uncovered == ACCESS_DEFAULT_ALLOW ||
                        (denies && settings->uncovered == ACCESS_DEFAULT_UNKNOWN));
}
