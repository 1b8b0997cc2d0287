/* proto_print.c - prints a .proto file in Confluent's layout, as stored or normalized. */
#include "schemas/number.h"
#include "schemas/proto.h"

struct printer {
    struct work *work;
    bool normalize;
    uint32_t indent;
    uint32_t column; /* Only whether it is 0 matters. */
};

static void put_view(struct printer *p, struct view text)
{
    work_spend(p->work, p->column == 0 ? 1 + p->indent / 4 : 0);
    if (p->column == 0) out_repeat(p->work->out, ' ', (size_t)2 * p->indent);
    work_put(p->work, text);
    p->column = text.size == 0 || text.data[text.size - 1] != '\n';
}

/* A newline may only be the last character. An empty line is indented too. */
static void put(struct printer *p, const char *text)
{
    put_view(p, view_of_string(text));
}

static void put_string(struct printer *p, struct view text)
{
    static const char codes[] = "\a\b\f\n\r\t\v\\'\"", names[] = "abfnrtv\\'\"";
    uint32_t start = 0;
    put(p, "\"");
    for (uint32_t i = 0; i < text.size; i++) {
        const char *code = text.data[i] != 0 ? strchr(codes, text.data[i]) : NULL;
        if (code == NULL) continue;
        put_view(p, work_slice(text, start, i));
        put(p, (char[]){'\\', names[code - codes], '\0'});
        start = i + 1;
    }
    put_view(p, work_slice(text, start, text.size));
    put(p, "\"");
}

/* ---- options ---- */

static struct view option_name(const struct proto_option *option)
{
    return option->extension != NULL ? option->extension->full : option->name;
}

static int option_order(const void *a, const void *b)
{
    return work_text_order(option_name(a), option_name(b));
}

static bool is_map(const struct proto_option *option)
{
    return option->kind == PROTO_MAP || option->kind == PROTO_PATH;
}

/* One option for several of the same name: maps merge, and other values form a list. */
static struct proto_option *merged(struct work *work, struct work_list same)
{
    struct proto_option *result = WORK_NEW(work, struct proto_option);
    *result = *(struct proto_option *)same.items[0];
    result->items = (struct work_list){0};
    result->kind = PROTO_MAP;
    work_foreach (struct proto_option, option, same) {
        if (!is_map(option)) result->kind = PROTO_LIST;
    }
    work_foreach (struct proto_option, option, same) {
        if (result->kind == PROTO_LIST && option->kind != PROTO_LIST) {
            work_push(work, &result->items, option);
            continue;
        }
        work_foreach (struct proto_option, item, option->items)
            work_push(work, &result->items, item);
    }
    return result;
}

enum level { OPTIONS, ENTRIES };

static struct work_list normalized(struct work *work, struct work_list options, enum level level)
{
    struct work_list sorted = work_sorted(work, options, option_order), result = {0};
    for (uint32_t i = 0, count = 0; i < sorted.count; i += count) {
        struct proto_option *option = sorted.items[i];
        bool single =
            level == ENTRIES || (option->extension != NULL &&
                                 option->extension->label != PROTO_REPEATED && is_map(option));
        count = 1;
        while (single && i + count < sorted.count &&
               option_order(option, sorted.items[i + count]) == 0)
            count++;
        if (count > 1) option = merged(work, (struct work_list){sorted.items + i, count, count});
        if (level == OPTIONS || option->kind != PROTO_LIST || option->items.count > 0)
            work_push(work, &result, option);
    }
    return result;
}

static void put_word(struct printer *p, struct view word)
{
    struct number number;
    int64_t integer = 0;
    if (p->normalize && proto_integer(word, &integer))
        work_put_integer(p->work, integer);
    else if (p->normalize && word.size < 100 && !work_is_letter(word.data[0]) &&
             number_parse(p->work, word, &number))
        number_put_plain(p->work, &number);
    else
        put_view(p, word);
}

static void put_option_name(struct printer *p, const struct proto_option *option)
{
    put(p, option->custom ? "(" : "");
    put_view(p, p->normalize ? option_name(option) : option->name);
    put(p, option->custom ? ")" : "");
}

