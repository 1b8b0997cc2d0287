/* protobuf_internal.h - what the C++ files of the adapter share. Errors are exceptions. */
#pragma once

#ifdef __cplusplus
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>

#include <map>
#include <stdexcept>
#include <string>
#include <vector>

#include "serde/protobuf_adapter.h"
#include "serde/protobuf_compat.h"

struct protobuf_file {
    pb::DescriptorPool pool{pb::DescriptorPool::generated_pool()};
    pb::DynamicMessageFactory factory;
    std::vector<std::string> names, json_names; // Of the symbols of struct proto_flat.
    std::map<std::string, const pb::Descriptor *, std::less<>> by_name;
    std::map<std::vector<int32_t>, const pb::Descriptor *> by_indexes;
    std::map<const pb::Descriptor *, std::vector<int32_t>> indexes;
    bool may_have_groups = false; // A message or an extension is not proto3.
    // Filled by the one thread that encodes: the fields of a message, by their names in JSON.
    std::map<const pb::Descriptor *, std::map<std::string, const pb::FieldDescriptor *>> fields;

    // `otherwise` is for Google's well-known types, which have no symbols.
    static const std::string &look_up(const std::vector<std::string> &table,
                                      compat::text name,
                                      compat::text otherwise)
    {
        if (name[0] > '9') return compat::intern(otherwise);
        size_t index = 0;
        for (size_t i = 0; i < name.size() && name[i] >= '0' && name[i] <= '9'; i++)
            index = index * 10 + static_cast<size_t>(name[i] - '0');
        return table.at(index);
    }

    template <typename Type> const std::string &full_name(const Type *type) const
    {
        return look_up(names, type->name(), type->full_name());
    }

    template <typename Member> const std::string &name(const Member *member) const
    {
        return look_up(names, member->name(), member->name());
    }

    const std::string &json_name(const pb::FieldDescriptor *field) const
    {
        return look_up(json_names, field->name(), field->json_name());
    }

    const pb::Descriptor *find(const std::string &full_name) const
    {
        auto found = by_name.find(full_name);
        return found != by_name.end()
                   ? found->second
                   : pb::DescriptorPool::generated_pool()->FindMessageTypeByName(full_name);
    }
};

[[noreturn]] inline void protobuf_fail(const std::string &text)
{
    throw std::runtime_error(text);
}

/* protobuf_decode.cc and protobuf_encode.cc. They return a warning, or the empty string. */
std::string protobuf_decode(protobuf_file &file,
                            const pb::Descriptor *type,
                            protobuf_text bytes,
                            const protobuf_output &output);
std::string protobuf_encode(protobuf_file &file,
                            const pb::Descriptor *type,
                            const json_node *json,
                            const protobuf_output &output);
#endif
