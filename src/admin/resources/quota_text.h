/* quota_text.h - an entity with its quotas, as the commands and the web console show it. */
#pragma once

#include "admin/tasks/quotas.h"
#include "text/json_writer.h"

/* Adds the members "entity" and "quotas" to the open object. */
void quota_text_put_json(struct json_writer *writer, const quotas_entry *entry);

/* One line. */
void quota_text_put(struct out *out, const quotas_entry *entry);
