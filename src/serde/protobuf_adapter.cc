// protobuf_adapter.cc - libprotobuf behind a C interface.
#include <algorithm>
#include <string_view>

#include "serde/protobuf_internal.h"

namespace
{

void set_text(char *error, std::string_view text)
{
    error[text.copy(error, PROTOBUF_ERROR_BYTES - 1)] = '\0';
}

bool report(char *error, const std::exception &exception)
{
    set_text(error, exception.what());
    return false;
}

// ---- schemas ----

// Keeps the first error.
struct errors : pb::DescriptorPool::ErrorCollector {
    std::string first;

    void PROTOBUF_ON_ERROR(compat::text,
                           compat::text element,
                           const pb::Message *,
                           ErrorLocation,
                           compat::text text) override
    {
        if (first.empty()) first = std::string(element) + ": " + std::string(text);
    }
};

// A serializer registers the file of a well-known type when that type is the whole key or value.
// The library's own definition replaces it, as for an import.
void add_message(protobuf_file &file, const proto_flat &flat, const pb::Descriptor *type)
{
    const proto_symbol *symbol = flat.symbols[std::stoi(std::string(type->name()))];
    const pb::Descriptor *known =
        pb::DescriptorPool::generated_pool()->FindMessageTypeByName(symbol->name);
    if (known != nullptr && known->field_count() == type->field_count()) type = known;
    file.by_name[symbol->name] = type;
    std::vector<int32_t> path;
    for (; symbol->index >= 0; symbol = flat.symbols[symbol->parent])
        path.insert(path.begin(), symbol->index);
    if (path.empty()) return;
    file.by_indexes[path] = type;
    file.indexes[type] = path;
}

protobuf_file *build(const proto_flat *flat, char *error)
{
    try {
        [[maybe_unused]] static const bool once = (compat::disable_logging(), true);
        auto file = std::make_unique<protobuf_file>();
        pb::FileDescriptorSet set;
        if (!set.ParseFromArray(flat->files, static_cast<int>(flat->size_bytes)))
            protobuf_fail("libprotobuf cannot read the descriptors");
        for (uint32_t i = 0; i < flat->symbol_count; i++) {
            file->names.emplace_back(flat->symbols[i]->name);
            file->json_names.emplace_back(flat->symbols[i]->json_name);
        }
        file->pool.InternalDontEnforceDependencies();
        for (const pb::FileDescriptorProto &proto : set.file()) {
            errors found;
            const pb::FileDescriptor *built = file->pool.BuildFileCollectingErrors(proto, &found);
            if (built == nullptr) protobuf_fail("libprotobuf refuses the schema: " + found.first);
            file->may_have_groups |= !compat::is_proto3(built) && built->message_type_count() + built->extension_count() > 0;
            for (int i = 0; i < built->message_type_count(); i++)
                add_message(*file, *flat, built->message_type(i));
        }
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
    std::string in_package = file->names[0] + "." + name;
    // Each record asks for a full name, and a search of the library's own types is slow.
    auto found = file->by_name.find(in_package);
    if (found == file->by_name.end()) found = file->by_name.find(name);
    if (found != file->by_name.end()) return to_handle(found->second);
    const pb::Descriptor *type = file->find(in_package);
    return to_handle(type != nullptr ? type : file->find(name));
}

const protobuf_message *by_indexes(const protobuf_file *file, const protobuf_indexes *indexes)
{
    auto found = file->by_indexes.find({indexes->items, indexes->items + indexes->count});
    return found != file->by_indexes.end() ? to_handle(found->second) : nullptr;
}

bool indexes_of(const protobuf_file *file, const protobuf_message *message, protobuf_indexes *out)
{
    auto found = file->indexes.find(to_type(message));
    if (found == file->indexes.end() || found->second.size() > PROTOBUF_DEPTH_MAX) return false;
    out->count = static_cast<int32_t>(found->second.size());
    std::copy(found->second.begin(), found->second.end(), out->items);
    return true;
}

const char *name_of(const protobuf_file *file, const protobuf_message *message)
{
    return file->full_name(to_type(message)).c_str();
}

// ---- values ----

bool decode(protobuf_file *file,
            const protobuf_message *type,
            protobuf_text bytes,
            const protobuf_output *output)
{
    try {
        std::string warning = protobuf_decode(*file, to_type(type), bytes, *output);
        set_text(output->error, warning);
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

bool encode(protobuf_file *file,
            const protobuf_message *type,
            const json_node *json,
            const protobuf_output *output)
{
    try {
        std::string warning = protobuf_encode(*file, to_type(type), json, *output);
        set_text(output->error, warning);
        return true;
    } catch (const std::exception &exception) {
        return report(output->error, exception);
    }
}

} // namespace

extern "C" __attribute__((visibility("default"))) const protobuf_adapter dohle_protobuf_adapter = {
    build, free_file, by_name, by_indexes, indexes_of, name_of, decode, encode};
