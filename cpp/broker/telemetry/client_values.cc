#include "broker/telemetry/client_values.h"

#include <fmt/format.h>

#include <cmath>
#include <iterator>

#include "base/metric_labels.h"
#include "broker/telemetry/otlp.h"
#include "wire/utf8.h"

namespace pabal::broker {
namespace {

// Longer values are of no use, and a resource's attributes are repeated for each of its values.
constexpr std::size_t longest_series_bytes = 2048;

// Replaces the characters that Prometheus does not allow in names.
std::string plain_name(std::string_view name) {
    std::string plain(name);
    for (char& c : plain) {
        if ((c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9')) c = '_';
    }
    return plain;
}

std::string series_name(std::string_view metric) {
    constexpr std::string_view standard = "org.apache.kafka.";
    if (metric.starts_with(standard)) metric.remove_prefix(standard.size());
    return "kafka_client_" + plain_name(metric);
}

// One invalid or repeated label would make Prometheus reject the whole page.
std::string series_labels(const DataPoint& point) {
    std::map<std::string, std::string> attributes;
    for (const auto& [key, value] : point.attributes) {
        std::string name = plain_name(key);
        if (name.empty() || name.front() <= '9' || name.front() == '_') name.insert(0, "label_");
        attributes[name] = std::visit([](auto one) { return fmt::format("{}", one); }, value);
    }
    std::string labels;
    for (const auto& [name, value] : attributes) {
        if (name != "client_id" && name != "client_instance_id" && !value.empty())
            append_label(&labels, name, wire::repaired_utf8(value));
    }
    return labels;
}

std::size_t text_bytes(const DataPoint& point) {
    std::size_t bytes = point.metric.size();
    for (const auto& [key, value] : point.attributes) {
        const auto* text = std::get_if<std::string_view>(&value);
        bytes += key.size() + (text ? text->size() : sizeof(std::int64_t));
    }
    return bytes;
}

std::string value_text(double value) {
    if (std::isnan(value)) return "NaN";
    if (std::isinf(value)) return value > 0 ? "+Inf" : "-Inf";
    return fmt::format("{}", value);
}

}  // namespace

ClientValues::ClientValues(std::string_view client_id, std::string_view instance_id) {
    append_label(&labels_, "client_id", wire::repaired_utf8(client_id));
    append_label(&labels_, "client_instance_id", instance_id);
}

Result<std::size_t> ClientValues::update(ByteView message) {
    decltype(values_) newest;
    std::size_t size_bytes = 0;
    std::size_t dropped_count = 0;
    const bool valid = read_otlp_metrics(message, [&](const DataPoint& point) {
        if (point.kind == DataPoint::Kind::unsupported || size_bytes >= most_bytes ||
            text_bytes(point) > longest_series_bytes) {
            ++dropped_count;
            return;
        }
        std::pair series(series_name(point.metric), series_labels(point));
        size_bytes += series.first.size() + labels_.size() + series.second.size();
        const auto earlier = values_.find(series);
        const bool adds = point.kind == DataPoint::Kind::increase && earlier != values_.end();
        const double value = point.value + (adds ? earlier->second : 0);
        if (!newest.emplace(std::move(series), value).second) ++dropped_count;
    });
    if (!valid) return Error{ErrorCode::invalid_record, "the metrics are not in the OTLP format"};
    values_ = std::move(newest);
    return dropped_count;
}

void ClientValues::add_lines(Lines* lines) const {
    for (const auto& [series, value] : values_) {
        const auto& [name, labels] = series;
        fmt::format_to(std::back_inserter((*lines)[name]), "{}{{{}{}{}}} {}\n", name, labels_,
                       labels.empty() ? "" : ",", labels, value_text(value));
    }
}

}  // namespace pabal::broker
