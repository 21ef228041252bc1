#include "bindings/streams/record_examples.h"

#include <pybind11/stl.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "bindings/record_list.h"
#include "bindings/released.h"
#include "bindings/streams/descriptions.h"
#include "bindings/streams/key_value.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

class RecordExamples {
public:
    // `count_for` is called with the first record of each kind, and returns how many examples of
    // that kind to keep.
    RecordExamples(std::vector<std::string> header_names, py::object count_for)
        : wanted_counts_(std::move(header_names)), count_for_(std::move(count_for)) {}

    RecordList among(const RecordList& records) {
        RecordList examples;
        std::string variant;
        records.for_each([&](const SlicedRecord& record) {
            const client::RecordParts& parts = record.parts;
            variant.clear();
            variant += binary_mark(text_of_part(parts.key, parts.key_size));
            if (parts.key_size < 0) variant += 'k';
            if (parts.value_size < 0) variant += 'v';
            const auto ask = [&] {
                return call_python(count_for_, std::array{record.object().ptr()}).cast<int>();
            };
            int& wanted_count = wanted_counts_.of(*record.slice->batch, parts, ask, variant);
            if (wanted_count == 0) return;
            --wanted_count;
            examples.append(record);
        });
        return examples;
    }

private:
    Descriptions<int> wanted_counts_;
    py::object count_for_;
};

}  // namespace

void bind_record_examples(py::module_& module) {
    py::class_<RecordExamples>(module, "RecordExamples")
        .def(py::init<std::vector<std::string>, py::object>())
        .def("among", &RecordExamples::among);
}

}  // namespace pabal::bindings
