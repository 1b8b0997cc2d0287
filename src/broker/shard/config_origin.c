/* config_origin.c - see config_origin.h. */
#include "broker/shard/config_origin.h"

#include "core/restore.h"
#include "gen/api/keys.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/tags/from_config_tool.h"
#include "gen/tags/source_epoch.h"
#include "net/connection/connection.h"

void config_origin_mark(struct request *request)
{
    if (request->api->key != API_INCREMENTAL_ALTER_CONFIGS || request->version == 0 ||
        request->connection == NULL || view_is(connection_software(request->connection), "dohle"))
        return;
    const struct incremental_alter_configs_request *in = request->message;
    for (int32_t r = 0; r < in->resources.count; r++) {
        struct incremental_alter_configs_request_alterable_config *config =
            in->resources.items[r].configs.items;
        /* A proxy can hide the software name of a command that sends its own tag. */
        if (in->resources.items[r].configs.count == 1 && view_is(config->name, RESTORE_CONFIG) &&
            !source_epoch_present(config->tags))
            config->tags = FROM_CONFIG_TOOL;
    }
}
