// protobuf_modern.cc - lets libprotobuf 3.21 read what current protoc accepts: newer options,
// field names that differ only in case or underscores, and editions.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <map>
#include <set>

#include "serde/protobuf_internal.h"

namespace
{

using field_proto = pb::FieldDescriptorProto;
using token = pb::io::Tokenizer::Token;

// No declared name has this, because it makes the name longer than the limit of 255 bytes.
const std::string RENAMED(256, '0');

// ---- source text ----

struct first_error : pb::io::ErrorCollector {
    std::string text;

    void AddError(int line, int, const std::string &message) override
    {
        if (text.empty()) text = "line " + std::to_string(line + 1) + ": " + message;
    }
};

// Rewrites a stream of tokens, and keeps their line numbers.
struct rewriter {
    std::string text;
    std::string statement; // The first token of the current one.
    std::string open;      // The closing brackets that are expected.
    token previous{}, before_previous{};
    int line = 0;
    bool edition = false;

    // The parser recurses without a limit.
    void count_depth(const std::string &word)
    {
        if (word == "{" || word == "<") open += word == "{" ? '}' : '>';
        if (!open.empty() && word.size() == 1 && word[0] == open.back()) open.pop_back();
        if (open.size() >= PROTOBUF_DEPTH_MAX) protobuf_fail("declarations are nested too deeply");
    }

    std::string edition_word(const token &current, const token &next, bool first) const
    {
        const std::string &word = current.text;
        bool identifier = current.type == pb::io::Tokenizer::TYPE_IDENTIFIER;
        if (statement == "edition" && open.empty())
            return first ? "syntax" : word == "=" || word == ";" ? word : "'proto3'";
        if (statement == "import" && open.empty() && (first ? next : current).text == "option")
            return "";
        if (statement == "import" && previous.text == "option") return ""; // Only options use it.
        if (first && (word == "export" || word == "local") &&
            (next.text == "message" || next.text == "enum"))
            return "";
        if (statement == "reserved" && identifier &&
            (previous.text == "reserved" || previous.text == ","))
            return "'" + word + "'";
        return word;
    }

    void add(const token &current, const token &next)
    {
        bool first = previous.text.empty() || previous.text == ";" || previous.text == "{" ||
                     previous.text == "}";
        if (first) statement = current.text;
        edition = edition || (previous.text.empty() && current.text == "edition");
        count_depth(current.text);
        text.append(static_cast<size_t>(current.line - line), '\n');
        line = current.line;
        // The parser takes -inf and -nan only as defaults.
        bool sign = current.text == "-" && (next.text == "inf" || next.text == "nan") &&
                    before_previous.text != "default";
        if (!sign) text += (edition ? edition_word(current, next, first) : current.text) + " ";
        before_previous = previous;
        previous = current;
    }
};

// ---- editions ----

struct features {
    std::map<std::string, std::string> values = {
        {"field_presence",          "EXPLICIT"},
        {"repeated_field_encoding", "PACKED"  }
    };

    // With those that these options set, as "features.x = Y" or "features = { x: Y }".
    template <typename Options> features with(const Options &options) const
    {
        features result = *this;
        for (const pb::UninterpretedOption &option : options.uninterpreted_option()) {
            if (option.name_size() == 0 || option.name(0).name_part() != "features") continue;
            if (option.name_size() == 2)
                result.values[option.name(1).name_part()] = option.identifier_value();
            for (const char *name : {"field_presence", "repeated_field_encoding", "enum_type",
                                     "message_encoding", "utf8_validation"}) {
                const std::string &text = option.aggregate_value();
                size_t at = text.find(name + std::string(" : "));
                if (at == std::string::npos) continue;
                at = text.find(": ", at) + 2;
                result.values[name] = text.substr(at, text.find(' ', at) - at);
            }
        }
        return result;
    }

    bool is(const char *name, const char *value) const
    {
        auto found = values.find(name);
        return found != values.end() && found->second == value;
    }
};

// An edition becomes proto3 if that can express it, and else proto2.
struct edition_converter {
    std::set<std::string> enum_names; // Of the file and its imports, without their scopes.
    bool proto3 = true;

