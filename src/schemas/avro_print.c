/* avro_print.c - prints an Avro schema as Avro for Java does, or in Confluent's normalized form. */
#include "schemas/avro.h"

#define TYPE_ATTRIBUTES  "type name namespace doc aliases fields items values symbols size"
#define FIELD_ATTRIBUTES "name type doc default order aliases"

struct printer {
    struct work *work;
    enum schemas_form form;
    enum value_keys keys;
    struct work_table *defined;
};

static void put_key(struct work *work, struct view key)
{
    work_put_text(work, ",");
    value_put_string(work, key);
    work_put_text(work, ":");
}

/* Nothing for a null text. */
static void put_member(struct work *work, const char *key, struct view text)
{
    if (text.null) return;
    put_key(work, view_of_string(key));
    value_put_string(work, text);
}

static struct view relative(const struct avro_name *name, struct view space)
{
    bool keyword = work_is_among(
        name->simple,
        "record enum array map union fixed string bytes int long float double boolean null");
    return name->space.size > 0 && view_equal(name->space, space) && !keyword ? name->simple
                                                                              : name->full;
}

static int name_order(const void *a, const void *b)
{
    return work_text_order(((const struct avro_name *)a)->full,
                           ((const struct avro_name *)b)->full);
}

static void put_aliases(struct printer *p, struct work_list aliases, struct view space)
{
    if (aliases.count == 0) return;
    if (p->form == SCHEMAS_NORMALIZED) aliases = work_sorted(p->work, aliases, name_order);
    for (uint32_t i = 0; i < aliases.count; i++) {
        work_put_text(p->work, i == 0 ? ",\"aliases\":[" : ",");
        value_put_string(p->work, relative(aliases.items[i], space));
    }
    work_put_text(p->work, "]");
}

static void put_properties(struct printer *p, const struct value *json, const char *standard)
{
    struct work_list members = p->keys == VALUE_KEYS_SORTED ? json->sorted : json->items;
    work_foreach (struct value, member, members) {
        if (work_is_among(member->key, standard)) continue;
        put_key(p->work, member->key);
        value_put(p->work, member, VALUE_AVRO, p->keys);
    }
}

static bool has_properties(const struct value *json)
{
    if (json->kind != VALUE_OBJECT) return false;
    work_foreach (struct value, member, json->items) {
        if (!work_is_among(member->key, TYPE_ATTRIBUTES)) return true;
    }
    return false;
}

static const struct avro_node *first_branch(const struct avro_node *type)
{
    return type != NULL && type->kind == AVRO_UNION && type->members.count > 0
               ? type->members.items[0]
               : type;
}

/* Normalization drops a number or string that is not of a union's first branch. */
static bool survives_normalization(const struct avro_field *field)
{
    enum avro_kind kind = first_branch(field->type)->kind;
    const struct value *json = field->fallback;
    if (field->type->kind != AVRO_UNION) return true;
    if (json->kind == VALUE_NUMBER)
        return kind >= (json->number.integral ? AVRO_INT : AVRO_FLOAT) && kind <= AVRO_DOUBLE;
    return json->kind != VALUE_STRING || kind == AVRO_STRING || kind == AVRO_BYTES ||
           kind == AVRO_ENUM || kind == AVRO_FIXED;
}

/* Numbers take the form of their type, which may be NULL. */
static void put_normalized_default(struct work *work,
                                   const struct avro_node *type,
                                   const struct value *json)
{
    type = first_branch(type);
    enum avro_kind kind = type != NULL ? type->kind : AVRO_NULL;
    if (json->kind == VALUE_NUMBER && kind == AVRO_DOUBLE) {
        number_put_double(work, number_to_double(&json->number));
    } else if (json->kind == VALUE_NUMBER && kind == AVRO_FLOAT) {
        number_put_float(work, (float)number_to_double(&json->number));
    } else if (json->kind < VALUE_ARRAY || type == NULL) {
        value_put(work, json, VALUE_AVRO, VALUE_KEYS_SORTED);
    } else {
        bool object = json->kind == VALUE_OBJECT;
        struct work_list items = object ? json->sorted : json->items;
        work_put_text(work, object ? "{" : "[");
        for (uint32_t i = 0; i < items.count; i++) {
            const struct value *item = items.items[i];
            const struct avro_field *field =
                object && kind == AVRO_RECORD ? work_find(work, type->by_name, item->key) : NULL;
            if (i > 0) work_put_text(work, ",");
            if (object) {
                value_put_string(work, item->key);
                work_put_text(work, ":");
            }
            put_normalized_default(work, field != NULL ? field->type : type->element, item);
        }
        work_put_text(work, object ? "}" : "]");
    }
}

