/* config_origin.h - tells the controller that a config tool asks to change a copy's state.
 *
 * The request of `dohle topic alter -u dohle.restore.id` is the same as that of a
 * tool which deletes an unknown config. Only the connection's software name tells them apart. This
 * guards against accidents; the controller checks the permission. */
#pragma once

#include "net/request.h"

/* Adds FromConfigTool to the decoded request where it applies. Does nothing for APIs other than
 * IncrementalAlterConfigs, and in a subrequest. */
void config_origin_mark(struct request *request);