    template <typename Enums> void survey_enums(const Enums &enums, const features &outer)
    {
        for (const auto &type : enums) {
            enum_names.insert(type.name());
            proto3 = proto3 && !outer.with(type.options()).is("enum_type", "CLOSED");
        }
    }

    void survey(const pb::DescriptorProto &type, const features &outer)
    {
        features own = outer.with(type.options());
        survey_enums(type.enum_type(), own);
        proto3 = proto3 && type.extension_range_size() == 0 && type.extension_size() == 0;
        for (const auto &field : type.field()) {
            features set = own.with(field.options());
            proto3 = proto3 && !set.is("field_presence", "LEGACY_REQUIRED") &&
                     !set.is("message_encoding", "DELIMITED") && !set.is("utf8_validation", "NONE");
        }
        for (const auto &nested : type.nested_type())
            survey(nested, own);
    }

    void survey_import(const pb::FileDescriptor *file)
    {
        pb::FileDescriptorProto proto;
        edition_converter other;
        file->CopyTo(&proto);
        other.survey_enums(proto.enum_type(), {});
        for (const auto &type : proto.message_type())
            other.survey(type, {});
        enum_names.merge(other.enum_names);
        // proto3 cannot use the enums of proto2.
        proto3 = proto3 && (file->syntax() == pb::FileDescriptor::SYNTAX_PROTO3 ||
                            file->package() == "google.protobuf");
    }

    void convert_field(field_proto &field, const features &set, bool in_map) const
    {
        std::string name = field.type_name().substr(field.type_name().rfind('.') + 1);
        bool message = !field.has_type() && enum_names.count(name) == 0;
        bool packable = !message && field.type() != field_proto::TYPE_STRING &&
                        field.type() != field_proto::TYPE_BYTES;
        field.clear_default_value();
        if (message && !in_map && set.is("message_encoding", "DELIMITED"))
            field.set_type(field_proto::TYPE_GROUP);
        if (field.label() == field_proto::LABEL_REPEATED && packable)
            field.mutable_options()->set_packed(set.is("repeated_field_encoding", "PACKED"));
        if (set.is("field_presence", "LEGACY_REQUIRED"))
            field.set_label(field_proto::LABEL_REQUIRED);
    }

    void convert(pb::DescriptorProto &type, const features &outer) const
    {
        features own = outer.with(type.options());
        std::set<std::string> maps;
        for (auto &nested : *type.mutable_nested_type()) {
            convert(nested, own);
            if (nested.options().map_entry()) maps.insert(nested.name());
        }
        for (auto &field : *type.mutable_extension())
            convert_field(field, own.with(field.options()), false);
        for (auto &field : *type.mutable_field()) {
            features set = own.with(field.options());
            convert_field(field, set,
                          type.options().map_entry() || maps.count(field.type_name()) > 0);
            if (!proto3 || type.options().map_entry() || field.has_oneof_index() ||
                field.label() == field_proto::LABEL_REPEATED ||
                !set.is("field_presence", "EXPLICIT"))
                continue;
            field.set_proto3_optional(true);
            field.set_oneof_index(type.oneof_decl_size());
            type.add_oneof_decl()->set_name("X" + RENAMED + std::to_string(field.number()));
        }
    }

