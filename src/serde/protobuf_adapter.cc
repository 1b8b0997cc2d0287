// protobuf_adapter.cc - libprotobuf behind a C interface, with limits on what it leaves unbounded.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/wrappers.pb.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <stdexcept>
#include <string_view>

#include "serde/protobuf_adapter.h"

namespace pb = google::protobuf;

struct protobuf_file {
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory;
    const pb::FileDescriptor *descriptor = nullptr;
    int range_count = 0;
    int type_count = 0;
};

namespace
{

constexpr size_t NAME_BYTES = 255;
constexpr int RANGES_MAX = 2000;    // libprotobuf compares each reserved range with all the others.
constexpr int VALUE_DEPTH_MAX = 60; // Below the limit of libprotobuf's JSON printer.
// GetPrototype() recurses through the types of fields, with up to 512 bytes of stack for each.
constexpr int TYPES_MAX = 4000;
constexpr size_t MEMORY_PER_OUTPUT_BYTE = 8;

[[noreturn]] void fail(const std::string &text)
{
    throw std::runtime_error(text);
}

bool report(char *error, const std::exception &exception)
{
    (void)snprintf(error, PROTOBUF_ERROR_BYTES, "%s", exception.what());
    return false;
}

// ---- schemas ----

// Keeps the first error.
struct errors : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
    std::string first;

    void AddError(int line, int, const std::string &text) override
    {
        if (first.empty()) first = "line " + std::to_string(line + 1) + ": " + text;
    }

    void AddError(const std::string &,
                  const std::string &element,
                  const pb::Message *,
                  ErrorLocation,
                  const std::string &text) override
    {
        if (first.empty()) first = element + ": " + text;
    }
};

// The parser recurses without a limit.
void check_tokens(protobuf_text text)
{
    errors found;
    pb::io::ArrayInputStream input(text.data, static_cast<int>(text.size));
    pb::io::Tokenizer tokens(&input, &found);
    std::string open; // The closing brackets that are expected.
    while (tokens.Next()) {
        const std::string &token = tokens.current().text;
        if (token == "{" || token == "<") open += token == "{" ? '}' : '>';
        if (!open.empty() && token.size() == 1 && token[0] == open.back()) open.pop_back();
        if (open.size() >= PROTOBUF_DEPTH_MAX) fail("declarations are nested too deeply");
    }
    if (!found.first.empty()) fail(found.first);
}

void check_name(const std::string &name)
{
    if (name.size() > NAME_BYTES) fail("a name is longer than 255 bytes");
}

void count_ranges(protobuf_file &file, int count)
{
    file.range_count += count;
    if (file.range_count > RANGES_MAX)
        fail("there are more than 2000 reserved or extension ranges");
}

void check_enum(protobuf_file &file, const pb::EnumDescriptorProto &type)
{
    check_name(type.name());
    count_ranges(file, type.reserved_range_size());
}

// A registry's message indexes do not count the types that the parser makes for map fields.
void prepare_message(protobuf_file &file, pb::DescriptorProto &type, size_t name_bytes, bool source)
{
    name_bytes += type.name().size() + 1;
    if (name_bytes > NAME_BYTES) fail("a name is longer than 255 bytes");
    if (++file.type_count > TYPES_MAX) fail("there are more than 4000 message types");
    count_ranges(file, type.reserved_range_size() + type.extension_range_size());
    for (const auto &nested : type.enum_type())
        check_enum(file, nested);
    auto &types = *type.mutable_nested_type();
    for (int i = 0, declared = 0; i < types.size(); i++) {
        prepare_message(file, types[i], name_bytes, source);
        if (source && !types[i].options().map_entry()) types.SwapElements(i, declared++);
    }
}