static void put_value(struct printer *p, const struct proto_option *option)
{
    struct work_list items = option->items;
    put(p, "");
    if (option->kind == PROTO_STRING) {
        put_string(p, option->text);
    } else if (option->kind == PROTO_WORD) {
        put_word(p, option->text);
    } else if (p->normalize && option->kind == PROTO_LIST && items.count == 1) {
        put_value(p, items.items[0]);
    } else {
        if (p->normalize && is_map(option)) items = normalized(p->work, items, ENTRIES);
        put(p, is_map(option) ? "{\n" : "[\n");
        p->indent++;
        for (uint32_t i = 0; i < items.count; i++) {
            const struct proto_option *item = items.items[i];
            if (is_map(option)) {
                put(p, item->custom ? "[" : "");
                put_view(p, item->name);
                put(p, item->custom ? "]: " : ": ");
            }
            put_value(p, item);
            put(p, i + 1 < items.count ? ",\n" : "\n");
        }
        p->indent--;
        put(p, is_map(option) ? "}" : "]");
    }
}

static void put_option(struct printer *p, const struct proto_option *option)
{
    put_option_name(p, option);
    while (option->kind == PROTO_PATH && !p->normalize) {
        option = option->items.items[0];
        put(p, ".");
        put_option_name(p, option);
    }
    put(p, " = ");
    put_value(p, option);
}

static void put_option_statements(struct printer *p, const struct proto_node *node)
{
    struct work_list options =
        p->normalize ? normalized(p->work, node->options, OPTIONS) : node->options;
    work_foreach (struct proto_option, option, options) {
        put(p, "option ");
        put_option(p, option);
        put(p, ";\n");
    }
}

static int special_rank(const struct proto_option *option)
{
    if (option->custom) return 0;
    return view_is(option->name, "default") + 2 * view_is(option->name, "json_name");
}

static int special_last(const void *a, const void *b)
{
    return special_rank(a) - special_rank(b);
}

static void put_brackets(struct printer *p, const struct proto_node *node)
{
    struct work_list options = p->normalize ? normalized(p->work, node->options, OPTIONS)
                                            : work_sorted(p->work, node->options, special_last);
    if (options.count == 0) return;
    bool lines = options.count > 1;
    put(p, lines ? " [\n" : " [");
    p->indent += lines;
    for (uint32_t i = 0; i < options.count; i++) {
        put_option(p, options.items[i]);
        if (lines) put(p, i + 1 < options.count ? ",\n" : "\n");
    }
    p->indent -= lines;
    put(p, "]");
}

/* ---- the order of normalized declarations ---- */

static int64_t lowest_number(const struct proto_node *node)
{
    int64_t lowest = node->kind == PROTO_ONEOF ? INT64_MAX : node->number;
    if (node->kind != PROTO_ONEOF) return lowest;
    work_foreach (struct proto_node, child, node->children)
        lowest = MIN(lowest, child->number);
    return lowest;
}

static int node_order(const void *left, const void *right)
{
    const struct proto_node *a = left, *b = right;
    if ((a->kind == PROTO_NAME) != (b->kind == PROTO_NAME)) return a->kind == PROTO_NAME ? 1 : -1;
    if (a->number != b->number) return a->number < b->number ? -1 : 1;
    if (a->last != b->last) return a->last < b->last ? -1 : 1;
    return a->kind == PROTO_FIELD ? 0 : work_text_order(a->name, b->name);
}

static int label_order(const void *a, const void *b)
{
    return (int)((const struct proto_node *)a)->label - (int)((const struct proto_node *)b)->label;
}

static struct proto_node *copy_of(struct work *work, const struct proto_node *node)
{
    struct proto_node *copy = WORK_NEW(work, struct proto_node);
    *copy = *node;
    return copy;
}

/* One statement for each number, range or name. */
static struct work_list split_ranges(struct work *work, struct work_list statements)
{
    struct work_list items = {0}, result = {0};
    work_foreach (struct proto_node, statement, statements) {
        work_foreach (struct proto_node, item, statement->children)
            work_push(work, &items, item);
    }
    items = work_sorted(work, items, node_order);
    work_foreach (struct proto_node, item, items) {
        struct proto_node *statement = copy_of(work, item->parent);
        statement->children = (struct work_list){0};
        work_push(work, &statement->children, item);
        work_push(work, &result, statement);
    }
    return result;
}

