/* api_error.c - see api_error.h. */
#include "broker/api_error.h"

#include "broker/broker.h"
#include "gen/produce_request.h"
#include "wire/form.h"

/* An item of the request: a struct, or a string or number if `shape` is NULL. */
struct item {
    const struct wire_struct *shape;
    const uint8_t *data;
    uint8_t type;
};

/* Fields that identify an item. Requests and responses often name them differently, so a key is
 * copied from the first key of the same type. */
static const char *const keys[] = {"Name",
                                   "Topic",
                                   "TopicName",
                                   "TopicId",
                                   "Index",
                                   "Partition",
                                   "PartitionIndex",
                                   "PartitionId",
                                   "GroupId",
                                   "Key",
                                   "TransactionalId",
                                   "ProducerId",
                                   "ResourceType",
                                   "ResourceName",
                                   "User",
                                   "Entity",
                                   NULL};
static const char *const codes[] = {"ErrorCode", "PartitionErrorCode", NULL};
/* Their default is 0, which a client could take for a result. */
static const char *const minus_one[] = {
    "BaseOffset", "HighWatermark", "LowWatermark", "CommittedOffset", "NodeId", "Port", NULL};

static bool named(const struct wire_field *field, const char *const *names)
{
    for (; *names != NULL; names++)
        if (strcmp(wire_text(field->name), *names) == 0) return true;
    return false;
}

static const struct wire_field *find(const struct wire_struct *shape,
                                     const char *const *names,
                                     int16_t version)
{
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (wire_versions_have(field->versions, version) && named(field, names)) return field;
    }
    return NULL;
}

static const struct wire_field *first_array(const struct wire_struct *shape, int16_t version)
{
    for (uint32_t i = 0; shape != NULL && i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (field->flags & WIRE_FIELD_ARRAY && wire_versions_have(field->versions, version))
            return field;
    }
    return NULL;
}

/* The array whose elements carry errors, themselves or in an array of their own; or NULL. */
static const struct wire_field *results_of(const struct wire_struct *shape, int16_t version)
{
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        const struct wire_struct *inner = wire_field_shape(field);
        if (inner == NULL || !(field->flags & WIRE_FIELD_ARRAY) ||
            !wire_versions_have(field->versions, version))
            continue;
        if (find(inner, codes, version) != NULL || results_of(inner, version) != NULL) return field;
    }
    return NULL;
}

static size_t element_bytes(const struct wire_field *field)
{
    if (field->type == WIRE_STRUCT) return wire_field_shape(field)->size_bytes;
    return field->type == WIRE_STRING ? sizeof(struct view) : wire_type_size(field->type);
}

static void copy_key(const struct wire_field *to, struct item from, uint8_t *out)
{
    const uint8_t *value = from.shape == NULL && from.type == to->type ? from.data : NULL;
    for (uint32_t i = 0; value == NULL && from.shape != NULL && i < from.shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(from.shape, i);
        if (field->type == to->type && named(field, keys)) value = from.data + field->offset;
    }
    if (value == NULL) return;
    if (to->type == WIRE_STRING && ((const struct view *)(const void *)value)->null) return;
    /* The only array among the keys, a quota entity, has one layout in both messages. */
    memcpy(out + to->offset, value,
           to->flags & WIRE_FIELD_ARRAY ? sizeof(struct wire_array) : element_bytes(to));
}

/* As in Kafka, an array keeps its default, except that DescribeClientQuotas sets null. */
static void set_absent(const struct api_error *error, const struct wire_field *field, uint8_t *out)
{
    void *slot = out + field->offset;
    if (named(field, minus_one)) memset(slot, 0xff, wire_type_size(field->type));
    bool null = wire_versions_have(field->nullable, error->version);
    if (field->flags & WIRE_FIELD_ARRAY) {
        struct wire_array *array = slot;
        bool quotas = error->api->net.api_key == API_DESCRIBE_CLIENT_QUOTAS;
        *array = (struct wire_array){NULL, null && (array->count < 0 || quotas) ? -1 : 0};
    } else if (field->type == WIRE_STRING) {
        *(struct view *)slot = null ? VIEW_NULL : VIEW_EMPTY;
    } else if (field->type == WIRE_RECORDS) {
        *(struct view *)slot = VIEW_EMPTY;
    }
}

static bool fill(const struct api_error *error,
                 struct item from,
                 const struct wire_struct *shape,
                 uint8_t *out);