void parse_text(protobuf_file &file, protobuf_text text, pb::FileDescriptorProto &out)
{
    std::string binary;
    bool source = text.size == 0 ||
                  !pb::Base64Unescape(pb::StringPiece(text.data, text.size), &binary) ||
                  binary.empty() || !out.ParseFromString(binary);
    if (source) {
        check_tokens(text);
        errors found;
        pb::io::ArrayInputStream input(text.data, static_cast<int>(text.size));
        pb::io::Tokenizer tokens(&input, &found);
        pb::compiler::Parser parser;
        parser.RecordErrorsTo(&found);
        out.Clear();
        if (!parser.Parse(&tokens, &out)) fail(found.first);
    }
    out.clear_source_code_info();
    check_name(out.package());
    for (const auto &type : out.enum_type())
        check_enum(file, type);
    for (const auto &service : out.service())
        check_name(service.name());
    for (auto &type : *out.mutable_message_type())
        prepare_message(file, type, 0, source);
}

// Options with extensions do not affect the data, and the text format in them has no depth limit.
void drop_custom_options(pb::Message &message)
{
    const pb::Reflection &reflection = *message.GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    reflection.ListFields(message, &fields);
    for (const pb::FieldDescriptor *field : fields) {
        if (field->message_type() == nullptr) continue;
        if (!field->is_repeated()) {
            drop_custom_options(*reflection.MutableMessage(&message, field));
            continue;
        }
        for (int i = reflection.FieldSize(message, field) - 1; i >= 0; i--) {
            pb::Message &item = *reflection.MutableRepeatedMessage(&message, field, i);
            const auto *option = pb::DynamicCastToGenerated<pb::UninterpretedOption>(&item);
            if (option == nullptr) {
                drop_custom_options(item);
            } else if (option->name_size() > 0 && option->name(0).is_extension()) {
                reflection.SwapElements(&message, field, i,
                                        reflection.FieldSize(message, field) - 1);
                reflection.RemoveLast(&message, field);
            }
        }
    }
}

const pb::FileDescriptor *build(protobuf_file &file,
                                pb::FileDescriptorProto &proto,
                                const protobuf_imports &imports,
                                int depth);

void import(protobuf_file &file,
            const std::string &name,
            const protobuf_imports &imports,
            int depth)
{
    if (file.pool.FindFileByName(name) != nullptr) return;
    if (depth == PROTOBUF_DEPTH_MAX) fail("imports are nested too deeply, or form a cycle");
    pb::FileDescriptorProto proto;
    protobuf_text text;
    char error[PROTOBUF_ERROR_BYTES] = "";
    try {
        // The JSON printer relies on the fields of the well-known types.
        if (const auto *known = pb::DescriptorPool::generated_pool()->FindFileByName(name))
            known->CopyTo(&proto);
        else if (imports.find(imports.context, name.c_str(), &text, error))
            parse_text(file, text, proto);
        else
            fail(error);
    } catch (const std::runtime_error &problem) {
        fail("import \"" + name + "\": " + problem.what());
    }
    proto.set_name(name);
    build(file, proto, imports, depth + 1);
}

const pb::FileDescriptor *build(protobuf_file &file,
                                pb::FileDescriptorProto &proto,
                                const protobuf_imports &imports,
                                int depth)
{
    for (const std::string &name : proto.dependency())
        import(file, name, imports, depth);
    if (proto.package() == "google.protobuf" &&
        pb::DescriptorPool::generated_pool()->FindFileByName(proto.name()) == nullptr)
        fail("the package google.protobuf is reserved");
    drop_custom_options(proto);
    errors found;
    const pb::FileDescriptor *built = file.pool.BuildFileCollectingErrors(proto, &found);
    if (built == nullptr) fail(found.first);
    return built;
}

// A serializer registers the file of a well-known type when that type is the whole key or value.
// The library's own definition replaces it, as for an import.
bool replace_well_known(pb::FileDescriptorProto &proto)
{
    if (proto.package() != "google.protobuf" || proto.message_type_size() == 0) return false;
    const pb::Descriptor *first = pb::DescriptorPool::generated_pool()->FindMessageTypeByName(
        "google.protobuf." + proto.message_type(0).name());
    if (first == nullptr || first != first->file()->message_type(0) ||
        first->field_count() != proto.message_type(0).field_size())
        return false;
    proto.Clear();
    first->file()->CopyTo(&proto);
    return true;
}