    void convert(const pb::DescriptorPool &pool, pb::FileDescriptorProto &file)
    {
        features own = features().with(file.options());
        proto3 = file.extension_size() == 0;
        for (const std::string &name : file.dependency())
            survey_import(pool.FindFileByName(name));
        survey_enums(file.enum_type(), own);
        for (const auto &type : file.message_type())
            survey(type, own);
        for (auto &type : *file.mutable_message_type())
            convert(type, own);
        for (auto &field : *file.mutable_extension())
            convert_field(field, own.with(field.options()), false);
        file.set_syntax(proto3 ? "proto3" : "proto2");
    }
};

// ---- options and names ----

bool affects_data(const pb::UninterpretedOption &option)
{
    static const std::set<std::string> names = {"packed", "allow_alias", "map_entry",
                                                "message_set_wire_format"};
    return option.name_size() == 1 && !option.name(0).is_extension() &&
           names.count(option.name(0).name_part()) > 0;
}

// The others may be newer than the library, and the text format in them has no depth limit.
void drop_options(pb::Message &message)
{
    const pb::Reflection &reflection = *message.GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    reflection.ListFields(message, &fields);
    for (const pb::FieldDescriptor *field : fields) {
        if (field->message_type() == nullptr) continue;
        if (!field->is_repeated()) {
            drop_options(*reflection.MutableMessage(&message, field));
            continue;
        }
        for (int i = reflection.FieldSize(message, field) - 1; i >= 0; i--) {
            pb::Message &item = *reflection.MutableRepeatedMessage(&message, field, i);
            const auto *option = pb::DynamicCastToGenerated<pb::UninterpretedOption>(&item);
            if (option == nullptr) {
                drop_options(item);
            } else if (!affects_data(*option)) {
                reflection.SwapElements(&message, field, i,
                                        reflection.FieldSize(message, field) - 1);
                reflection.RemoveLast(&message, field);
            }
        }
    }
}

std::string json_name_of(const field_proto &field)
{
    std::string name;
    bool upper = false;
    for (char c : field.name()) {
        if (c != '_') name += upper ? static_cast<char>(toupper(c)) : c;
        upper = c == '_';
    }
    return field.has_json_name() ? field.json_name() : name;
}

// The name of a map's entry type must follow from that of its field.
void rename(pb::DescriptorProto &type, field_proto &field)
{
    const std::string entry = "Entry", suffix = RENAMED + std::to_string(field.number());
    std::string target = field.type_name().substr(field.type_name().rfind('.') + 1);
    field.mutable_name()->append(suffix);
    for (auto &nested : *type.mutable_nested_type()) {
        if (nested.name() != target || !nested.options().map_entry() ||
            target.size() < entry.size())
            continue;
        for (std::string *name : {nested.mutable_name(), field.mutable_type_name()})
            name->insert(name->size() - entry.size(), suffix);
        return;
    }
}

// The library refuses proto3 names that differ only in case or underscores, so such a field gets a
// suffix. Fields with the same JSON name appear under their declared names.
void separate_names(pb::DescriptorProto &type)
{
    std::map<std::string, int> json_names;
    std::set<std::string> folded_names, names;
    for (const auto &field : type.field())
        json_names[json_name_of(field)]++;
    for (auto &field : *type.mutable_field()) {
        std::string json_name = json_name_of(field), folded;
        if (field.name().size() >= RENAMED.size()) protobuf_fail("a name is longer than 255 bytes");
        field.set_json_name(json_names[json_name] > 1 ? field.name() : json_name);
        for (char c : field.name())
            if (c != '_') folded += static_cast<char>(tolower(c));
        if (names.insert(field.name()).second && !folded_names.insert(folded).second)
            rename(type, field);
    }
    for (auto &nested : *type.mutable_nested_type())
        separate_names(nested);
}

} // namespace

void protobuf_parse_source(protobuf_text text, pb::FileDescriptorProto &out)
{
    first_error error;
    rewriter source;
    pb::io::ArrayInputStream input(text.data, static_cast<int>(text.size));
    pb::io::Tokenizer tokens(&input, &error);
    for (bool more = tokens.Next(); more;) {
        more = tokens.Next();
        source.add(tokens.previous(), tokens.current());
    }
    if (!error.text.empty()) protobuf_fail(error.text);
    pb::io::ArrayInputStream rewritten(source.text.data(), static_cast<int>(source.text.size()));
    pb::io::Tokenizer rewritten_tokens(&rewritten, &error);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&error);
    if (!parser.Parse(&rewritten_tokens, &out)) protobuf_fail(error.text);
    if (source.edition) out.set_syntax("edition source");
}

void protobuf_downgrade(const pb::DescriptorPool &pool, pb::FileDescriptorProto &file)
{
    if (file.syntax() == "editions")
        protobuf_fail("an edition can be read only as .proto source, not as a descriptor");
    if (file.syntax() == "edition source") edition_converter().convert(pool, file);
    drop_options(file);
    for (auto &type : *file.mutable_message_type())
        separate_names(type);
}

std::string protobuf_declared_name(const pb::FieldDescriptor *field)
{
    const std::string &name = field->name();
    if (name.size() <= RENAMED.size()) return name;
    return name.substr(0, name.size() - RENAMED.size() - std::to_string(field->number()).size());
}
