/* quota_text.c - see quota_text.h. */
#include "admin/resources/quota_text.h"

#define EXACT_INTEGER_MAX 9007199254740992.0

static void put_number(struct out *out, double value)
{
    if (value >= 0 && value < EXACT_INTEGER_MAX && (double)(long long)value == value)
        out_format(out, "%lld", (long long)value);
    else
        out_double(out, value);
}

void quota_text_put_json(struct json_writer *writer, const quotas_entry *entry)
{
    JSON_PUT(writer, JSON_OBJECT("entity"));
    for (int32_t i = 0; i < entry->entity.count; i++)
        JSON_PUT(writer, JSON_KEY(entry->entity.items[i].entity_type),
                 JSON_NULLABLE(NULL, entry->entity.items[i].entity_name));
    JSON_PUT(writer, JSON_END, JSON_OBJECT("quotas"));
    for (int32_t i = 0; i < entry->values.count; i++) {
        JSON_PUT(writer, JSON_KEY(entry->values.items[i].key), JSON_RAW(NULL, VIEW_EMPTY));
        put_number(writer->out, entry->values.items[i].value);
    }
    JSON_PUT(writer, JSON_END);
}

void quota_text_put(struct out *out, const quotas_entry *entry)
{
    for (int32_t i = 0; i < entry->entity.count; i++) {
        struct view name = entry->entity.items[i].entity_name;
        out_text(out, i > 0 ? ", " : "");
        out_text(out, name.null ? "default " : "");
        out_escaped(out, entry->entity.items[i].entity_type);
        if (name.null) continue;
        out_char(out, ' ');
        out_literal(out, name);
    }
    out_char(out, ':');
    for (int32_t i = 0; i < entry->values.count; i++) {
        out_char(out, ' ');
        out_escaped(out, entry->values.items[i].key);
        out_char(out, '=');
        put_number(out, entry->values.items[i].value);
    }
    out_char(out, '\n');
}