protobuf_file *parse(protobuf_text text, const protobuf_imports *imports, char *error)
{
    try {
        static pb::LogHandler *const previous = pb::SetLogHandler(nullptr);
        (void)previous;
        auto file = std::make_unique<protobuf_file>();
        pb::FileDescriptorProto proto;
        parse_text(*file, text, proto);
        if (!replace_well_known(proto)) proto.set_name("(schema)");
        file->descriptor = build(*file, proto, *imports, 0);
        return file.release();
    } catch (const std::exception &exception) {
        report(error, exception);
        return nullptr;
    }
}

void free_file(protobuf_file *file)
{
    delete file;
}

const protobuf_message *to_handle(const pb::Descriptor *type)
{
    return reinterpret_cast<const protobuf_message *>(type);
}

const pb::Descriptor *to_type(const protobuf_message *message)
{
    return reinterpret_cast<const pb::Descriptor *>(message);
}

const protobuf_message *by_name(const protobuf_file *file, const char *name)
{
    const pb::Descriptor *type =
        file->pool.FindMessageTypeByName(file->descriptor->package() + "." + name);
    return to_handle(type != nullptr ? type : file->pool.FindMessageTypeByName(name));
}

const protobuf_message *by_indexes(const protobuf_file *file, const protobuf_indexes *indexes)
{
    const pb::Descriptor *type = nullptr;
    for (int i = 0; i < indexes->count; i++) {
        int index = indexes->items[i];
        int count = i == 0 ? file->descriptor->message_type_count() : type->nested_type_count();
        if (index < 0 || index >= count) return nullptr;
        type = i == 0 ? file->descriptor->message_type(index) : type->nested_type(index);
    }
    return to_handle(type);
}

bool indexes_of(const protobuf_file *file, const protobuf_message *message, protobuf_indexes *out)
{
    const pb::Descriptor *type = to_type(message);
    for (out->count = 0; type != nullptr && out->count < PROTOBUF_DEPTH_MAX;
         type = type->containing_type())
        out->items[out->count++] = type->index();
    std::reverse(out->items, out->items + out->count);
    return type == nullptr && to_type(message)->file() == file->descriptor;
}

const char *name_of(const protobuf_message *message)
{
    return to_type(message)->full_name().c_str();
}

// ---- values ----

// Two bytes of a record can make an object of any size. The arena's allocator takes no context.
thread_local size_t memory_left_bytes;

void *allocate_block(size_t size)
{
    if (size > memory_left_bytes) fail("it needs too much memory");
    memory_left_bytes -= size;
    return ::operator new(size);
}

void free_block(void *block, size_t)
{
    ::operator delete(block);
}

pb::ArenaOptions limited_arena(const protobuf_output &output)
{
    pb::ArenaOptions options;
    options.block_alloc = allocate_block;
    options.block_dealloc = free_block;
    memory_left_bytes = output.max_bytes * MEMORY_PER_OUTPUT_BYTE;
    return options;
}

// The JSON printer misses this case, and prints the nanoseconds as an unsigned number.
void check_duration(const pb::Message &duration)
{
    const pb::Descriptor *type = duration.GetDescriptor();
    if (duration.GetReflection()->GetInt64(duration, type->field(0)) > 0 &&
        duration.GetReflection()->GetInt32(duration, type->field(1)) < 0)
        fail("a Duration has positive seconds and negative nanos");
}

// Bounds the work of the JSON printer, which does not count its depth across an Any.
struct inspection {
    protobuf_file &file;
    pb::Arena &arena;
    size_t max_bytes;
    size_t cost = 0;
    int omitted_count = 0;

    void charge(size_t amount)
    {
        cost += amount;
        if (cost > max_bytes)
            fail("its JSON is larger than " + std::to_string(max_bytes) + " bytes");
    }

    pb::Message &read(const pb::Descriptor *type, protobuf_text bytes, int depth)
    {
        pb::Message &message = *file.factory.GetPrototype(type)->New(&arena);
        if (!message.ParsePartialFromArray(bytes.data, static_cast<int>(bytes.size)))
            fail("the data is not a valid " + type->full_name());
        visit(message, depth);
        if (!message.IsInitialized()) fail(type->full_name() + " lacks a required field");
        return message;
    }

