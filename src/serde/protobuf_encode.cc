// protobuf_encode.cc - the standard JSON mapping to Protobuf's binary encoding.
//
// libprotobuf's JSON parser is not used: it flattens nested arrays, drops nulls in them, merges
// repeated names, reads "yes" as true, rounds integers, and loses the sign of -0.
#include <google/protobuf/util/time_util.h>
#include <google/protobuf/wire_format.h>

#include <cmath>
#include <map>
#include <set>

#include "serde/protobuf_internal.h"
#include "text/json_tree/json_number.h"

namespace
{

using field_type = pb::FieldDescriptor;
using wire = pb::internal::WireFormatLite;
using node = const json_node *;

constexpr int DEPTH_MAX = 100; // Of Google's parsers.

std::string text_of(node json)
{
    return {json->text, json->size};
}

void put_varint(std::string &out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        out += static_cast<char>(value | 0x80);
    out += static_cast<char>(value);
}

void put_sized(std::string &out, int number, const std::string &bytes)
{
    put_varint(out, wire::MakeTag(number, wire::WIRETYPE_LENGTH_DELIMITED));
    put_varint(out, bytes.size());
    out += bytes;
}

// `value` is from encoder::element().
void put_field(std::string &out, const field_type *field, const std::string &value)
{
    wire::WireType type = pb::internal::WireFormat::WireTypeForFieldType(field->type());
    if (type == wire::WIRETYPE_LENGTH_DELIMITED) return put_sized(out, field->number(), value);
    put_varint(out, wire::MakeTag(field->number(), type));
    out += value;
    if (type == wire::WIRETYPE_START_GROUP)
        put_varint(out, wire::MakeTag(field->number(), wire::WIRETYPE_END_GROUP));
}

bool takes_null(const field_type *field)
{
    return field->message_type() != nullptr
               ? field->message_type()->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_VALUE
               : field->enum_type() != nullptr &&
                     field->enum_type()->full_name() == "google.protobuf.NullValue";
}

// By its name in JSON, or else by its declared name.
const field_type *find_field(protobuf_file &file,
                             const pb::Descriptor *type,
                             const std::string &name)
{
    auto &known = file.fields[type];
    if (known.empty()) {
        std::vector<const field_type *> extensions;
        file.pool.FindAllExtensions(type, &extensions);
        for (int i = 0; i < type->field_count(); i++)
            known.emplace(file.json_name(type->field(i)), type->field(i));
        for (int i = 0; i < type->field_count(); i++)
            known.emplace(file.name(type->field(i)), type->field(i));
        for (const field_type *field : extensions)
            known.emplace(file.json_name(field), field);
    }
    auto found = known.find(name);
    return found != known.end() ? found->second : nullptr;
}

struct encoder {
    protobuf_file &file;
    std::vector<std::pair<const char *, size_t>> path = {}; // Names, or null and an index.
    std::string warning = "";
    int depth = 0;

    std::string located(const std::string &text) const
    {
        std::string where;
        for (const auto &[name, index] : path)
            where += name == nullptr
                         ? "[" + std::to_string(index) + "]"
                         : (where.empty() ? "" : ".") + std::string(name).substr(0, 100);
        if (where.size() > 200) where = "..." + where.substr(where.size() - 200);
        return where.empty() ? text : where + ": " + text;
    }

    void expect(bool valid, const char *what) const
    {
        if (!valid) protobuf_fail(located(std::string("expected ") + what));
    }

    // ---- scalars ----

    uint64_t integer(node json, bool is_signed, int bits) const
    {
        json_number number;
        uint64_t magnitude = 0, max = UINT64_MAX >> (64 - bits + is_signed);
        expect(json_number_of(json, &number) && json_number_magnitude(&number, &magnitude) &&
                   magnitude <= (!number.negative ? max
                                 : is_signed      ? max + 1
                                                  : 0) &&
                   !json_number_is_doubtful(&number, magnitude),
               "an integer in range; write a large one without a fraction or exponent");
        return number.negative ? 0 - magnitude : magnitude;
    }