/* One block for each extended message. */
static struct work_list join_extends(struct work *work, struct work_list blocks)
{
    struct work_list result = {0};
    struct work_table *seen = NULL;
    work_foreach (struct proto_node, block, blocks) {
        void **slot = work_slot(
            work, &seen, block->type.target != NULL ? block->type.target->full : block->type.name);
        struct proto_node *joined = *slot;
        if (joined == NULL) {
            *slot = joined = copy_of(work, block);
            joined->children = (struct work_list){0};
            work_push(work, &result, joined);
        }
        work_foreach (struct proto_node, field, block->children)
            work_push(work, &joined->children, field);
    }
    return result;
}

static struct work_list select_children(struct printer *p,
                                        const struct proto_node *node,
                                        enum proto_kind kind)
{
    struct work_list all = proto_children(p->work, node, kind), kept = {0};
    if (!p->normalize || kind == PROTO_ENUM || kind == PROTO_SERVICE || kind == PROTO_RPC)
        return all;
    if (kind == PROTO_RESERVED || kind == PROTO_EXTENSIONS) return split_ranges(p->work, all);
    if (kind == PROTO_EXTEND) return join_extends(p->work, all);
    work_foreach (struct proto_node, child, all) {
        if (child->map_entry || (kind == PROTO_ONEOF && child->children.count == 0)) continue;
        struct proto_node *item = kind == PROTO_ONEOF ? copy_of(p->work, child) : child;
        if (kind == PROTO_ONEOF) item->number = lowest_number(child);
        work_push(p->work, &kept, item);
    }
    /* Records refer to messages by position, so these keep their order. */
    return kind == PROTO_MESSAGE ? kept : work_sorted(p->work, kept, node_order);
}

/* ---- declarations ---- */

static void put_node(struct printer *p, const struct proto_node *node);

static void put_type(struct printer *p, const struct proto_type *type)
{
    bool qualify = p->normalize && type->target != NULL;
    put(p, type->stream ? "stream " : "");
    put(p, qualify ? "." : "");
    put_view(p, qualify ? type->target->full : type->name);
}

static void put_nodes(struct printer *p, struct work_list nodes)
{
    work_foreach (struct proto_node, node, nodes)
        put_node(p, node);
}

/* A newline, at the indentation of the parent, precedes each section that is not empty. */
static void begin_section(struct printer *p, const struct proto_node *parent)
{
    if (parent->kind != PROTO_ENUM || p->column > 0) put(p, "\n");
    p->indent += parent->kind != PROTO_FILE;
}

static void put_section(struct printer *p, const struct proto_node *parent, struct work_list nodes)
{
    if (nodes.count == 0) return;
    begin_section(p, parent);
    put_nodes(p, nodes);
    p->indent -= parent->kind != PROTO_FILE;
}

static void put_sections(struct printer *p, const struct proto_node *node)
{
    static const enum proto_kind kinds[] = {PROTO_CONSTANT, PROTO_RPC,   PROTO_FIELD,
                                            PROTO_ONEOF,    PROTO_GROUP, PROTO_EXTENSIONS};
    bool file = node->kind == PROTO_FILE;
    put_section(p, node, select_children(p, node, PROTO_RESERVED));
    if (node->options.count > 0) {
        begin_section(p, node);
        put_option_statements(p, node);
        p->indent -= !file;
    }
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
        put_section(p, node, select_children(p, node, kinds[i]));
    struct work_list types = select_children(p, node, PROTO_MESSAGE),
                     enums = select_children(p, node, PROTO_ENUM);
    work_foreach (struct proto_node, item, enums)
        work_push(p->work, &types, item);
    if (file) put_section(p, node, types);
    put_section(p, node, select_children(p, node, PROTO_EXTEND));
    put_section(p, node, file ? select_children(p, node, PROTO_SERVICE) : types);
}

static void put_body(struct printer *p, const struct proto_node *node)
{
    put(p, " {");
    put_sections(p, node);
    put(p, node->kind == PROTO_RPC ? "}" : "}\n");
}