    void visit_any(const pb::Message &any, int depth)
    {
        const pb::Descriptor *descriptor = any.GetDescriptor();
        std::string url = any.GetReflection()->GetString(any, descriptor->field(0));
        std::string value = any.GetReflection()->GetString(any, descriptor->field(1));
        if (value.empty()) return;
        const pb::Descriptor *type =
            file.pool.FindMessageTypeByName(url.substr(url.rfind('/') + 1));
        if (type == nullptr) fail("an Any holds \"" + url + "\", which the schema does not import");
        charge(value.size());
        read(type, {value.data(), value.size()}, depth + 1);
    }

    void visit_field(const pb::Message &message, const pb::FieldDescriptor *field, int depth)
    {
        const pb::Reflection &reflection = *message.GetReflection();
        bool repeated = field->is_repeated();
        int count = repeated ? reflection.FieldSize(message, field) : 1;
        // The printer searches the lists of fields and of enum values.
        charge(field->json_name().size() + message.GetDescriptor()->field_count() / 64);
        omitted_count += field->is_extension() || field->type() == pb::FieldDescriptor::TYPE_GROUP;
        for (int i = 0; i < count && field->enum_type() != nullptr; i++) {
            const pb::EnumValueDescriptor *value = field->enum_type()->FindValueByNumber(
                repeated ? reflection.GetRepeatedEnumValue(message, field, i)
                         : reflection.GetEnumValue(message, field));
            charge((value != nullptr ? value->name().size() : 1) +
                   field->enum_type()->value_count() / 64);
        }
        for (int i = 0; i < count && field->message_type() != nullptr; i++)
            visit(repeated ? reflection.GetRepeatedMessage(message, field, i)
                           : reflection.GetMessage(message, field),
                  depth + 1);
    }

    void visit(const pb::Message &message, int depth)
    {
        if (depth > VALUE_DEPTH_MAX) fail("it is nested more than 60 levels deep");
        std::vector<const pb::FieldDescriptor *> fields;
        message.GetReflection()->ListFields(message, &fields);
        omitted_count += message.GetReflection()->GetUnknownFields(message).field_count();
        if (message.GetDescriptor()->full_name() == "google.protobuf.Any")
            visit_any(message, depth);
        if (message.GetDescriptor()->full_name() == "google.protobuf.Duration")
            check_duration(message);
        for (const pb::FieldDescriptor *field : fields)
            visit_field(message, field, depth);
    }
};

// The printer escapes < and > for HTML, so a search for them would miss the record.
void unescape_angle_brackets(std::string &json)
{
    size_t size = 0;
    for (size_t at = 0; at < json.size(); at++) {
        if (json[at] != '\\') {
            json[size++] = json[at];
        } else if (json.compare(at, 6, "\\u003c") == 0 || json.compare(at, 6, "\\u003e") == 0) {
            at += 5;
            json[size++] = json[at] == 'c' ? '<' : '>';
        } else {
            json[size++] = json[at++];
            json[size++] = json[at];
        }
    }
    json.resize(size);
}

