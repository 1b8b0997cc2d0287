// protobuf_adapter.cc - libprotobuf behind a C interface, with limits on what it leaves unbounded.
#include <google/protobuf/stubs/strutil.h>

#include <algorithm>
#include <cstdio>

#include "serde/protobuf_internal.h"

namespace
{

constexpr size_t NAME_BYTES = 255;
constexpr int RANGES_MAX = 2000; // libprotobuf compares each reserved range with all the others.
// GetPrototype() recurses through the types of fields, with up to 512 bytes of stack for each.
constexpr int TYPES_MAX = 4000;

bool report(char *error, const std::exception &exception)
{
    (void)snprintf(error, PROTOBUF_ERROR_BYTES, "%s", exception.what());
    return false;
}

// ---- schemas ----

// Keeps the first error.
struct errors : pb::DescriptorPool::ErrorCollector {
    std::string first;

    void AddError(const std::string &,
                  const std::string &element,
                  const pb::Message *,
                  ErrorLocation,
                  const std::string &text) override
    {
        if (first.empty()) first = element + ": " + text;
    }
};

void check_name(const std::string &name)
{
    if (name.size() > NAME_BYTES) protobuf_fail("a name is longer than 255 bytes");
}

void count_ranges(protobuf_file &file, int count)
{
    file.range_count += count;
    if (file.range_count > RANGES_MAX)
        protobuf_fail("there are more than 2000 reserved or extension ranges");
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
    if (name_bytes > NAME_BYTES) protobuf_fail("a name is longer than 255 bytes");
    if (++file.type_count > TYPES_MAX) protobuf_fail("there are more than 4000 message types");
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
        out.Clear();
        protobuf_parse_source(text, out);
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
    if (depth == PROTOBUF_DEPTH_MAX)
        protobuf_fail("imports are nested too deeply, or form a cycle");
    pb::FileDescriptorProto proto;
    protobuf_text text;
    char error[PROTOBUF_ERROR_BYTES] = "";
    try {
        // The JSON mapping relies on the fields of the well-known types.
        if (const auto *known = pb::DescriptorPool::generated_pool()->FindFileByName(name))
            known->CopyTo(&proto);
        else if (imports.find(imports.context, name.c_str(), &text, error))
            parse_text(file, text, proto);
        else
            protobuf_fail(error);
    } catch (const std::runtime_error &problem) {
        protobuf_fail("import \"" + name + "\": " + problem.what());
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
        protobuf_fail("the package google.protobuf is reserved");
    protobuf_downgrade(file.pool, proto);
    errors found;
    const pb::FileDescriptor *built = file.pool.BuildFileCollectingErrors(proto, &found);
    if (built == nullptr) protobuf_fail(found.first);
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

bool decode(protobuf_file *file,
            const protobuf_message *type,
            protobuf_text bytes,
            const protobuf_output *output)
{
    try {
        std::string warning = protobuf_decode(*file, to_type(type), bytes, *output);
        (void)snprintf(output->error, PROTOBUF_ERROR_BYTES, "%s", warning.c_str());
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

bool encode(const protobuf_message *type, const json_node *json, const protobuf_output *output)
{
    try {
        std::string warning = protobuf_encode(to_type(type), json, *output);
        (void)snprintf(output->error, PROTOBUF_ERROR_BYTES, "%s", warning.c_str());
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

} // namespace

extern "C" __attribute__((visibility("default"))) const protobuf_adapter dohle_protobuf_adapter = {
    parse, free_file, by_name, by_indexes, indexes_of, name_of, decode, encode};
