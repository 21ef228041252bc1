#include <pybind11/stl.h>

#include "base/edit_distance.h"
#include "bindings/bind.h"
#include "bindings/value_error.h"
#include "metadata/broker_config.h"
#include "metadata/features.h"
#include "metadata/properties.h"
#include "metadata/setting_review.h"
#include "metadata/setting_slips.h"

namespace py = pybind11;

namespace pabal::bindings {
namespace {

std::pair<bool, std::string> review_pair(metadata::SettingReview review) {
    return {review.verdict == metadata::Verdict::refused, std::move(review.text)};
}

}  // namespace

void bind_properties(py::module_& module) {
    module.def(
        "parse_properties",
        [](std::string_view content) {
            return or_value_error(metadata::parse_properties(content));
        },
        py::arg("content"));
    module.def("check_broker_settings", [](const std::map<std::string, std::string>& settings) {
        or_value_error(metadata::BrokerConfig::parse(settings));
    });
    module.def("meant_setting", &metadata::meant_setting, py::arg("name"));
    module.def("edit_distance", &edit_distance);
    // Both return whether the setting is refused, and its consequence if it has one.
    module.def("review_file_setting", [](std::string_view name, std::string_view value) {
        return review_pair(metadata::review_file_setting(name, value));
    });
    module.def("review_stored_setting",
               [](int kind, std::string_view name, std::string_view value) {
                   const auto type = static_cast<metadata::ResourceType>(kind);
                   return review_pair(metadata::review_stored_setting(type, name, value));
               });
    module.def("supported_features", [] {
        std::map<std::string_view, std::pair<int, int>> ranges;
        for (const auto& [name, range] : metadata::supported_features())
            ranges[name] = {range.min, range.max};
        return ranges;
    });
}

}  // namespace pabal::bindings