/* Append a result for each element of the array `source` of `parent`. While `out` has no items,
 * only count them. */
static bool append(const struct api_error *error,
                   const struct wire_field *source,
                   const uint8_t *parent,
                   const struct wire_struct *shape,
                   struct wire_array *out)
{
    const struct wire_array *array = (const void *)(parent + source->offset);
    /* The request of AlterReplicaLogDirs groups its topics by directory; the response does not. */
    bool grouped = strcmp(wire_text(source->name), "Dirs") == 0;
    bool made = true;
    for (int32_t i = 0; made && i < array->count; i++) {
        struct item item = {wire_field_shape(source),
                            (const uint8_t *)array->items + (size_t)i * element_bytes(source),
                            source->type};
        if (grouped) {
            made = append(error, first_array(item.shape, error->version), item.data, shape, out);
            continue;
        }
        size_t at = (size_t)out->count++ * shape->size_bytes;
        if (out->items != NULL) made = fill(error, item, shape, (uint8_t *)out->items + at);
    }
    return made;
}

static bool append_all(const struct api_error *error,
                       struct item from,
                       const struct wire_struct *shape,
                       struct wire_array *out)
{
    const struct wire_field *source = first_array(from.shape, error->version);
    out->count = 0;
    if (source == NULL) return true;
    if (!append(error, source, from.data, shape, out)) return false;
    /* Upsertions follow Deletions. */
    return error->api->net.api_key != API_ALTER_USER_SCRAM_CREDENTIALS ||
           append(error, source + 1, from.data, shape, out);
}

static bool fill(const struct api_error *error,
                 struct item from,
                 const struct wire_struct *shape,
                 uint8_t *out)
{
    bool top = shape == wire_api(error->api->net.api_key)->response->shape;
    wire_struct_defaults(shape, out);
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        if (!wire_versions_have(field->versions, error->version)) continue;
        set_absent(error, field, out);
        if (!top && named(field, keys)) copy_key(field, from, out);
    }
    const struct wire_field *code = find(shape, codes, error->version);
    const struct wire_field *results = results_of(shape, error->version);
    if (error->in_items && results != NULL && first_array(from.shape, error->version) != NULL)
        code = NULL;
    if (code != NULL) memcpy(out + code->offset, &error->code, sizeof(error->code));
    if (code != NULL && !(top && error->api->error_in_items)) return true;

    if (results == NULL || error->api->net.api_key == API_DESCRIBE_LOG_DIRS) return true;
    struct wire_array *array = (void *)(out + results->offset);
    (void)append_all(error, from, wire_field_shape(results), array);
    if (array->count == 0) return true;
    array->items = arena_get(error->arena, (size_t)array->count * element_bytes(results));
    return array->items != NULL && append_all(error, from, wire_field_shape(results), array);
}

bool api_error_build(const struct api_error *error, const void *in, void *out)
{
    const struct wire_api *api = wire_api(error->api->net.api_key);
    return fill(error, (struct item){api->request->shape, in, WIRE_STRUCT}, api->response->shape,
                out);
}

#define INLINE_BYTES                                                                               \
    (16u << 10) /* The response to a larger request is built on a worker thread.                   \
                 */

struct reply {
    struct api_error error;
    void *out;
    bool made;
};

static void reply_build(struct request *request)
{
    struct reply *reply = request->parked;
    reply->made = api_error_build(&reply->error, request->message, reply->out);
}

static void reply_send(struct request *request)
{
    const struct reply *reply = request->parked;
    if (reply->made)
        request_reply_owned(request, reply->out);
    else
        broker_answer(request, NULL, false);
}

void api_error_reply(struct request *request, int16_t code)
{
    const struct api *api = node_api(node_of(request->shard), request->api->key);
    request_error(request, code);
    if (request->api->key == API_PRODUCE &&
        ((const struct produce_request *)request->message)->acks == 0) {
        request_close(request, "a Produce request with acks=0 failed");
        return;
    }
    struct reply *reply = request_cursor(request, sizeof(*reply));
    void *out = reply == NULL ? NULL : broker_response(request);
    if (out == NULL) return;
    *reply = (struct reply){
        {api, request->version, code, &request->arena, false},
        out, false
    };
    request_offload(request, request->arena.used_bytes > INLINE_BYTES, reply_build, reply_send);
}