    template <typename Real> std::string real(node json)
    {
        json_number number;
        bool special = json_tree_is_special(json), single = sizeof(Real) == sizeof(float);
        expect(special || json_number_of(json, &number), "a number");
        Real value = single ? strtof(json->text, nullptr) : strtod(json->text, nullptr);
        expect(special || std::isfinite(value), "a number in range");
        if (!special && warning.empty() && !json_number_is_kept(&number, value))
            warning = located(
                "the number is rounded to the " +
                (single ? "float " + compat::SimpleFtoa(value) : "double " + compat::SimpleDtoa(value)));
        static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "Protobuf's byte order");
        return {reinterpret_cast<const char *>(&value), sizeof(value)};
    }

    std::string string(node json) const
    {
        expect(json->kind == JSON_TREE_STRING, "a string");
        expect(compat::is_utf8(json->text, json->size), "a string without half a surrogate pair");
        return text_of(json);
    }

    std::string bytes(node json) const
    {
        std::string text = string(json), out;
        expect(text.find('\0') == std::string::npos &&
                   (compat::Base64Unescape(text, &out) || compat::WebSafeBase64Unescape(text, &out)),
               "base64");
        return out;
    }

    uint64_t symbol(const field_type *field, node json) const
    {
        const pb::EnumDescriptor *type = field->enum_type();
        json_number number;
        if (json->kind == JSON_TREE_NULL) return 0;
        bool named = json->kind == JSON_TREE_STRING && json->size > 0;
        for (int i = 0; named && i < type->value_count(); i++)
            if (json_tree_spells(json, file.name(type->value(i)).c_str()))
                return type->value(i)->number();
        bool open = compat::is_proto3(field->file());
        if (!json_number_of(json, &number) || (!open && type->FindValueByNumber(static_cast<int>(
                                                            integer(json, true, 32))) == nullptr))
            protobuf_fail(located(file.full_name(type) + " has no value " + text_of(json)));
        return integer(json, true, 32);
    }

    uint64_t bits_of(const field_type *field, node json) const
    {
        switch (field->cpp_type()) {
        case field_type::CPPTYPE_BOOL:
            expect(json_tree_spells(json, "true") || json_tree_spells(json, "false"),
                   "true or false");
            return json->text[0] == 't';
        case field_type::CPPTYPE_ENUM: return symbol(field, json);
        case field_type::CPPTYPE_INT32: return integer(json, true, 32);
        case field_type::CPPTYPE_UINT32: return integer(json, false, 32);
        default: return integer(json, field->cpp_type() == field_type::CPPTYPE_INT64, 64);
        }
    }

    // A singular field, an array element or a part of a map entry, without its tag and length.
    std::string element(const field_type *field, node json)
    {
        expect(json->kind != JSON_TREE_NULL || takes_null(field), "a value, not null");
        if (field->message_type() != nullptr) return message(field->message_type(), json);
        expect(json->kind < JSON_TREE_ARRAY, "a single value");
        if (field->type() == field_type::TYPE_STRING) return string(json);
        if (field->type() == field_type::TYPE_BYTES) return bytes(json);
        if (field->type() == field_type::TYPE_FLOAT) return real<float>(json);
        if (field->type() == field_type::TYPE_DOUBLE) return real<double>(json);
        uint64_t bits = bits_of(field, json);
        wire::WireType type = pb::internal::WireFormat::WireTypeForFieldType(field->type());
        if (type != wire::WIRETYPE_VARINT)
            return {reinterpret_cast<const char *>(&bits),
                    type == wire::WIRETYPE_FIXED32 ? 4u : 8u};
        std::string out;
        bool zigzag =
            field->type() == field_type::TYPE_SINT32 || field->type() == field_type::TYPE_SINT64;
        put_varint(out, zigzag ? wire::ZigZagEncode64(static_cast<int64_t>(bits)) : bits);
        return out;
    }

    // ---- fields ----

    void put_map(std::string &out, const field_type *field, node json)
    {
        const field_type *key = field->message_type()->map_key();
        const field_type *value = field->message_type()->map_value();
        std::set<std::string> keys;
        expect(json->kind == JSON_TREE_OBJECT, "an object");
        depth++;
        JSON_TREE_NAMES (name, json) {
            std::string entry;
            path.emplace_back(name->text, 0);
            put_field(entry, key, element(key, name));
            if (!keys.insert(entry).second) protobuf_fail(located("the key is given twice"));
            put_field(entry, value, element(value, name + 1));
            put_sized(out, field->number(), entry);
            path.pop_back();
        }
        depth--;
    }

