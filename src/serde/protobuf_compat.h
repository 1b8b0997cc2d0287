/* protobuf_compat.h - one interface to libprotobuf 3 and to the later versions, which use Abseil.
 */
#pragma once

#ifdef __cplusplus
#include <google/protobuf/descriptor.pb.h>

#include <string>
#include <vector>

// Not an alias, because later versions have a namespace of this name.
namespace pb
{
using namespace google::protobuf;
}

#if GOOGLE_PROTOBUF_VERSION < 4022000
#include <google/protobuf/stubs/strutil.h>

#define PROTOBUF_ON_ERROR AddError

namespace compat
{

using text = const std::string &;
using pb::Base64Unescape, pb::SimpleDtoa, pb::SimpleFtoa, pb::WebSafeBase64Unescape;

inline std::string base64(text bytes)
{
    std::string out;
    pb::Base64Escape(bytes, &out);
    return out;
}

inline bool is_utf8(const char *data, size_t size)
{
    return pb::internal::IsStructurallyValidUTF8(data, static_cast<int>(size));
}

// Leaves out empty parts.
inline std::vector<std::string> split_at_commas(text list)
{
    return pb::Split(list, ",");
}

inline bool is_proto3(const pb::FileDescriptor *file)
{
    return file->syntax() == pb::FileDescriptor::SYNTAX_PROTO3;
}

inline void disable_logging()
{
    pb::SetLogHandler(nullptr);
}

// A name from one of the library's own descriptors, as a string that is never freed.
inline const std::string &intern(text name)
{
    return name;
}

} // namespace compat
#else
#include <absl/log/globals.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <google/protobuf/io/strtod.h>
#include <utf8_validity.h>

#include <mutex>
#include <set>

#define PROTOBUF_ON_ERROR RecordError

namespace compat
{

using text = absl::string_view;
using absl::Base64Unescape, absl::WebSafeBase64Unescape, pb::io::SimpleDtoa, pb::io::SimpleFtoa;

inline std::string base64(text bytes)
{
    return absl::Base64Escape(bytes);
}

inline bool is_utf8(const char *data, size_t size)
{
    return utf8_range::IsStructurallyValid({data, size});
}

inline std::vector<std::string> split_at_commas(text list)
{
    return absl::StrSplit(list, ',', absl::SkipEmpty());
}

inline bool is_proto3(const pb::FileDescriptor *file)
{
    pb::FileDescriptorProto heading;
    file->CopyHeadingTo(&heading);
    return heading.syntax() == "proto3";
}

inline void disable_logging()
{
    absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
}

inline const std::string &intern(text name)
{
    static std::mutex mutex;
    static auto *const names = new std::set<std::string>;
    std::lock_guard<std::mutex> lock(mutex);
    return *names->emplace(name).first;
}

} // namespace compat
#endif
#endif
