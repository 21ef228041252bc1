#include <pybind11/stl.h>

#include <array>
#include <optional>
#include <utility>

#include "bindings/bind.h"
#include "bindings/record_object.h"
#include "bindings/record_sieve.h"
#include "bindings/released.h"
#include "bindings/streams/column_types.h"
#include "bindings/streams/descriptions.h"
#include "bindings/streams/expression_object.h"
#include "bindings/streams/locked.h"
#include "bindings/streams/record_examples.h"
#include "bindings/streams/record_unwrapper.h"
#include "bindings/value_error.h"
#include "columns/avro_json.h"
#include "columns/record_filter.h"
#include "streams/change_records.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Takes the records that match, and those that Python has to decode first.
class FilteringSieve final : public RecordSieve {
public:
    using Part = columns::FilteredRecord::Part;
    using Verdict = columns::RecordFilter::Verdict;
    using Position = std::optional<std::pair<std::int64_t, std::int64_t>>;  // Partition, offset.

    // `describe` returns the fields of a `Description` for a record, from these headers.
    FilteringSieve(py::handle condition, bool has_registry, std::vector<std::string> header_names,
                   py::object describe)
        : filter_(
              or_value_error(columns::RecordFilter::of(expression_from(condition), has_registry))),
          types_(std::move(header_names)),
          describe_(std::move(describe)),
          is_optional_(expression_from(condition).function == "maybe") {}

    bool matches(const py::object& record, Part key, Part value) {
        const auto [batch, parts] = record_parts(record);
        const auto& declared = types_.of(*batch, parts, [&] { return described(record); });
        return judge(*batch, parts, key, value, declared) == Verdict::yes;
    }

    std::int64_t encoded_count() const { return encoded_count_; }
    Position first_undecodable() const { return first_undecodable_; }
    Position first_incomparable() const { return first_incomparable_; }
    std::vector<std::string> ambiguous_names() const { return filter_->ambiguous_names(); }

    // Returns the numbers of incomparable and undecodable records, and the unseen names.
    py::tuple findings() const {
        py::list unseen;
        for (const bool of_headers : {false, true}) {
            for (const auto& [name, others] : filter_->unseen(of_headers)) {
                py::list names;
                for (const std::string& other : others) names.append(py::bytes(other));
                unseen.append(py::make_tuple(of_headers, py::bytes(name), names));
            }
        }
        return py::make_tuple(incomparable_count_, undecodable_count_, unseen);
    }

private:
    static Part part(const std::uint8_t* data, std::int32_t size) {
        return size < 0 ? Part() : as_text({data, static_cast<std::size_t>(size)});
    }

    struct Description {
        columns::DeclaredType type;
        const columns::AvroJson* avro;            // Null for other formats.
        std::size_t id_bytes;                     // Before the Avro in the value.
        std::shared_ptr<const py::object> owner;  // Of `avro`.
    };

    Description described(const py::object& record) const {
        const py::tuple fields = call_python(describe_, std::array{record.ptr()});
        return {columns::DeclaredType::of({"", type_from(fields[0])}),
                fields[1].cast<const columns::AvroJson*>(), fields[2].cast<std::size_t>(),
                shared_object(fields)};
    }

    bool takes(const SlicedRecord& record) override {
        if (is_optional_ && skips_judging()) return true;
        const client::FetchedBatch& batch = *record.slice->batch;
        const auto& declared = types_.of(batch, record.parts, [&] {
            const Locked locked;
            return described(record.object());
        });
        // With the converter json_with_schema, the declared columns are within an envelope.
        const bool is_wrapped =
            !declared.type.fields.empty() &&
            text_of_part(record.parts.value, record.parts.value_size).starts_with(R"({"schema":{)");
        const Verdict verdict =
            is_wrapped ? Verdict::encoded : judge(batch, record.parts, {}, {}, declared);
        encoded_count_ += verdict == Verdict::encoded;
        dropped_in_round_ += verdict == Verdict::no;
        return verdict == Verdict::yes || verdict == Verdict::encoded;
    }

    // Returns true if the filter should let this record pass unchecked, which is allowed when the
    // caller filters again. Checking a record costs about half as much as dropping it saves, so
    // checking pays only if at least half of the records are dropped. The first records of each
    // round are always checked, to measure that share.
    bool skips_judging() {
        constexpr int round_records = 4096, trial_records = 64;
        if (++seen_in_round_ == round_records) seen_in_round_ = dropped_in_round_ = 0;
        return seen_in_round_ > trial_records && 2 * dropped_in_round_ < seen_in_round_;
    }

    Verdict judge(const client::FetchedBatch& batch, const client::RecordParts& parts, Part key,
                  Part value, const Description& declared) {
        if (declared.avro != nullptr &&
            std::cmp_greater_equal(parts.value_size, declared.id_bytes)) {
            const auto data = text_of_part(parts.value, parts.value_size).substr(declared.id_bytes);
            json_.clear();
            // An invalid value stays encoded. Python then tries to decode it, and reports the
            // error.
            if (declared.avro->append(data, &json_).empty()) value = json_;
        }
        headers_.clear();
        const auto add = [&](auto name, auto name_size, auto data, auto size) {
            headers_.emplace_back(text_of_part(name, name_size), part(data, size));
        };
        if (filter_->reads_headers()) client::for_each_header(parts, batch.records.end(), add);
        const Verdict verdict =
            filter_->judge({*batch.topic, batch.partition.value(), parts.offset, parts.timestamp,
                            part(parts.key, parts.key_size), part(parts.value, parts.value_size),
                            headers_, key, value, &declared.type});
        if (verdict == Verdict::incomparable && incomparable_count_++ == 0)
            first_incomparable_.emplace(batch.partition.value(), parts.offset);
        if (verdict == Verdict::undecodable && undecodable_count_++ == 0)
            first_undecodable_.emplace(batch.partition.value(), parts.offset);
        return verdict;
    }

    std::unique_ptr<columns::RecordFilter> filter_;
    Descriptions<Description> types_;
    std::string json_;
    py::object describe_;
    const bool is_optional_;  // The caller judges the records again.
    std::int64_t seen_in_round_ = 0;
    std::int64_t dropped_in_round_ = 0;
    std::int64_t encoded_count_ = 0;
    std::vector<std::pair<std::string_view, Part>> headers_;
    std::int64_t incomparable_count_ = 0;
    std::int64_t undecodable_count_ = 0;
    Position first_incomparable_;
    Position first_undecodable_;
};

}  // namespace

void bind_filter(py::module_& module) {
    module.attr("LAYOUT_HEADERS") = py::tuple(py::cast(streams::layout_headers));
    bind_record_examples(module);
    bind_record_unwrapper(module);
    py::class_<FilteringSieve, RecordSieve>(module, "FilteringSieve")
        .def(py::init<py::handle, bool, std::vector<std::string>, py::object>())
        .def_property_readonly("encoded_count", &FilteringSieve::encoded_count)
        .def_property_readonly("first_incomparable", &FilteringSieve::first_incomparable)
        .def_property_readonly("first_undecodable", &FilteringSieve::first_undecodable)
        .def("ambiguous_names", &FilteringSieve::ambiguous_names)
        .def("matches", &FilteringSieve::matches, py::arg("record"), py::arg("key"),
             py::arg("value"))
        .def("findings", &FilteringSieve::findings);
}

}  // namespace pabal::bindings