bool decode(protobuf_file *file,
            const protobuf_message *type,
            protobuf_text bytes,
            const protobuf_output *output)
{
    try {
        pb::Arena arena(limited_arena(*output));
        inspection inspect{*file, arena, output->max_bytes};
        const pb::Message &message = inspect.read(to_type(type), bytes, 0);
        std::string json;
        pb::util::Status status = pb::util::MessageToJsonString(message, &json);
        if (!status.ok()) fail(status.message().ToString());
        unescape_angle_brackets(json);
        output->append(output->context, {json.data(), json.size()});
        if (inspect.omitted_count > 0)
            (void)snprintf(output->error, PROTOBUF_ERROR_BYTES,
                           "%d unknown, group or extension fields are not shown",
                           inspect.omitted_count);
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

// ---- JSON input ----

// libprotobuf's JSON parser flattens nested arrays, drops nulls in them, merges repeated names,
// reads "yes" as true and rounds integers. These checks refuse such input. They run after the
// parser, on JSON that is valid, has no white space and is within the parser's depth limit.
using json_view = std::string_view;

// Removes the first value or name from `rest`, with the separator after it.
json_view take_token(json_view &rest)
{
    size_t size = 0;
    bool quoted = false;
    for (int depth = 0; size < rest.size(); size++) {
        char c = rest[size];
        if (c == '\\') size++;
        if (c == '"') quoted = !quoted;
        if (quoted) continue;
        if (depth == 0 && (c == ',' || c == ':')) break;
        depth += (c == '[' || c == '{') - (c == ']' || c == '}');
    }
    json_view token = rest.substr(0, size);
    rest.remove_prefix(std::min(size + 1, rest.size()));
    return token;
}

// Without its brackets or quotes.
json_view inside(json_view json)
{
    return json.substr(1, json.size() - 2);
}

std::string unquote(json_view json)
{
    if (json.find('\\') == json_view::npos) return std::string(inside(json));
    pb::StringValue text;
    if (!pb::util::JsonStringToMessage(std::string(json), &text).ok()) fail("invalid string");
    return text.value();
}

void expect(bool valid, const std::string &name, const char *what)
{
    if (!valid) fail(name + ": expected " + what);
}

// The parser reads a number as a double unless it has only digits and fits in 64 bits.
bool is_exact_integer(const std::string &number)
{
    constexpr size_t DOUBLE_DIGITS = 15;
    constexpr double DOUBLE_INTEGER_LIMIT = 0x1p53;
    if (number.find_first_of(".eE") == std::string::npos) {
        errno = 0;
        if (number[0] == '-')
            (void)strtoll(number.c_str(), nullptr, 10);
        else
            (void)strtoull(number.c_str(), nullptr, 10);
        return errno == 0;
    }
    std::string digits = number.substr(0, number.find_first_of("eE"));
    digits.erase(std::remove(digits.begin(), digits.end(), '.'), digits.end());
    size_t first = digits.find_first_not_of("-0");
    if (first == std::string::npos) return true;
    double size = std::abs(strtod(number.c_str(), nullptr));
    return digits.find_last_not_of('0') - first < DOUBLE_DIGITS && size >= 1 &&
           size < DOUBLE_INTEGER_LIMIT;
}

void check_scalar(const pb::FieldDescriptor *field, const std::string &name, json_view json)
{
    expect(json[0] != '[' && json[0] != '{', name, "a single value");
    switch (field->cpp_type()) {
    case pb::FieldDescriptor::CPPTYPE_BOOL:
        expect(json == "true" || json == "false" || json == "\"true\"" || json == "\"false\"", name,
               "true or false");
        break;
    case pb::FieldDescriptor::CPPTYPE_STRING:
    case pb::FieldDescriptor::CPPTYPE_FLOAT:
    case pb::FieldDescriptor::CPPTYPE_DOUBLE: break;
    default:
        expect(json[0] == '"' || json == "null" || is_exact_integer(std::string(json)), name,
               "an integer in range; write a large one without a fraction or exponent");
    }
}

const pb::FieldDescriptor *find_field(const pb::Descriptor *type, const std::string &name)
{
    const pb::FieldDescriptor *field = type->FindFieldByCamelcaseName(name);
    if (field != nullptr && field->json_name() == name) return field;
    for (int i = 0; i < type->field_count(); i++)
        if (type->field(i)->json_name() == name) return type->field(i);
    return type->FindFieldByName(name);
}

// The value of an object's member, or an empty view.
json_view find_member(json_view object, const char *name)
{
    for (json_view rest = inside(object); !rest.empty();) {
        bool found = unquote(take_token(rest)) == name;
        json_view value = take_token(rest);
        if (found) return value;
    }
    return {};
}

void check_message(const pb::Descriptor *type, const std::string &name, json_view json);

// A singular field, an array element or a map value.
void check_element(const pb::FieldDescriptor *field, const std::string &name, json_view json)
{
    const pb::Descriptor *type = field->message_type();
    bool nullable = type != nullptr
                        ? type->full_name() == "google.protobuf.Value"
                        : field->enum_type() != nullptr &&
                              field->enum_type()->full_name() == "google.protobuf.NullValue";
    expect(json != "null" || nullable, name, "a value, not null");
    if (type != nullptr)
        check_message(type, name, json);
    else
        check_scalar(field, name, json);
}

void check_field(const pb::FieldDescriptor *field, const std::string &name, json_view json)
{
    if (json == "null") return;
    if (field->is_map()) {
        expect(json[0] == '{', name, "an object");
        for (json_view rest = inside(json); !rest.empty();) {
            check_scalar(field->message_type()->field(0), name, take_token(rest));
            check_element(field->message_type()->field(1), name, take_token(rest));
        }
    } else if (field->is_repeated()) {
        expect(json[0] == '[', name, "an array");
        for (json_view rest = inside(json); !rest.empty();)
            check_element(field, name, take_token(rest));
    } else {
        check_element(field, name, json);
    }
}

// `in_any`: the object also has the member "@type".
void check_fields(const pb::Descriptor *type, json_view object, bool in_any)
{
    std::set<const pb::FieldDescriptor *> seen;
    for (json_view rest = inside(object); !rest.empty();) {
        std::string name = unquote(take_token(rest));
        json_view value = take_token(rest);
        if (in_any && name == "@type") continue;
        const pb::FieldDescriptor *field = find_field(type, name);
        if (field == nullptr) fail(type->full_name() + " has no field \"" + name + "\"");
        if (!seen.insert(field).second) fail(name + ": the field is given twice");
        check_field(field, name, value);
    }
}

void check_any(const pb::DescriptorPool &pool, const std::string &name, json_view object)
{
    if (object == "{}") return;
    json_view quoted = find_member(object, "@type");
    expect(!quoted.empty() && quoted[0] == '"', name, "a member \"@type\"");
    std::string url = unquote(quoted);
    const pb::Descriptor *type = pool.FindMessageTypeByName(url.substr(url.rfind('/') + 1));
    expect(type != nullptr, name, "a \"@type\" that the schema imports");
    if (type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED) {
        check_fields(type, object, true);
        return;
    }
    json_view value = find_member(object, "value");
    if (!value.empty() && value != "null") check_message(type, name, value);
}

void check_message(const pb::Descriptor *type, const std::string &name, json_view json)
{
    switch (type->well_known_type()) {
    case pb::Descriptor::WELLKNOWNTYPE_VALUE: return;
    case pb::Descriptor::WELLKNOWNTYPE_LISTVALUE: expect(json[0] == '[', name, "an array"); return;
    case pb::Descriptor::WELLKNOWNTYPE_STRUCT: expect(json[0] == '{', name, "an object"); return;
    case pb::Descriptor::WELLKNOWNTYPE_ANY:
        expect(json[0] == '{', name, "an object");
        check_any(*type->file()->pool(), name, json);
        return;
    case pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED:
        expect(json[0] == '{', name, "an object");
        break;
    default: break; // A wrapper, or a type that is written as a string.
    }
    if (json[0] == '{')
        check_fields(type, json, false);
    else
        check_scalar(type->field(0), name, json);
}

bool encode(protobuf_file *file,
            const protobuf_message *type,
            protobuf_text json,
            const protobuf_output *output)
{
    try {
        pb::Arena arena(limited_arena(*output));
        pb::Message &message = *file->factory.GetPrototype(to_type(type))->New(&arena);
        pb::util::Status status =
            pb::util::JsonStringToMessage(pb::StringPiece(json.data, json.size), &message);
        if (!status.ok()) {
            std::string text = status.message().ToString();
            fail(text.substr(std::min(text.find_first_not_of(": "), text.size())));
        }
        check_message(to_type(type), to_type(type)->full_name(), {json.data, json.size});
        std::string bytes = message.SerializeAsString();
        output->append(output->context, {bytes.data(), bytes.size()});
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

} // namespace

extern "C" __attribute__((visibility("default"))) const protobuf_adapter dohle_protobuf_adapter = {
    parse, free_file, by_name, by_indexes, indexes_of, name_of, decode, encode};
