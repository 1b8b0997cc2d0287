/* protobuf_internal.h - what the C++ files of the adapter share. Errors are exceptions. */
#pragma once

#ifdef __cplusplus
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/dynamic_message.h>

#include <stdexcept>
#include <string>

#include "serde/protobuf_adapter.h"

namespace pb = google::protobuf;

struct protobuf_file {
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory;
    const pb::FileDescriptor *descriptor = nullptr;
    int range_count = 0;
    int type_count = 0;
};

[[noreturn]] inline void protobuf_fail(const std::string &text)
{
    throw std::runtime_error(text);
}

/* protobuf_modern.cc */

/* Parses .proto source, also that of an edition, which `out` then has as its syntax. */
void protobuf_parse_source(protobuf_text text, pb::FileDescriptorProto &out);
/* Rewrites a file so that libprotobuf 3.21 builds it. Its imports must be in the pool. */
void protobuf_downgrade(const pb::DescriptorPool &pool, pb::FileDescriptorProto &file);
/* A field's name as the schema has it. */
std::string protobuf_declared_name(const pb::FieldDescriptor *field);

/* protobuf_decode.cc and protobuf_encode.cc. They return a warning, or the empty string. */
std::string protobuf_decode(protobuf_file &file,
                            const pb::Descriptor *type,
                            protobuf_text bytes,
                            const protobuf_output &output);
std::string protobuf_encode(const pb::Descriptor *type,
                            const json_node *json,
                            const protobuf_output &output);
#endif
