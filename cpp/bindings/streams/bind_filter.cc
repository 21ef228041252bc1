#include <pybind11/stl.h>

#include "bindings/module.h"
#include "bindings/record_object.h"
#include "bindings/record_sieve.h"
#include "bindings/streams/expression_object.h"
#include "bindings/value_error.h"
#include "columns/record_filter.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

// Takes the records that match, and those that Python has to decode first.
class FilteringSieve final : public RecordSieve {
public:
    using Part = columns::FilteredRecord::Part;
    using Verdict = columns::RecordFilter::Verdict;

    FilteringSieve(py::handle condition, bool has_registry)
        : filter_(
              or_value_error(columns::RecordFilter::of(expression_from(condition), has_registry))) {
    }

    bool matches(py::handle record, Part key, Part value) {
        const auto [batch, parts] = record_parts(record);
        return judge(*batch, parts, key, value) == Verdict::yes;
    }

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

    bool takes(const client::FetchedBatch& batch, const client::RecordParts& parts) override {
        const Verdict verdict = judge(batch, parts, {}, {});
        return verdict == Verdict::yes || verdict == Verdict::encoded;
    }

    Verdict judge(const client::FetchedBatch& batch, const client::RecordParts& parts, Part key,
                  Part value) {
        headers_.clear();
        client::for_each_header(parts, batch.records.end(),
                                [&](auto name, auto name_size, auto data, auto size) {
                                    headers_.emplace_back(*part(name, name_size), part(data, size));
                                });
        const Verdict verdict =
            filter_->judge({*batch.topic, batch.partition.value(), parts.offset, parts.timestamp,
                            part(parts.key, parts.key_size), part(parts.value, parts.value_size),
                            headers_, key, value});
        incomparable_count_ += verdict == Verdict::incomparable;
        undecodable_count_ += verdict == Verdict::undecodable;
        return verdict;
    }

    std::unique_ptr<columns::RecordFilter> filter_;
    std::vector<std::pair<std::string_view, Part>> headers_;
    std::int64_t incomparable_count_ = 0;
    std::int64_t undecodable_count_ = 0;
};

}  // namespace

void bind_filter(py::module_& module) {
    py::class_<FilteringSieve, RecordSieve>(module, "FilteringSieve")
        .def(py::init<py::handle, bool>(), py::arg("condition"), py::arg("has_registry"))
        .def("matches", &FilteringSieve::matches, py::arg("record"), py::arg("key"),
             py::arg("value"))
        .def("findings", &FilteringSieve::findings);
}

}  // namespace pabal::bindings
