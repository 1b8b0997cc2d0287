// protobuf_decode.cc - Protobuf's binary encoding to its standard JSON mapping.
//
// Ordinary proto3 data is printed straight from its bytes, and libprotobuf parses everything else.
// Its JSON printer is not used: it drops a Value without a kind, text after invalid UTF-8, groups and
// extensions, and does not count its depth across an Any.
#include <google/protobuf/util/time_util.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstring>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "serde/protobuf_internal.h"

namespace
{

using field_type = pb::FieldDescriptor;

constexpr int VALUE_DEPTH_MAX = 60;
constexpr size_t MEMORY_PER_OUTPUT_BYTE = 8;
constexpr size_t JSON_START_BYTES = 1000, TOKENS_START_COUNT = 32; // Room for a usual record.
constexpr int NANOS_PER_SECOND = 1000000000;

// Two bytes of a record can make an object of any size. The arena's allocator takes no context.
thread_local size_t memory_left_bytes;

void *allocate_block(size_t size)
{
    if (size > memory_left_bytes) protobuf_fail("it needs too much memory");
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

// Control and formatting characters, as libprotobuf's printer escapes them.
bool is_invisible(uint32_t code)
{
    static const uint32_t ranges[][2] = {
        {0,       0x1f   },
        {0x7f,    0x9f   },
        {0xad,    0xad   },
        {0x600,   0x603  },
        {0x6dd,   0x6dd  },
        {0x70f,   0x70f  },
        {0x17b4,  0x17b5 },
        {0x200b,  0x200f },
        {0x2028,  0x202e },
        {0x2060,  0x2064 },
        {0x206a,  0x206f },
        {0xfeff,  0xfeff },
        {0xfff9,  0xfffb },
        {0x1d173, 0x1d17a},
        {0xe0001, 0xe0001},
        {0xe0020, 0xe007f}
    };
    for (const auto &range : ranges)
        if (code <= range[1]) return code >= range[0];
    return false;
}

bool needs_no_escape(char c)
{
    return c >= ' ' && c <= '~' && c != '"' && c != '\\';
}

// One value of a field.
struct element {
    const pb::Message &message;
    const field_type *field;
    int index; // Negative: the field is not repeated.
    const pb::Reflection &reflection = *message.GetReflection();
};

#define VALUE_OF(e, Type)                                                                          \
    ((e).index < 0                                                                                 \
         ? (e).reflection.Get##Type((e).message, (e).field)                          \
         : (e).reflection.GetRepeated##Type((e).message, (e).field, (e).index))

element part(const pb::Message &message, int position)
{
    return {message, message.GetDescriptor()->field(position), -1};
}

// A registry stores the group of a binary descriptor as a message field, so the parser takes the
// group's data for an unknown field. This moves such data into its field. False: it is invalid.
bool merge_groups(protobuf_file &file, pb::Message &message)
{
    const pb::Descriptor *type = message.GetDescriptor();
    const pb::Reflection &reflection = *message.GetReflection();
    if (reflection.GetUnknownFields(message).empty() || compat::is_proto3(type->file()))
        return true;
    pb::UnknownFieldSet unknown, groups;
    unknown.Swap(reflection.MutableUnknownFields(&message));
    for (int i = 0; i < unknown.field_count(); i++) {
        const pb::UnknownField &data = unknown.field(i);
        const field_type *field = type->FindFieldByNumber(data.number());
        if (field == nullptr) field = file.pool.FindExtensionByNumber(type, data.number());
        if (data.type() == pb::UnknownField::TYPE_GROUP && field != nullptr &&
            field->type() == field_type::TYPE_MESSAGE && !field->is_map()) {
            std::string group;
            (void)data.group().SerializeToString(&group);
            groups.AddLengthDelimited(data.number(), group);
        } else {
            reflection.MutableUnknownFields(&message)->AddField(data);
        }
    }
    std::string bytes;
    (void)groups.SerializeToString(&bytes);
    pb::io::CodedInputStream input(reinterpret_cast<const uint8_t *>(bytes.data()), static_cast<int>(bytes.size()));
    return message.MergePartialFromCodedStream(&input);
}

// Stops at the depth at which the printer refuses the value.
bool merge_nested_groups(protobuf_file &file, pb::Message &message, int depth)
{
    if (depth > 2 * VALUE_DEPTH_MAX) return true; // The printer does not count a map's entry.
    const pb::Reflection &reflection = *message.GetReflection();
    bool valid = merge_groups(file, message);
    std::vector<const field_type *> fields;
    reflection.ListFields(message, &fields);
    for (const field_type *field : fields) {
        if (field->cpp_type() != field_type::CPPTYPE_MESSAGE) continue;
        int count = field->is_repeated() ? reflection.FieldSize(message, field) : 1;
        for (int i = 0; valid && i < count; i++) {
            pb::Message *inner = field->is_repeated() ? reflection.MutableRepeatedMessage(&message, field, i) : reflection.MutableMessage(&message, field);
            valid = merge_nested_groups(file, *inner, depth + 1);
        }
    }
    return valid;
}

bool take_varint(std::string_view &in, uint64_t &out, size_t bytes_max = 10)
{
    out = 0;
    for (size_t i = 0; i < in.size() && i < bytes_max; i++) {
        out |= static_cast<uint64_t>(in[i] & 0x7f) << 7 * i;
        if ((in[i] & 0x80) != 0) continue;
        in.remove_prefix(i + 1);
        return true;
    }
    return false;
}

enum wire_type { VARINT = 0, EIGHT_BYTES = 1, DELIMITED = 2, FOUR_BYTES = 5 };

// Takes a number, or the size of delimited data.
bool take_bits(std::string_view &in, int kind, uint64_t &out)
{
    if (kind == VARINT || kind == DELIMITED) return take_varint(in, out, kind == VARINT ? 10 : 4);
    size_t size = kind == EIGHT_BYTES ? 8 : 4;
    if ((kind != EIGHT_BYTES && kind != FOUR_BYTES) || size > in.size()) return false;
    static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__);
    out = 0;
    std::memcpy(&out, in.data(), size);
    in.remove_prefix(size);
    return true;
}

// A tag with its value.
struct token {
    int number, kind;
    uint64_t bits;        // The number, or the size of the data.
    std::string_view all; // With the tag.

    // False: it is invalid or unusual, such as a group.
    bool take(std::string_view &in)
    {
        const char *start = in.data();
        uint64_t tag;
        if (!take_varint(in, tag, 4) || tag < 8) return false;
        number = static_cast<int>(tag >> 3);
        kind = tag & 7;
        if (!take_bits(in, kind, bits) || (kind == DELIMITED && bits > in.size())) return false;
        if (kind == DELIMITED) in.remove_prefix(bits);
        all = {start, in.data()};
        return true;
    }

    std::string_view data() const
    {
        return {all.data() + all.size() - bits, bits};
    }
};

wire_type wire_type_of(field_type::Type type)
{
    switch (type) {
    case field_type::TYPE_MESSAGE:
    case field_type::TYPE_STRING:
    case field_type::TYPE_BYTES: return DELIMITED;
    case field_type::TYPE_FLOAT:
    case field_type::TYPE_FIXED32:
    case field_type::TYPE_SFIXED32: return FOUR_BYTES;
    case field_type::TYPE_DOUBLE:
    case field_type::TYPE_FIXED64:
    case field_type::TYPE_SFIXED64: return EIGHT_BYTES;
    default: return VARINT;
    }
}

// For a search for one field. This checks proto3 data without building a message, and copies only
// the fields that are needed.
struct selection {
    protobuf_file &file;
    const protobuf_output &output;
    std::string kept = "";

    bool is_valid(const field_type *field, std::string_view data, int depth)
    {
        uint64_t number;
        field_type::Type type = field->type();
        if (type == field_type::TYPE_MESSAGE) return check(field->message_type(), data, depth + 1);
        if (type == field_type::TYPE_STRING) return compat::is_utf8(data.data(), data.size());
        if (type == field_type::TYPE_BYTES) return true;
        wire_type kind = wire_type_of(type);
        if (kind != VARINT) return data.size() % (kind == FOUR_BYTES ? 4 : 8) == 0;
        while (take_varint(data, number)) {}
        return data.empty();
    }

    // A later member of a oneof clears an earlier one.
    bool is_needed(const field_type *field)
    {
        const std::string &name = file.json_name(field);
        return field->containing_oneof() != nullptr ||
               output.needs_field(output.job, {name.data(), name.size()});
    }

    // False: the data is invalid or unusual, so the parser must judge all of it.
    bool check(const pb::Descriptor *type, std::string_view in, int depth)
    {
        for (token next; !in.empty();) {
            if (depth > VALUE_DEPTH_MAX / 2 || !next.take(in)) return false;
            if (next.kind != DELIMITED && depth > 0) continue;
            const field_type *field = type->FindFieldByNumber(next.number);
            if (field == nullptr) continue;
            if (next.kind == DELIMITED && !is_valid(field, next.data(), depth)) return false;
            if (depth == 0 && is_needed(field)) kept += next.all;
        }
        return true;
    }
};

struct printer {
    protobuf_file &file;
    const protobuf_output &output;
    std::optional<pb::Arena> arena = {};
    std::string json = "", warning = "";
    size_t extra_cost = 0; // Bytes that were parsed again, inside an Any.
    int unknown_count = 0;

    const pb::Message &read(const pb::Descriptor *type, std::string_view bytes)
    {
        if (!arena) arena.emplace(limited_arena(output));
        pb::Message &message = *file.factory.GetPrototype(type)->New(&*arena);
        if (!message.ParsePartialFromArray(bytes.data(), static_cast<int>(bytes.size())) || (file.may_have_groups && !merge_nested_groups(file, message, 0)))
            protobuf_fail("the data is not a valid " + file.full_name(type));
        if (!message.IsInitialized())
            protobuf_fail(file.full_name(type) + " lacks a required field");
        return message;
    }

    template <typename... Arguments> void format(const char *pattern, Arguments... arguments)
    {
        char text[64];
        (void)snprintf(text, sizeof(text), pattern, arguments...);
        json += text;
    }

    void print_character(const char *at, int size)
    {
        static constexpr std::string_view escaped = "\"\\\b\f\n\r\t", letters = "\"\\bfnrt";
        uint32_t code = static_cast<uint8_t>(*at) & (size == 1 ? 0x7f : 0x7f >> size);
        for (int i = 1; i < size; i++)
            code = code << 6 | (at[i] & 0x3f);
        if (size_t position = escaped.find(*at); position != escaped.npos)
            (json += '\\') += letters[position];
        else if (!is_invisible(code))
            json.append(at, static_cast<size_t>(size));
        else if (code <= 0xffff)
            format("\\u%04x", code);
        else
            format("\\u%04x\\u%04x", 0xd7c0 + (code >> 10), 0xdc00 + (code & 0x3ff));
    }

    void print_string(std::string_view text)
    {
        json += '"';
        for (size_t at = 0; at < text.size();) {
            size_t start = at;
            while (at < text.size() && needs_no_escape(text[at]))
                at++;
            json.append(&text[start], at - start);
            if (at == text.size()) break;
            auto lead = static_cast<uint8_t>(text[at]);
            int size = lead < 0x80 ? 1 : lead >= 0xf0 ? 4 : lead >= 0xe0 ? 3 : 2;
            if (size == 1 || (at + size <= text.size() && compat::is_utf8(&text[at], size))) {
                print_character(&text[at], size);
                at += size;
                continue;
            }
            warning = "a string is not UTF-8, and its invalid bytes are shown as U+FFFD";
            json += "\xef\xbf\xbd";
            at++;
        }
        json += '"';
    }

    void print_real(double value, bool single)
    {
        char text[PROTOBUF_REAL_BYTES];
        if (std::isfinite(value))
            json.append(text, output.format_real(text, value, single));
        else
            json += std::isnan(value) ? "\"NaN\"" : value > 0 ? "\"Infinity\"" : "\"-Infinity\"";
    }

    // JSON has those of 64 bits as strings.
    template <typename Integer> void print_integer(Integer value)
    {
        char text[20];
        if (sizeof(value) == 8) json += '"';
        json.append(text, static_cast<size_t>(std::to_chars(text, std::end(text), value).ptr - text));
        if (sizeof(value) == 8) json += '"';
    }

    void print_bytes(const std::string &bytes)
    {
        ((json += '"') += compat::base64(bytes)) += '"';
    }

    void print_text(const element &e)
    {
        std::string copy;
        const std::string &text = e.index < 0 ? e.reflection.GetStringReference(e.message, e.field, &copy)
                                              : e.reflection.GetRepeatedStringReference(e.message, e.field, e.index, &copy);
        if (e.field->type() != field_type::TYPE_BYTES) return print_string(text);
        print_bytes(text);
    }

    void print_enum(const pb::EnumDescriptor *type, int number)
    {
        const pb::EnumValueDescriptor *value = type->FindValueByNumber(number);
        if (type->full_name() == "google.protobuf.NullValue")
            json += "null";
        else if (value != nullptr && !file.name(value).empty())
            print_string(file.name(value));
        else
            print_integer(number);
    }

    void print_element(const element &e, int depth)
    {
        if (json.size() + extra_cost > output.max_bytes)
            protobuf_fail("its JSON is larger than " + std::to_string(output.max_bytes) + " bytes");
        switch (e.field->cpp_type()) {
        case field_type::CPPTYPE_INT32: print_integer(VALUE_OF(e, Int32)); break;
        case field_type::CPPTYPE_UINT32: print_integer(VALUE_OF(e, UInt32)); break;
        case field_type::CPPTYPE_INT64: print_integer(VALUE_OF(e, Int64)); break;
        case field_type::CPPTYPE_UINT64: print_integer(VALUE_OF(e, UInt64)); break;
        case field_type::CPPTYPE_BOOL: json += VALUE_OF(e, Bool) ? "true" : "false"; break;
        case field_type::CPPTYPE_ENUM:
            print_enum(e.field->enum_type(), VALUE_OF(e, EnumValue));
            break;
        case field_type::CPPTYPE_MESSAGE: print_message(VALUE_OF(e, Message), depth + 1); break;
        case field_type::CPPTYPE_FLOAT: print_real(VALUE_OF(e, Float), true); break;
        case field_type::CPPTYPE_DOUBLE: print_real(VALUE_OF(e, Double), false); break;
        case field_type::CPPTYPE_STRING: print_text(e);
        }
    }

    void begin_item()
    {
        if (json.back() != '{' && json.back() != '[') json += ',';
    }

    std::string key_of(const pb::Message &entry)
    {
        size_t start = json.size();
        print_element(part(entry, 0), 0);
        std::string key = json.substr(start);
        json.resize(start);
        return key[0] == '"' ? key : '"' + key + '"';
    }

    // Of entries with the same key, the last one counts.
    void print_map(const pb::Message &message, const field_type *field, int depth)
    {
        const pb::Reflection &reflection = *message.GetReflection();
        std::unordered_map<std::string, int> last;
        int count = reflection.FieldSize(message, field);
        for (int i = 0; i < count; i++)
            last[key_of(reflection.GetRepeatedMessage(message, field, i))] = i;
        json += '{';
        for (int i = 0; i < count; i++) {
            const pb::Message &entry = reflection.GetRepeatedMessage(message, field, i);
            std::string key = key_of(entry);
            unknown_count += entry.GetReflection()->GetUnknownFields(entry).field_count();
            if (last[key] != i) continue;
            begin_item();
            (json += key) += ':';
            print_element(part(entry, 1), depth + 1);
        }
        json += '}';
    }

    void print_field(const pb::Message &message, const field_type *field, int depth)
    {
        if (field->is_map()) return print_map(message, field, depth);
        if (!field->is_repeated()) return print_element({message, field, -1}, depth);
        json += '[';
        for (int i = 0, count = message.GetReflection()->FieldSize(message, field); i < count; i++) {
            begin_item();
            print_element({message, field, i}, depth);
        }
        json += ']';
    }

    // False: the field is not needed.
    bool print_name(const field_type *field, int depth)
    {
        const std::string &name = file.json_name(field);
        if (depth == 0 && output.needs_field != nullptr && !output.needs_field(output.job, {name.data(), name.size()}))
            return false;
        begin_item();
        print_string(name);
        json += ':';
        return true;
    }

    void print_members(const pb::Message &message, int depth)
    {
        std::vector<const field_type *> fields;
        message.GetReflection()->ListFields(message, &fields);
        extra_cost += message.GetDescriptor()->field_count() / 64;
        for (const field_type *field : fields)
            if (print_name(field, depth)) print_field(message, field, depth);
    }

    void print_any(const pb::Message &any, int depth)
    {
        std::string url = VALUE_OF(part(any, 0), String), value = VALUE_OF(part(any, 1), String);
        const pb::Descriptor *type = file.find(url.substr(url.rfind('/') + 1));
        if (type == nullptr && !value.empty())
            protobuf_fail("an Any holds \"" + url + "\", which the schema does not import");
        json += '{';
        if (!url.empty()) {
            json += "\"@type\":";
            print_string(url);
        }
        extra_cost += value.size();
        if (type != nullptr) {
            const pb::Message &inner = read(type, value);
            bool special = type->well_known_type() != pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED;
            if (special) json += ",\"value\":";
            if (special) print_message(inner, depth + 1);
            if (!special) enter(inner, depth + 1);
            if (!special) print_members(inner, depth + 1);
        }
        json += '}';
    }

    void print_time(const pb::Message &message, bool duration)
    {
        using pb::util::TimeUtil;
        int64_t seconds = VALUE_OF(part(message, 0), Int64);
        int32_t nanos = VALUE_OF(part(message, 1), Int32);
        if (duration && seconds > 0 && nanos < 0)
            protobuf_fail("a Duration has positive seconds and negative nanos");
        if (seconds < (duration ? TimeUtil::kDurationMinSeconds : TimeUtil::kTimestampMinSeconds) ||
            seconds > (duration ? TimeUtil::kDurationMaxSeconds : TimeUtil::kTimestampMaxSeconds) ||
            nanos >= NANOS_PER_SECOND || nanos <= (duration ? -NANOS_PER_SECOND : -1) ||
            (duration && seconds < 0 && nanos > 0))
            protobuf_fail("a " + file.name(message.GetDescriptor()) + " is out of range");
        pb::Duration length;
        pb::Timestamp time;
        length.set_seconds(seconds), length.set_nanos(nanos);
        time.set_seconds(seconds), time.set_nanos(nanos);
        print_string(duration ? TimeUtil::ToString(length) : TimeUtil::ToString(time));
    }

    void print_mask(const pb::Message &mask)
    {
        const field_type *field = mask.GetDescriptor()->field(0);
        std::string text;
        for (int i = 0; i < mask.GetReflection()->FieldSize(mask, field); i++) {
            std::string path = mask.GetReflection()->GetRepeatedString(mask, field, i);
            bool exact = !path.empty();
            if (i > 0) text += ',';
            for (size_t at = 0; at < path.size(); at++) {
                bool joins = path[at] == '_' && islower(static_cast<uint8_t>(path[at + 1])) != 0;
                exact = exact && path[at] != ',' && isupper(static_cast<uint8_t>(path[at])) == 0;
                text += joins ? static_cast<char>(toupper(path[++at])) : path[at];
            }
            if (!exact) warning = "the FieldMask path \"" + path + "\" has no exact form in JSON";
        }
        print_string(text);
    }

    void print_value(const pb::Message &value, int depth)
    {
        const field_type *field = value.GetReflection()->GetOneofFieldDescriptor(
            value, value.GetDescriptor()->oneof_decl(0));
        element chosen{value, field, -1};
        if (field == nullptr) {
            json += "null";
            return;
        }
        if (field->cpp_type() == field_type::CPPTYPE_DOUBLE &&
            !std::isfinite(VALUE_OF(chosen, Double)))
            warning = "a Value is a number that is not finite, and is shown as a string";
        print_element(chosen, depth);
    }

    // Whether the message has this name and these types of fields; a user may have defined it.
    bool is_type(const pb::Message &message, const char *name, std::vector<field_type::Type> types)
    {
        const pb::Descriptor *type = message.GetDescriptor();
        bool same =
            file.full_name(type) == name && type->field_count() == static_cast<int>(types.size());
        for (int i = 0; same && i < type->field_count(); i++)
            same = type->field(i)->type() == types[i] && !type->field(i)->is_repeated();
        return same;
    }

    bool print_readable(const pb::Message &m)
    {
        constexpr field_type::Type INT = field_type::TYPE_INT32;
        auto number = [&](int position) { return VALUE_OF(part(m, position), Int32); };
        if (is_type(m, "confluent.type.Decimal",
                    {field_type::TYPE_BYTES, field_type::TYPE_UINT32, INT})) {
            char text[PROTOBUF_DECIMAL_BYTES];
            std::string bytes = VALUE_OF(part(m, 0), String);
            if (!output.format_decimal({bytes.data(), bytes.size()}, number(2), text)) return false;
            json += text;
        } else if (is_type(m, "google.type.Date", {INT, INT, INT})) {
            format("\"%04d-%02d-%02d\"", number(0), number(1), number(2));
        } else if (is_type(m, "google.type.TimeOfDay", {INT, INT, INT, INT})) {
            format("\"%02d:%02d:%02d", number(0), number(1), number(2));
            format(number(3) != 0 ? ".%09d\"" : "\"", number(3));
        } else {
            return false;
        }
        return true;
    }

    void enter(const pb::Message &message, int depth)
    {
        if (depth > VALUE_DEPTH_MAX) protobuf_fail("it is nested more than 60 levels deep");
        unknown_count += message.GetReflection()->GetUnknownFields(message).field_count();
    }

    void print_message(const pb::Message &message, int depth)
    {
        enter(message, depth);
        switch (message.GetDescriptor()->well_known_type()) {
        case pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED: break;
        case pb::Descriptor::WELLKNOWNTYPE_ANY: return print_any(message, depth);
        case pb::Descriptor::WELLKNOWNTYPE_DURATION: return print_time(message, true);
        case pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP: return print_time(message, false);
        case pb::Descriptor::WELLKNOWNTYPE_FIELDMASK: return print_mask(message);
        case pb::Descriptor::WELLKNOWNTYPE_VALUE: return print_value(message, depth);
        default: // A wrapper, a Struct or a ListValue.
            return print_field(message, message.GetDescriptor()->field(0), depth);
        }
        if (output.format_decimal != nullptr && print_readable(message)) return;
        json += '{';
        print_members(message, depth);
        json += '}';
    }

    // Returns the warning.
    std::string finish()
    {
        output.append(output.context, {json.data(), json.size()});
        if (unknown_count == 0) return warning;
        return std::to_string(unknown_count) + " unknown fields are not shown" + (warning.empty() ? "" : "; " + warning);
    }
};

// Building a message and reading it by reflection takes several times as long as printing it. This
// prints proto3 data without a message, except for maps and Google's own types.
//
// A function returns false if the data is invalid, unusual or near a limit. Then the result is
// dropped, and the parser judges all of the data.
struct direct_printer : printer {
    std::vector<token> tokens = {}; // Of the current message, and before them of those around it.
    size_t member_count = 0;        // Of the messages that the parser would have built.

    bool is_own(const pb::Descriptor *type) const
    {
        return type->file()->pool() == &file.pool;
    }

    // With room to spare, so that the parser would be within its memory limit too.
    bool is_small() const
    {
        return 8 * json.size() + extra_cost + 16 * (member_count + tokens.size()) < output.max_bytes;
    }

    bool print_number(const field_type *field, uint64_t bits)
    {
        auto low = static_cast<uint32_t>(bits);
        auto narrow = static_cast<int32_t>(low);
        auto wide = static_cast<int64_t>(bits);
        switch (field->type()) {
        case field_type::TYPE_INT32: return print_integer(narrow), narrow == wide;
        case field_type::TYPE_SINT32: return print_integer(static_cast<int32_t>(low >> 1) ^ -(narrow & 1)), low == bits;
        case field_type::TYPE_SFIXED32: return print_integer(narrow), true;
        case field_type::TYPE_UINT32:
        case field_type::TYPE_FIXED32: return print_integer(low), low == bits;
        case field_type::TYPE_INT64:
        case field_type::TYPE_SFIXED64: return print_integer(wide), true;
        case field_type::TYPE_SINT64: return print_integer(static_cast<int64_t>(bits >> 1) ^ -(wide & 1)), true;
        case field_type::TYPE_UINT64:
        case field_type::TYPE_FIXED64: return print_integer(bits), true;
        case field_type::TYPE_BOOL: return json += bits != 0 ? "true" : "false", bits <= 1;
        case field_type::TYPE_ENUM: return print_enum(field->enum_type(), narrow), narrow == wide;
        case field_type::TYPE_FLOAT: return print_real(__builtin_bit_cast(float, low), true), true;
        case field_type::TYPE_DOUBLE: return print_real(__builtin_bit_cast(double, bits), false), true;
        default: return false;
        }
    }

    bool print_delimited(const field_type *field, std::string_view data, int depth)
    {
        if (field->type() == field_type::TYPE_STRING) {
            print_string(data);
            return compat::is_utf8(data.data(), data.size());
        }
        if (field->type() == field_type::TYPE_BYTES)
            print_bytes(std::string(data));
        else if (is_own(field->message_type()))
            return print_object(field->message_type(), data, depth + 1);
        else
            print_message(read(field->message_type(), data), depth + 1);
        return true;
    }

    // One value, or packed numbers.
    bool print_token(const field_type *field, wire_type kind, token value, int depth)
    {
        if (value.kind == kind) {
            if (field->is_repeated()) begin_item();
            return (kind == DELIMITED ? print_delimited(field, value.data(), depth) : print_number(field, value.bits)) && is_small();
        }
        uint64_t bits;
        for (std::string_view in = value.data(); !in.empty();) {
            begin_item();
            if (!take_bits(in, kind, bits) || !print_number(field, bits) || !is_small()) return false;
        }
        return true;
    }

    // The tokens from `first` to `end` are all those of the field.
    bool print_member(const field_type *field, size_t first, size_t end, int depth)
    {
        wire_type kind = wire_type_of(field->type());
        bool repeated = field->is_repeated(), is_set = false;
        for (size_t i = first; i < end; i++) {
            bool packed = tokens[i].kind != kind;
            if ((packed && (!repeated || tokens[i].kind != DELIMITED)) || (i > first && !repeated)) return false;
            is_set = is_set || tokens[i].bits != 0 || (repeated ? !packed : field->has_presence());
        }
        if (!is_set || !print_name(field, depth)) return true;
        if (field->is_map()) {
            std::string entries;
            for (size_t i = first; i < end; i++)
                entries += tokens[i].all;
            print_map(read(field->containing_type(), entries), field, depth);
            return is_small();
        }
        if (repeated) json += '[';
        for (size_t i = first; i < end; i++)
            if (!print_token(field, kind, tokens[i], depth)) return false;
        if (repeated) json += ']';
        return true;
    }

    bool print_object(const pb::Descriptor *type, std::string_view in, int depth)
    {
        auto by_number = [](const token &a, const token &b) { return a.number < b.number; };
        size_t start = tokens.size();
        uint64_t oneofs = 0; // A bit for each that has had a member.
        member_count += static_cast<size_t>(type->field_count()) + 4;
        while (!in.empty())
            if (!tokens.emplace_back().take(in) || !is_small()) return false;
        if (depth > VALUE_DEPTH_MAX / 2) return false;
        auto own = tokens.begin() + static_cast<ptrdiff_t>(start);
        if (!std::is_sorted(own, tokens.end(), by_number)) std::stable_sort(own, tokens.end(), by_number);
        json += '{';
        for (size_t first = start, end = start; first < tokens.size(); first = end) {
            while (end < tokens.size() && tokens[end].number == tokens[first].number)
                end++;
            const field_type *field = type->FindFieldByNumber(tokens[first].number);
            if (field == nullptr) return false;
            const pb::OneofDescriptor *oneof = field->real_containing_oneof();
            uint64_t bit = oneof != nullptr ? uint64_t{1} << oneof->index() % 64 : 0;
            if ((oneofs & bit) != 0 || !print_member(field, first, end, depth)) return false;
            oneofs |= bit;
        }
        json += '}';
        tokens.resize(start);
        return true;
    }

    bool print(const pb::Descriptor *type, std::string_view bytes)
    {
        json.reserve(JSON_START_BYTES);
        tokens.reserve(TOKENS_START_COUNT);
        try {
            return is_own(type) && print_object(type, bytes, 0);
        } catch (const std::runtime_error &) {
            return false;
        }
    }
};

} // namespace

std::string protobuf_decode(protobuf_file &file,
                            const pb::Descriptor *type,
                            protobuf_text text,
                            const protobuf_output &output)
{
    std::string_view bytes(text.data, text.size);
    selection fields{file, output};
    bool plain = output.format_decimal == nullptr && !file.may_have_groups &&
                 type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED;
    if (plain && output.needs_field != nullptr) {
        plain = fields.check(type, bytes, 0);
        if (plain) bytes = fields.kept;
    }
    if (direct_printer direct{{file, output}}; plain && direct.print(type, bytes)) return direct.finish();
    printer parsed{file, output};
    parsed.json.reserve(JSON_START_BYTES);
    parsed.print_message(parsed.read(type, bytes), 0);
    return parsed.finish();
}
