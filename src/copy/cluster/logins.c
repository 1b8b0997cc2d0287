/* logins.c - see logins.h. */
#include "copy/cluster/logins.h"

#include <stdlib.h>

#include "admin/zookeeper_mode.h"
#include "base/sort.h"
#include "copy/cluster/capabilities.h"
#include "copy/selection.h"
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
