#include "bindings/streams/record_unwrapper.h"

#include <pybind11/stl.h>

#include <array>
#include <map>
#include <optional>
#include <tuple>

#include "bindings/record_list.h"
#include "bindings/released.h"
#include "bindings/streams/descriptions.h"
#include "bindings/streams/locked.h"
#include "columns/avro_json.h"
#include "columns/binary_parts.h"
#include "columns/envelope_reader.h"
#include "columns/headers.h"
#include "streams/change_records.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

using NullableText = std::optional<std::string_view>;

struct RecordContent {
    NullableText key;
    NullableText value;
    std::string_view headers;  // As in a batch.
};

void put_nullable(NullableText text, std::string* out) {
    columns::put_signed(text ? std::ssize(*text) : -1, out);
    if (text) *out += *text;
}

// Returns a slice in which a record has the result of `content_of`, if there is one.
template <class ContentOf>
client::FetchedSlice rewritten(const client::FetchedSlice& slice, ContentOf content_of) {
    const client::FetchedBatch& batch = *slice.batch;
    const std::string_view stored = as_text({batch.records.data(), slice.end});
    std::string records, body;
    std::size_t uncopied = slice.begin;
    for (client::RecordCursor cursor(slice); !cursor.at_end();) {
        const SlicedRecord record = next_sliced(slice, &cursor);
        const std::optional<RecordContent> content = content_of(record);
        if (!content) continue;
        body = '\0';  // The attributes.
        const auto delta = static_cast<std::uint64_t>(record.parts.timestamp) -
                           static_cast<std::uint64_t>(batch.base_timestamp);
        columns::put_signed(static_cast<std::int64_t>(delta), &body);
        columns::put_signed(record.parts.offset - batch.base_offset, &body);
        put_nullable(content->key, &body);
        put_nullable(content->value, &body);
        body += content->headers;
        if (content->headers.empty()) columns::put_signed(0, &body);
        if (body.size() > INT32_MAX) throw py::value_error("a row has more than 2 GiB");
        records.reserve(slice.end - slice.begin);
        records.append(stored, uncopied, record.begin - uncopied);
        put_nullable(body, &records);
        uncopied = record.end;
    }
    if (records.empty()) return slice;
    records.append(stored, uncopied);
    auto copy = std::make_shared<client::FetchedBatch>(batch);
    copy->records = pabal::Bytes::copy_of(records);
    return {std::move(copy), 0, records.size(), slice.record_count};
}

RecordList replace_records(
    const RecordList& records,
    const std::map<std::size_t, std::tuple<NullableText, NullableText, NullableText>>& contents) {
    std::size_t index = 0;
    const auto content_of = [&](const SlicedRecord&) -> std::optional<RecordContent> {
        const auto found = contents.find(index++);
        if (found == contents.end()) return std::nullopt;
        const auto& [key, value, headers] = found->second;
        return RecordContent{key, value, headers.value_or("")};
    };
    RecordList replaced;
    for (const auto& slice : records.slices()) replaced.append(rewritten(slice, content_of));
    return replaced;
}

class RecordUnwrapper {
public:
    // `describe` gets a record, "key" or "value", and its `schema_prefix`, and returns a `_Plan`.
    RecordUnwrapper(std::vector<std::string> header_names, std::vector<std::string> placeholders,
                    py::object describe, bool is_requested, bool has_registry)
        : reader_(std::move(placeholders)),
          values_{"value", Descriptions<Plan>(std::move(header_names)), {}},
          describe_(std::move(describe)),
          is_requested_(is_requested),
          has_registry_(has_registry) {}

