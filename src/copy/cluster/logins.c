/* logins.c - see logins.h. */
#include "copy/cluster/logins.h"

#include <stdlib.h>

#include "admin/zookeeper_mode.h"
#include "base/sort.h"
#include "copy/cluster/capabilities.h"
#include "copy/selection.h"
#include "core/config.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/describe_user_scram_credentials_response.h"

static int compare_logins(const void *a, const void *b)
{
    return view_compare(((const struct login *)a)->user, ((const struct login *)b)->user);
}

enum copy_result logins_read(struct brokers *brokers, struct arena *arena, struct logins *out)
{
    const struct describe_user_scram_credentials_request request = {0}; /* See users_describe(). */
    *out = (struct logins){.is_hidden = true};
    if (!capabilities_lists_users(brokers)) return COPY_OK;
    const struct describe_user_scram_credentials_response *response =
        brokers_ask(brokers, -1, &wire_describe_user_scram_credentials_request, &request, 0);
    if (response == NULL) return COPY_RETRY;
    out->is_hidden = response->error_code != KAFKA_NONE;
    backup_foreach (in, response->results) {
        struct view user = in->user;
        if (!zookeeper_mode_decode_user(&brokers->talk, &user))
            return brokers_later(brokers, "%s", brokers->talk.problem);
        struct login login = {.user = backup_copy(arena, user)};
        backup_foreach (credential, in->credential_infos)
            login.mechanisms |= 1U << (credential->mechanism & 7);
        if (!selection_matches(&brokers->job->options.exclude_user, user))
            *BACKUP_ADD(arena, out->list) = login;
    }
    sort_items(out->list.items, out->list.count, sizeof(struct login), compare_logins);
    return COPY_OK;
}

uint32_t logins_mechanisms_of(const struct logins *logins, struct view user)
{
    const struct login same = {.user = user};
    const struct login *found =
        logins->list.count == 0
            ? NULL
            : bsearch(&same, logins->list.items, logins->list.count, sizeof(same), compare_logins);
    return found == NULL ? 0 : found->mechanisms;
}

/* Whether any listener may offer the mechanism. What this user may not read counts as offered. */
static bool offers(const topic_configs *broker, const char *mechanism)
{
    if (broker == NULL) return true;
    backup_foreach (config, broker->configs)
        if (view_is(config_without_listener(config->name), "sasl.enabled.mechanisms") &&
            (config->value.null || config_list_has(config->value, view_of_string(mechanism))))
            return true;
    return false;
}

enum copy_result logins_find_disabled(struct brokers *from,
                                      struct brokers *to,
                                      const struct logins *users,
                                      const char **out)
{
    static const char *const names[] = {[1] = "SCRAM-SHA-256", [2] = "SCRAM-SHA-512"};
    const topic_configs *here = NULL;
    const topic_configs *source = NULL;
    uint32_t used = 0;
    *out = NULL;
    backup_foreach (login, users->list)
        used |= login->mechanisms;
    if (used == 0) return COPY_OK;
    if (brokers_describe_broker(to, &here) != COPY_OK) return COPY_RETRY;
    if (brokers_describe_broker(from, &source) != COPY_OK)
        return brokers_later(to, "source cluster: %s", from->problem);
    for (uint32_t i = 1; i < ARRAY_SIZE(names); i++)
        if ((used & 1U << i) != 0 && offers(source, names[i]) && !offers(here, names[i]))
            *out = names[i];
    return COPY_OK;
}
