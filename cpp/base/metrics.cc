#include "base/metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <iterator>
#include <map>
#include <variant>

#include "base/assert.h"
#include "base/metric_labels.h"

namespace pabal {
namespace {

// The buckets in the Prometheus text, from 16 µs to 34 s.
constexpr int first_rendered_exponent = 14;
constexpr int last_rendered_exponent = 35;

std::string rendered_labels(Metrics::Labels labels) {
    std::string text;
    for (const auto& [key, value] : labels) append_label(&text, key, value);
    return text;
}

}  // namespace

int LatencyHistogram::bucket_of(std::int64_t nanoseconds) {
    if (nanoseconds <= (std::int64_t{1} << least_exponent)) return 0;
    if (nanoseconds > (std::int64_t{1} << greatest_exponent)) return bucket_count - 1;
    // The upper bound belongs to the bucket, so a power of two belongs to the bucket below it.
    const auto value = static_cast<std::uint64_t>(nanoseconds - 1);
    const int exponent = static_cast<int>(std::bit_width(value)) - 1;
    constexpr int part_bits = 5;
    static_assert(1 << part_bits == parts_of_doubling);
    const auto part = static_cast<int>((value >> (exponent - part_bits)) & (parts_of_doubling - 1));
    return (exponent - least_exponent) * parts_of_doubling + part;
}

std::int64_t LatencyHistogram::middle_of(int bucket) {
    if (bucket == bucket_count - 1) return std::int64_t{1} << greatest_exponent;
    const int exponent = least_exponent + bucket / parts_of_doubling;
    const std::int64_t width = (std::int64_t{1} << exponent) / parts_of_doubling;
    return (std::int64_t{1} << exponent) + width * (bucket % parts_of_doubling) + width / 2;
}

LatencyHistogram::Buckets& LatencyHistogram::buckets() {
    if (!buckets_) buckets_ = std::make_unique<Buckets>();
    return *buckets_;
}

void LatencyHistogram::record(Duration duration) {
    const std::int64_t nanoseconds = std::max<std::int64_t>(duration.to_nanoseconds(), 0);
    buckets().counts[bucket_of(nanoseconds)] += 1;
    count_ += 1;
    sum_nanoseconds_ += nanoseconds;
}

void LatencyHistogram::add(const LatencyHistogram& other) {
    const Buckets* added = other.buckets_.get();
    if (!added) return;
    for (int bucket = 0; bucket < bucket_count; ++bucket)
        buckets().counts[bucket] += added->counts[bucket];
    count_ += other.count_;
    sum_nanoseconds_ += other.sum_nanoseconds_;
}

Duration LatencyHistogram::quantile(double fraction) const {
    const Buckets* buckets = buckets_.get();
    if (!buckets) return {};
    std::uint64_t total = 0;
    for (const auto& count : buckets->counts) total += count;
    const auto wanted = std::max<std::uint64_t>(
        1, static_cast<std::uint64_t>(std::ceil(fraction * static_cast<double>(total))));
    std::uint64_t passed = 0;
    for (int bucket = 0; bucket < bucket_count; ++bucket) {
        passed += buckets->counts[bucket];
        if (passed >= wanted) return Duration::nanoseconds(middle_of(bucket));
    }
    return {};
}

std::uint64_t LatencyHistogram::count_up_to(int exponent) const {
    const Buckets* buckets = buckets_.get();
    if (!buckets) return 0;
    const int end = (exponent - least_exponent) * parts_of_doubling;
    std::uint64_t count = 0;
    for (int bucket = 0; bucket < end; ++bucket) {
        count += buckets->counts[bucket];
    }
    return count;
}

namespace {

using Metric = std::variant<std::unique_ptr<Counter>, std::unique_ptr<Gauge>,
                            std::unique_ptr<LatencyHistogram>>;

struct Family {
    std::string help;
    std::size_t kind = 0;                             // Index into Metric.
    std::map<std::string, Metric, std::less<>> rows;  // Keyed by rendered labels.
};

void render_latency(std::string& text, std::string_view name, std::string_view labels,
                    const LatencyHistogram& histogram) {
    const auto out = std::back_inserter(text);
    const std::string_view comma = labels.empty() ? "" : ",";
    for (int exponent = first_rendered_exponent; exponent <= last_rendered_exponent; ++exponent) {
        fmt::format_to(out, "{}_bucket{{{}{}le=\"{:.9g}\"}} {}\n", name, labels, comma,
                       std::ldexp(1e-9, exponent), histogram.count_up_to(exponent));
    }
    const std::uint64_t count = histogram.count();
    const double sum = static_cast<double>(histogram.sum().to_nanoseconds()) / 1e9;
    fmt::format_to(out, "{}_bucket{{{}{}le=\"+Inf\"}} {}\n", name, labels, comma, count);
    const std::string braces = labels.empty() ? "" : fmt::format("{{{}}}", labels);
    fmt::format_to(out, "{}_sum{} {:.9g}\n{}_count{} {}\n", name, braces, sum, name, braces, count);
}

}  // namespace

struct Metrics::State {
    std::map<std::string, Family, std::less<>> families;