    void put_repeated(std::string &out, const field_type *field, node json)
    {
        std::string packed;
        size_t index = 0;
        expect(json->kind == JSON_TREE_ARRAY, "an array");
        JSON_TREE_ELEMENTS (item, json) {
            expect(item->kind < JSON_TREE_ARRAY || field->message_type() != nullptr,
                   "a single value in each element");
            path.emplace_back(nullptr, index++);
            if (field->is_packed())
                packed += element(field, item);
            else
                put_field(out, field, element(field, item));
            path.pop_back();
        }
        if (!packed.empty()) put_sized(out, field->number(), packed);
    }

    void put(std::string &out, const field_type *field, node json)
    {
        if (field->is_map()) return put_map(out, field, json);
        if (field->is_repeated()) return put_repeated(out, field, json);
        std::string value = element(field, json);
        bool zero = field->cpp_type() == field_type::CPPTYPE_STRING
                        ? value.empty()
                        : value.find_first_not_of('\0') == std::string::npos;
        if (field->has_presence() || !zero) put_field(out, field, value);
    }

    // `in_any`: the object also has the member "@type".
    std::string members(const pb::Descriptor *type, node json, bool in_any)
    {
        std::map<int, std::pair<const field_type *, node>> given;
        std::set<const pb::OneofDescriptor *> oneofs;
        std::string out;
        expect(json->kind == JSON_TREE_OBJECT, "an object");
        JSON_TREE_NAMES (name, json) {
            if (in_any && json_tree_spells(name, "@type")) continue;
            const field_type *field = find_field(file, type, text_of(name));
            if (field == nullptr)
                protobuf_fail(
                    located(file.full_name(type) + " has no field \"" + name->text + "\""));
            if (!given.emplace(field->number(), std::pair(field, name)).second)
                protobuf_fail(located(text_of(name) + ": the field is given twice"));
        }
        for (const auto &[number, member] : given) {
            const auto &[field, name] = member;
            if (name[1].kind == JSON_TREE_NULL && (field->is_repeated() || !takes_null(field)))
                continue;
            path.emplace_back(name->text, 0);
            const pb::OneofDescriptor *oneof = field->containing_oneof();
            expect(oneof == nullptr || oneofs.insert(oneof).second, "only one field of its oneof");
            put(out, field, name + 1);
            path.pop_back();
        }
        for (int i = 0; i < type->field_count(); i++) {
            if (!type->field(i)->is_required()) continue;
            auto found = given.find(type->field(i)->number());
            if (found == given.end() ||
                (found->second.second[1].kind == JSON_TREE_NULL && !takes_null(type->field(i))))
                protobuf_fail(
                    located(file.json_name(type->field(i)) + ": the required field is missing"));
        }
        return out;
    }

    // ---- well-known types ----

    std::string any(node json)
    {
        expect(json->kind == JSON_TREE_OBJECT, "an object");
        if (json->size == 0) return "";
        expect(json_tree_text(json, "@type") != nullptr, "a member \"@type\"");
        std::string url = string(json_tree_get(json, "@type")), value, out;
        const pb::Descriptor *type = file.find(url.substr(url.rfind('/') + 1));
        expect(type != nullptr || json->size == 1, "a \"@type\" that the schema imports");
        node inner = json_tree_get(json, "value");
        if (type == nullptr) {
            warning = located("the schema does not import " + url);
        } else if (type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED) {
            value = members(type, json, true);
        } else {
            expect(json->size == 1u + (inner != nullptr), "only \"@type\" and \"value\"");
            bool nullable = type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_VALUE;
            if (inner != nullptr && (inner->kind != JSON_TREE_NULL || nullable))
                value = message(type, inner);
        }
        put_sized(out, 1, url);
        if (!value.empty()) put_sized(out, 2, value);
        return out;
    }

