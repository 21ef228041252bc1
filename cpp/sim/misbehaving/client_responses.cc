// How a MisbehavingClient learns from a response.
#include <vector>

#include "sim/misbehaving/client.h"
#include "wire/reader.h"

namespace pabal::sim {
namespace {

struct ReadValue {
    const FieldLayout* field;
    bool is_nested;
    std::string text;
};

// Reads the values of a message into one list.
struct ResponseReader {
    void read_struct(const Layout& layout, bool is_nested) {
        for (const FieldLayout& field : layout) {
            if (field.tag >= 0 || !field.versions.contains(version)) continue;
            const bool is_nullable = field.nullable.contains(version);
            const bool is_struct = field.type == FieldType::of_struct;
            std::int64_t count = 1;
            if (field.is_array) {
                count = reader.array_count(1, 1, field.name.data(), is_nullable);
            } else if (is_struct && is_nullable) {
                count = reader.int8(field.name.data()) < 0 ? 0 : 1;
            }
            for (; count > 0; --count) {
                if (is_struct) {
                    read_struct(field.inner, true);
                } else {
                    values.push_back({&field, is_nested, read_scalar(field, is_nullable)});
                }
            }
        }
        reader.skip_tags();
    }

    std::string read_scalar(const FieldLayout& field, bool is_nullable) {
        const char* name = field.name.data();
        switch (field.type) {
            case FieldType::of_bool:
            case FieldType::of_int8: return std::to_string(reader.int8(name));
            case FieldType::of_int16:
            case FieldType::of_uint16: return std::to_string(reader.int16(name));
            case FieldType::of_int32: return std::to_string(reader.int32(name));
            case FieldType::of_int64: return std::to_string(reader.int64(name));
            case FieldType::of_float64: return std::to_string(reader.float64(name));
            case FieldType::of_uuid: {
                const Uuid uuid = reader.uuid(name);
                return uuid.is_zero() ? "" : std::string(uuid.bytes.begin(), uuid.bytes.end());
            }
            case FieldType::of_string: {
                std::optional<std::string> text;
                reader.nullable_string(text, name, is_nullable);
                return text.value_or("");
            }
            default: {
                std::optional<Bytes> bytes;
                reader.nullable_bytes(bytes, name, is_nullable);
                return bytes ? std::string(bytes->text()) : "";
            }
        }
    }

    wire::Reader reader;
    int version;
    std::vector<ReadValue> values{};
};

// Returns the fact that a value tells about the subject of the request, if any.
std::string_view fact_in(const ReadValue& value) {
    const std::string_view name = value.field->name;
    if (name == "first_offset" || name == "last_offset") return name;
    if (value.is_nested) return "";
    if (name == "member_id") return "member";
    if (name == "member_epoch" || name == "generation_id") return "epoch";
    return name.starts_with("producer_") || name == "session_id" || name == "hmac" ? name : "";
}

void learn_topic_ids(const std::vector<ReadValue>& values, Facts* facts) {
    for (std::size_t i = 1; i < values.size(); ++i) {
        if (values[i].field->id_type != "TopicId" || values[i].text.empty()) continue;
        for (Subject subject; subject.topic < Subject::count; ++subject.topic) {
            if (values[i - 1].text == subject.topic_name())
                facts->set("topic_id", subject, values[i].text);
        }
    }
}

}  // namespace

Result<ErrorCode> MisbehavingClient::learn(const OddRequest& request, const Bytes& response) {
    ResponseReader read{wire::Reader(response), request.version};
    read.reader.set_flexible(request.version >= request.api->first_flexible);
    read.read_struct(layout_of(std::string(request.api->name) + "Response"), false);
    PABAL_TRY(read.reader.finish());

    const auto failed = std::ranges::find_if(read.values, [](const ReadValue& value) {
        return value.field->id_type == "ErrorCode" && value.text != "0";
    });
    const auto error =
        static_cast<ErrorCode>(failed == read.values.end() ? 0 : std::stoi(failed->text));
    if (error != ErrorCode::none && error != ErrorCode::member_id_required && !failed->is_nested)
        return error;

    accepted_ = request.subject;
    learn_topic_ids(read.values, &facts_);
    for (const ReadValue& value : read.values) {
        const std::string_view fact = fact_in(value);
        if (!fact.empty() && !value.text.empty()) facts_.set(fact, request.subject, value.text);
    }
    using enum wire::ApiKey;
    const wire::ApiKey api = request.api->key;
    if (api == fetch || api == share_fetch || api == share_acknowledge) {
        facts_.set(api == fetch ? "session_epoch" : "share_epoch", request.subject,
                   std::to_string(request.session_epoch + 1));
    }
    return error;
}

}  // namespace pabal::sim