    template <class T>
    T& find(std::string_view name, std::string_view help, const std::string& labels) {
        auto family = families.find(name);
        Metric fresh = std::make_unique<T>();
        if (family == families.end()) {
            family = families.emplace(name, Family{std::string(help), fresh.index(), {}}).first;
        }
        ASSERT(family->second.kind == fresh.index(), "a metric's name has one kind");
        auto row = family->second.rows.try_emplace(labels, std::move(fresh)).first;
        return **std::get_if<std::unique_ptr<T>>(&row->second);
    }
};

Metrics::Metrics() : state_(std::make_unique<State>()) {}
Metrics::~Metrics() = default;

Counter& Metrics::counter(std::string_view name, std::string_view help, Labels labels) {
    return state_->find<Counter>(name, help, rendered_labels(labels));
}

Gauge& Metrics::gauge(std::string_view name, std::string_view help, Labels labels) {
    return state_->find<Gauge>(name, help, rendered_labels(labels));
}

LatencyHistogram& Metrics::latency(std::string_view name, std::string_view help, Labels labels) {
    return state_->find<LatencyHistogram>(name, help, rendered_labels(labels));
}

void Metrics::add(const Metrics& other) {
    for (const auto& [name, family] : other.state_->families) {
        for (const auto& [labels, metric] : family.rows) {
            if (const auto* counter = std::get_if<std::unique_ptr<Counter>>(&metric)) {
                state_->find<Counter>(name, family.help, labels).add((*counter)->value());
            } else if (const auto* gauge = std::get_if<std::unique_ptr<Gauge>>(&metric)) {
                state_->find<Gauge>(name, family.help, labels).add((*gauge)->value());
            } else {
                state_->find<LatencyHistogram>(name, family.help, labels)
                    .add(**std::get_if<std::unique_ptr<LatencyHistogram>>(&metric));
            }
        }
    }
}

std::string Metrics::render() const {
    std::string text;
    const auto out = std::back_inserter(text);
    constexpr std::string_view kinds[] = {"counter", "gauge", "histogram"};
    for (const auto& [name, family] : state_->families) {
        fmt::format_to(out, "# HELP {} {}\n# TYPE {} {}\n", name, family.help, name,
                       kinds[family.kind]);
        for (const auto& [labels, metric] : family.rows) {
            const std::string braces = labels.empty() ? "" : fmt::format("{{{}}}", labels);
            if (const auto* counter = std::get_if<std::unique_ptr<Counter>>(&metric)) {
                fmt::format_to(out, "{}{} {}\n", name, braces, (*counter)->value());
            } else if (const auto* gauge = std::get_if<std::unique_ptr<Gauge>>(&metric)) {
                fmt::format_to(out, "{}{} {}\n", name, braces, (*gauge)->value());
            } else {
                render_latency(text, name, labels,
                               **std::get_if<std::unique_ptr<LatencyHistogram>>(&metric));
            }
        }
    }
    return text;
}

}  // namespace pabal