    // Returns all records, and the indexes of those that are left to Python.
    std::pair<RecordList, std::vector<std::size_t>> unwrap(const RecordList& records) {
        const Released released;
        RecordList unwrapped;
        std::vector<std::size_t> declined;
        std::size_t index = 0;
        for (const client::FetchedSlice& slice : records.slices()) {
            const auto all = as_text({slice.batch->records.data(), slice.end}).substr(slice.begin);
            may_have_marks_ = columns::may_have_debezium_mark(all);
            may_have_id_headers_ = has_registry_ && all.find("__value_schema_id") != all.npos;
            if (!is_requested_ && is_plain(slice)) {
                unwrapped.append(slice);
                index += slice.record_count;
                continue;
            }
            unwrapped.append(rewritten(slice, [&](const SlicedRecord& record) {
                RecordContent content;
                const Outcome outcome =
                    std::max(unwrap_key(record, &content.key), unwrap_value(record, &content));
                if (outcome == Outcome::declined) declined.push_back(index);
                ++index;
                return outcome == Outcome::changed ? std::optional(content) : std::nullopt;
            }));
        }
        return {std::move(unwrapped), std::move(declined)};
    }

private:
    enum class Outcome : std::uint8_t { kept, changed, declined };
    enum class Action : std::uint8_t { keep, decline, read_row, read_change };

    struct Plan {
        Action action;
        std::vector<columns::LogicalColumn> logical;
        std::string columns_header;
        std::shared_ptr<columns::AvroJson> avro;
        std::size_t id_bytes;
    };

    struct Part {
        const char* name;
        Descriptions<Plan> plans;
        std::string last_prefix;  // Comparing a schema is much faster than parsing it.
    };

    // Returns true if no value needs a closer look.
    [[gnu::flatten]] bool is_plain(const client::FetchedSlice& slice) const {
        if (may_have_marks_ || may_have_id_headers_) return false;
        for (client::RecordCursor cursor(slice); !cursor.at_end();) {
            const client::RecordParts parts = cursor.next();
            const std::string_view text = text_of_part(parts.value, parts.value_size);
            if (text == "null" || begins_like_envelope(text, values_)) return false;
        }
        return true;
    }

    // Returns the plan for a key or value, and reduces `text` to its payload.
    const Plan& open(const SlicedRecord& record, Part* part, std::string_view* text) {
        std::string_view prefix = part->last_prefix;
        if (prefix.empty() || !text->starts_with(prefix))
            prefix = part->last_prefix = columns::schema_prefix(*text);
        if (!prefix.empty()) {
            text->remove_prefix(prefix.size());
            *text = text->substr(0, text->ends_with('}') ? text->size() - 1 : 0);
        } else if (text->substr(0, 20).find(R"("payload")") != text->npos) {
            // The schema may follow the payload.
            if (is_requested_ || text->find(R"("struct")") != text->npos) return declining_;
        }
        const auto describe = [&] { return plan_for(record, part->name, prefix); };
        return part->plans.of(*record.slice->batch, record.parts, describe, prefix);
    }

    Plan plan_for(const SlicedRecord& record, const char* part, std::string_view prefix) const {
        const Locked locked;
        const py::tuple fields = call_python(
            describe_,
            std::array{record.object().ptr(), py::str(part).ptr(), py::bytes(prefix).ptr()});
        std::vector<columns::LogicalColumn> logical;
        using Listed = std::vector<std::tuple<std::string, int, std::int64_t>>;
        for (const auto& [name, encoding, scale] : fields[1].cast<Listed>())
            logical.push_back(
                {name, static_cast<columns::LogicalColumn::Encoding>(encoding), scale});
        return {static_cast<Action>(fields[0].cast<int>()), std::move(logical),
                fields[2].cast<std::string>(), fields[3].cast<std::shared_ptr<columns::AvroJson>>(),
                fields[4].cast<std::size_t>()};
    }

    Outcome unwrap_key(const SlicedRecord& record, NullableText* key) {
        if (record.parts.key_size < 0) return Outcome::kept;
        std::string_view text = key->emplace(text_of_part(record.parts.key, record.parts.key_size));
        if (!is_requested_ || !begins_like_envelope(text, keys_)) return Outcome::kept;
        const Plan& plan = open(record, &keys_, &text);
        if (plan.action == Action::keep) return Outcome::kept;
        if (plan.action == Action::decline || !reader_.read_row(text, plan.logical, &key_))
            return Outcome::declined;
        *key = key_;
        return Outcome::changed;
    }