static void put_field(struct printer *p, const struct proto_node *field)
{
    static const char *const labels[] = {"", "optional ", "required ", "repeated "};
    const struct proto_type *key = NULL, *value = NULL;
    if (proto_map_types(field, &key, &value) && (p->normalize || key == &field->key)) {
        put(p, "map<");
        put_type(p, key);
        put(p, ", ");
        put_type(p, value);
        put(p, "> ");
    } else if (field->kind != PROTO_CONSTANT) {
        put(p, labels[field->label]);
        if (field->kind == PROTO_GROUP)
            put(p, "group");
        else
            put_type(p, &field->type);
        put(p, " ");
    }
    put_view(p, field->name);
    put(p, " = ");
    work_put_integer(p->work, field->number);
    if (field->kind == PROTO_GROUP) {
        put_body(p, field);
        return;
    }
    put_brackets(p, field);
    put(p, ";\n");
}

static void put_ranges(struct printer *p, const struct proto_node *node)
{
    put(p, node->kind == PROTO_RESERVED ? "reserved " : "extensions ");
    for (uint32_t i = 0; i < node->children.count; i++) {
        const struct proto_node *item = node->children.items[i];
        if (i > 0) put(p, ", ");
        if (item->kind == PROTO_NAME)
            put_string(p, item->name);
        else
            work_put_integer(p->work, item->number);
        if (item->kind != PROTO_RANGE || (p->normalize && item->number == item->last)) continue;
        put(p, " to ");
        if (item->last >= PROTO_NUMBER_MAX)
            put(p, "max");
        else
            work_put_integer(p->work, item->last);
    }
    put_brackets(p, node);
    put(p, ";\n");
}

static void put_rpc(struct printer *p, const struct proto_node *rpc)
{
    put(p, "rpc ");
    put_view(p, rpc->name);
    put(p, " (");
    put_type(p, &rpc->type);
    put(p, ") returns (");
    put_type(p, &rpc->key);
    put(p, ")");
    if (rpc->options.count > 0) put_body(p, rpc);
    put(p, ";\n");
}

static void put_node(struct printer *p, const struct proto_node *node)
{
    static const char *const keywords[] = {[PROTO_MESSAGE] = "message ",
                                           [PROTO_ENUM] = "enum ",
                                           [PROTO_ONEOF] = "oneof ",
                                           [PROTO_EXTEND] = "extend ",
                                           [PROTO_SERVICE] = "service "};
    switch (node->kind) {
    case PROTO_FIELD:
    case PROTO_GROUP:
    case PROTO_CONSTANT: put_field(p, node); break;
    case PROTO_RESERVED:
    case PROTO_EXTENSIONS: put_ranges(p, node); break;
    case PROTO_RPC: put_rpc(p, node); break;
    default:
        put(p, keywords[node->kind]);
        if (node->kind == PROTO_EXTEND)
            put_type(p, &node->type);
        else
            put_view(p, node->name);
        put_body(p, node);
    }
}

static void put_imports(struct printer *p, const struct proto_node *file)
{
    struct work_list imports =
        work_sorted(p->work, select_children(p, file, PROTO_IMPORT), label_order);
    for (uint32_t i = 0; i < imports.count; i++) {
        const struct proto_node *import = imports.items[i];
        if (i == 0) put(p, "\n");
        if (p->normalize && i > 0 && node_order(imports.items[i - 1], import) == 0) continue;
        put(p, import->label == PROTO_PUBLIC ? "import public "
               : import->label == PROTO_WEAK ? "import weak "
                                             : "import ");
        put_string(p, import->name);
        put(p, ";\n");
    }
}

void proto_print(struct work *work, const void *parsed, enum schemas_form form)
{
    const struct proto_node *file = parsed;
    struct printer p = {.work = work, .normalize = form == SCHEMAS_NORMALIZED};
    if (form == SCHEMAS_SERIALIZED) {
        proto_encode(work, file);
        return;
    }
    if (file->syntax == PROTO_3) put(&p, "syntax = \"proto3\";\n");
    if (file->syntax == PROTO_2 && !p.normalize) put(&p, "syntax = \"proto2\";\n");
    if (file->name.size > 0) {
        put(&p, "package ");
        put_view(&p, file->name);
        put(&p, ";\n");
    }
    put_imports(&p, file);
    put_sections(&p, file);
}
