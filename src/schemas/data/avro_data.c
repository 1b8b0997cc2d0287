/* avro_data.c - walks Avro's binary encoding along its schema.
 *
 * A value can take no bytes, so the steps bound the walk, and not the size of the data. */
#include "base/reader.h"
#include "base/utf8.h"
#include "schemas/avro.h"
#include "schemas/data.h"

enum { TEXT_BYTES_PER_STEP = 16 };

struct walk {
    struct work *work;
    struct reader in;
    const struct comparison_path *path;
};

static void walk_value(struct walk *w, const struct avro_node *node);

static void require(struct walk *w, bool condition, const char *problem)
{
    if (w->in.fault != READER_OK) data_refuse(w->work, w->path, "the data is truncated or corrupt");
    if (!condition) data_refuse(w->work, w->path, problem);
}

static struct view take(struct walk *w, int64_t size)
{
    require(w, size >= 0, "a length is negative");
    const uint8_t *bytes = reader_take(&w->in, (size_t)size);
    require(w, true, "");
    return view_of(bytes, (uint32_t)size);
}

static void walk_string(struct walk *w)
{
    struct view text = take(w, reader_varlong(&w->in));
    work_spend(w->work, text.size / TEXT_BYTES_PER_STEP);
    require(w, utf8_is_valid(text), "a string is not UTF-8");
}

/* An array or a map. A negative count is followed by the size of its block. */
static void walk_blocks(struct walk *w, const struct avro_node *node)
{
    for (int64_t count = reader_varlong(&w->in); count != 0; count = reader_varlong(&w->in)) {
        int64_t size = count < 0 ? reader_varlong(&w->in) : 0;
        const uint8_t *start = w->in.at;
        for (uint64_t left = count < 0 ? 0 - (uint64_t)count : (uint64_t)count; left > 0; left--) {
            if (node->kind == AVRO_MAP) walk_string(w);
            walk_value(w, node->element);
        }
        require(w, count > 0 || w->in.at - start == size, "the size of a block is wrong");
    }
}

static void walk_record(struct walk *w, const struct avro_node *node)
{
    struct comparison_path path = {.parent = w->path};
    w->path = &path;
    work_foreach (struct avro_field, field, node->members) {
        path.name = field->name;
        walk_value(w, field->type);
    }
    w->path = path.parent;
}

/* An enum or a union. */
static void walk_choice(struct walk *w, const struct avro_node *node)
{
    uint64_t index = (uint64_t)reader_varlong(&w->in);
    require(w, index < node->members.count,
            node->kind == AVRO_ENUM ? "the enum has no such symbol"
                                    : "the union has no such branch");
    if (node->kind == AVRO_UNION) walk_value(w, node->members.items[index]);
}

static void walk_value(struct walk *w, const struct avro_node *node)
{
    int64_t number = 0;
    work_enter(w->work);
    switch (node->kind) {
    case AVRO_BOOLEAN: require(w, reader_u8(&w->in) <= 1, "a boolean is neither 0 nor 1"); break;
    case AVRO_INT:
    case AVRO_LONG:
        number = reader_varlong(&w->in);
        require(w, node->kind == AVRO_LONG || number == (int32_t)number, "an int is out of range");
        break;
    case AVRO_FLOAT: (void)take(w, sizeof(float)); break;
    case AVRO_DOUBLE: (void)take(w, sizeof(double)); break;
    case AVRO_FIXED: (void)take(w, node->size_bytes); break;
    case AVRO_BYTES: (void)take(w, reader_varlong(&w->in)); break;
    case AVRO_STRING: walk_string(w); break;
    case AVRO_ARRAY:
    case AVRO_MAP: walk_blocks(w, node); break;
    case AVRO_RECORD: walk_record(w, node); break;
    case AVRO_ENUM:
    case AVRO_UNION: walk_choice(w, node); break;
    case AVRO_NULL:
    case AVRO_UNDEFINED: break;
    }
    require(w, true, "");
    work_leave(w->work);
}

void avro_data_check(struct work *work, const struct schemas_data *data)
{
    const struct avro_node *root = data->schema->parsed;
    struct walk w = {.work = work, .in = reader_of(data->payload)};
    if (root->kind == AVRO_BYTES) return; /* Confluent's serializers leave out its length. */
    walk_value(&w, root);
    if (reader_left(&w.in) > 0)
        work_invalid(work, "%zu bytes follow the end of the data", reader_left(&w.in));
}