    Outcome unwrap_value(const SlicedRecord& record, RecordContent* content) {
        const client::RecordParts& parts = record.parts;
        content->headers = headers_of(record);
        if (parts.value_size < 0) return Outcome::kept;
        std::string_view text = content->value.emplace(text_of_part(parts.value, parts.value_size));
        const bool is_candidate = may_have_id_headers_ || begins_like_envelope(text, values_) ||
                                  (may_have_marks_ && columns::may_have_debezium_mark(text));
        if (text == "null" ? !is_null_a_delete(record) : !is_candidate) return Outcome::kept;
        const Plan& plan = open(record, &values_, &text);
        if (plan.action == Action::keep) return Outcome::kept;
        if (plan.action == Action::decline) return Outcome::declined;
        if (plan.avro) {
            json_.clear();
            if (!plan.avro->append(text.substr(plan.id_bytes), &json_).empty())
                return Outcome::declined;
            text = json_;
        }
        if (plan.action == Action::read_row) {
            if (!reader_.read_row(text, plan.logical, &change_.row)) return Outcome::declined;
        } else {
            if (!reader_.read_change(text, plan.logical, parts.key_size >= 0, &change_))
                return Outcome::declined;
            const bool is_bare = text.data() == content->value->data() && change_.operation.empty();
            if (is_bare && text.find("__deleted") == text.npos) return Outcome::kept;
            content->headers = with_change_headers(content->headers, plan);
        }
        content->value = change_.row.empty() ? NullableText() : change_.row;
        return Outcome::changed;
    }

    // Without schemas, ExtractNewRecordState's delete is the JSON null. Elsewhere that is a text.
    bool is_null_a_delete(const SlicedRecord& record) const {
        return is_requested_ ||
               text_of_part(record.parts.key, record.parts.key_size).starts_with('{') ||
               headers_of(record).find("__debezium.") != std::string_view::npos;
    }

    static bool begins_like_envelope(std::string_view text, const Part& part) {
        // Searching a whole schema for the word "payload" would take longer than all the rest.
        const bool follows_schema = !part.last_prefix.empty() && text.starts_with(R"({"schema")");
        return follows_schema || text.starts_with(R"({"before")") || streams::looks_foreign(text);
    }

    std::string_view with_change_headers(std::string_view stored, const Plan& plan) {
        const auto added = std::to_array<columns::Header>({{"columns", plan.columns_header},
                                                           {"op", change_.operation},
                                                           {"unchanged", change_.unchanged},
                                                           {"before", change_.before}});
        const auto has_value = [](const columns::Header& header) { return !header.value.empty(); };
        columns::PartReader reader(stored);
        headers_.clear();
        columns::put_signed(reader.get_signed() + std::ranges::count_if(added, has_value),
                            &headers_);
        headers_ += reader.rest();
        for (const columns::Header& header : added) {
            if (!has_value(header)) continue;
            put_nullable(header.name, &headers_);
            put_nullable(header.value, &headers_);
        }
        return headers_;
    }

    columns::EnvelopeReader reader_;
    Part keys_{"key", Descriptions<Plan>(std::vector<std::string>()), {}};
    Part values_;
    const Plan declining_{Action::decline, {}, {}, nullptr, 0};
    py::object describe_;
    const bool is_requested_;  // The user has said that these are change records.
    const bool has_registry_;
    // Of the current slice. One search in all its bytes spares most records their own.
    bool may_have_marks_ = false;
    bool may_have_id_headers_ = false;
    // Of the current record.
    columns::UnwrappedChange change_;
    std::string key_;
    std::string json_;
    std::string headers_;
};

}  // namespace

void bind_record_unwrapper(py::module_& module) {
    py::class_<RecordUnwrapper>(module, "RecordUnwrapper")
        .def(py::init<std::vector<std::string>, std::vector<std::string>, py::object, bool, bool>())
        .def("unwrap", &RecordUnwrapper::unwrap);
    module.def("replace_records", &replace_records);
}

}  // namespace pabal::bindings