static void put_type(struct printer *p, const struct avro_node *node, struct view space);

static void put_field(struct printer *p, const struct avro_field *field, struct view space)
{
    struct work *work = p->work;
    work_put_text(work, "{\"name\":");
    value_put_string(work, field->name);
    put_key(work, VIEW("type"));
    put_type(p, field->type, space);
    put_member(work, "doc", value_get_text(field->json, "doc"));
    if (field->fallback != NULL && p->form != SCHEMAS_NORMALIZED) {
        put_key(work, VIEW("default"));
        value_put(work, field->fallback, VALUE_AVRO, p->keys);
    } else if (field->fallback != NULL && survives_normalization(field)) {
        put_key(work, VIEW("default"));
        put_normalized_default(work, field->type, field->fallback);
    }
    put_member(work, "order", view_of_string(field->order));
    put_aliases(p, field->aliases, VIEW(""));
    put_properties(p, field->json, FIELD_ATTRIBUTES);
    work_put_text(work, "}");
}

static void put_members(struct printer *p, const struct avro_node *node, struct view space)
{
    work_put_text(p->work, "[");
    for (uint32_t i = 0; i < node->members.count; i++) {
        const void *member = node->members.items[i];
        if (i > 0) work_put_text(p->work, ",");
        if (node->kind == AVRO_UNION) put_type(p, member, space);
        if (node->kind == AVRO_RECORD) put_field(p, member, space);
        if (node->kind == AVRO_ENUM)
            value_put_string(p->work, ((const struct value *)member)->text);
    }
    work_put_text(p->work, "]");
}

static void put_named(struct printer *p, const struct avro_node *node, struct view space)
{
    struct work *work = p->work;
    void **defined = work_slot(work, &p->defined, node->name.full);
    bool resolve = p->form == SCHEMAS_RESOLVED || p->form == SCHEMAS_UNORDERED;
    if (*defined != NULL || (!node->reference.null && !resolve)) {
        value_put_string(work, relative(&node->name, space));
        return;
    }
    *defined = p;
    work_put_text(work, "{\"type\":");
    value_put_string(work, p->form == SCHEMAS_NORMALIZED
                               ? view_of_string(avro_parse_kind_name(node->kind))
                               : value_get_text(node->json, "type"));
    put_member(work, "name", node->name.simple);
    if (!view_equal(node->name.space, space)) put_member(work, "namespace", node->name.space);
    put_member(work, "doc", value_get_text(node->json, "doc"));
    if (node->kind == AVRO_FIXED) {
        put_key(work, VIEW("size"));
        work_put_integer(work, node->size_bytes);
    } else {
        put_key(work, node->kind == AVRO_ENUM ? VIEW("symbols") : VIEW("fields"));
        put_members(p, node, node->name.space);
    }
    if (node->kind == AVRO_ENUM) put_member(work, "default", value_get_text(node->json, "default"));
    put_properties(p, node->json,
                   node->kind == AVRO_ENUM ? TYPE_ATTRIBUTES " default" : TYPE_ATTRIBUTES);
    put_aliases(p, node->aliases, node->name.space);
    work_put_text(work, "}");
}

static void put_type(struct printer *p, const struct avro_node *node, struct view space)
{
    struct work *work = p->work;
    work_enter(work);
    if (node->kind >= AVRO_RECORD) {
        put_named(p, node, space);
    } else if (node->kind == AVRO_UNION) {
        put_members(p, node, space);
    } else if (node->element == NULL && !has_properties(node->json)) {
        value_put_string(work, node->name.full);
    } else {
        work_put_text(work, "{\"type\":");
        value_put_string(work, node->name.full);
        if (node->element != NULL) {
            put_key(work, node->kind == AVRO_ARRAY ? VIEW("items") : VIEW("values"));
            put_type(p, node->element, space);
        }
        put_properties(p, node->json, TYPE_ATTRIBUTES);
        work_put_text(work, "}");
    }
    work_leave(work);
}

void avro_print(struct work *work, const void *parsed, enum schemas_form form)
{
    bool sorted = form == SCHEMAS_NORMALIZED || form == SCHEMAS_UNORDERED;
    struct printer p = {work, form, sorted ? VALUE_KEYS_SORTED : VALUE_KEYS_AS_WRITTEN, NULL};
    put_type(&p, parsed, VIEW(""));
}