    void check_nanoseconds(const std::string &text)
    {
        size_t point = text.find('.');
        if (point == std::string::npos) return;
        std::string digits = text.substr(point + 1, strspn(&text[point + 1], "0123456789"));
        if (digits.find_first_not_of('0', 9) != std::string::npos)
            warning = located("the time is cut to nanoseconds");
    }

    std::string timestamp(node json)
    {
        using pb::util::TimeUtil;
        std::string text = string(json);
        pb::Timestamp time;
        expect(strlen(json->text) == text.size() && TimeUtil::FromString(text, &time) &&
                   time.seconds() >= TimeUtil::kTimestampMinSeconds &&
                   time.seconds() <= TimeUtil::kTimestampMaxSeconds,
               "a time like \"2026-01-02T03:04:05Z\"");
        check_nanoseconds(text);
        return time.SerializeAsString();
    }

    std::string duration(node json)
    {
        std::string text = string(json);
        json_number number;
        pb::Duration length;
        expect(!text.empty() && text.back() == 's' &&
                   text.find_first_of("eE") == std::string::npos &&
                   json_number_parse(text.data(), text.size() - 1, &number) &&
                   number.count + number.exponent <= 12,
               "a duration like \"1.5s\"");
        int64_t whole = number.count + number.exponent, seconds = 0, nanos = 0;
        for (int64_t i = std::min<int64_t>(whole, 0); i < whole + 9; i++) {
            int64_t &part = i < whole ? seconds : nanos;
            part = part * 10 + (i < 0 ? 0 : json_number_digit(&number, i));
        }
        expect(seconds <= pb::util::TimeUtil::kDurationMaxSeconds, "a duration in range");
        length.set_seconds(number.negative ? -seconds : seconds);
        length.set_nanos(static_cast<int32_t>(number.negative ? -nanos : nanos));
        check_nanoseconds(text);
        return length.SerializeAsString();
    }

    std::string mask(node json) const
    {
        std::string out;
        for (const std::string &name : compat::split_at_commas(string(json))) {
            std::string snake;
            for (char c : name)
                snake += c >= 'A' && c <= 'Z' ? std::string{'_', static_cast<char>(tolower(c))}
                                              : std::string{c};
            put_sized(out, 1, snake);
        }
        return out;
    }

    std::string value(const pb::Descriptor *type, node json)
    {
        static const char *const fields[] = {"null_value",   "bool_value", "number_value",
                                             "string_value", "list_value", "struct_value"};
        std::string out;
        put(out, type->FindFieldByName(fields[json->kind]), json);
        return out;
    }

    std::string well_known(const pb::Descriptor *type, node json)
    {
        std::string out;
        switch (type->well_known_type()) {
        case pb::Descriptor::WELLKNOWNTYPE_ANY: return any(json);
        case pb::Descriptor::WELLKNOWNTYPE_VALUE: return value(type, json);
        case pb::Descriptor::WELLKNOWNTYPE_STRUCT:
        case pb::Descriptor::WELLKNOWNTYPE_LISTVALUE: put(out, type->field(0), json); return out;
        default: break;
        }
        if (json->kind == JSON_TREE_OBJECT) return members(type, json, false);
        switch (type->well_known_type()) {
        case pb::Descriptor::WELLKNOWNTYPE_TIMESTAMP: return timestamp(json);
        case pb::Descriptor::WELLKNOWNTYPE_DURATION: return duration(json);
        case pb::Descriptor::WELLKNOWNTYPE_FIELDMASK: return mask(json);
        default: put(out, type->field(0), json); return out; // A wrapper.
        }
    }

    std::string message(const pb::Descriptor *type, node json)
    {
        if (++depth > DEPTH_MAX) protobuf_fail("the value is nested more than 100 levels deep");
        std::string out = type->well_known_type() == pb::Descriptor::WELLKNOWNTYPE_UNSPECIFIED
                              ? members(type, json, false)
                              : well_known(type, json);
        depth--;
        return out;
    }
};

} // namespace

std::string protobuf_encode(protobuf_file &file,
                            const pb::Descriptor *type,
                            node json,
                            const protobuf_output &output)
{
    encoder encode{file};
    std::string bytes = encode.message(type, json);
    output.append(output.context, {bytes.data(), bytes.size()});
    return encode.warning;
}
