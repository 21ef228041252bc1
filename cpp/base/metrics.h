// Counters and timings, and their Prometheus text. Each shard has a Metrics object that only it
// uses; the node adds them up. Components look up their metrics once and keep the references, which
// are valid as long as the Metrics object.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/time.h"

namespace pabal {

// A counter that never decreases.
class Counter {
public:
    void add(std::uint64_t count = 1) { value_ += count; }
    std::uint64_t value() const { return value_; }

private:
    std::uint64_t value_ = 0;
};

class Gauge {
public:
    void set(std::int64_t value) { value_ = value; }
    void add(std::int64_t change) { value_ += change; }
    std::int64_t value() const { return value_; }

private:
    std::int64_t value_ = 0;
};

// A histogram of durations with 32 buckets per power of two. Between 1 µs and 69 s, the reported
// values differ by at most 1.6 % from the recorded ones. Shorter and longer durations count in the
// first and last bucket. It allocates its 7 KiB with the first record.
class LatencyHistogram {
public:
    void record(Duration duration);
    void add(const LatencyHistogram& other);

    std::uint64_t count() const { return count_; }
    Duration sum() const { return Duration::nanoseconds(sum_nanoseconds_); }
    // Returns the duration that the share `fraction` (0 to 1) of all records does not exceed; zero
    // without records.
    Duration quantile(double fraction) const;
    // Returns the number of records of at most 2^exponent nanoseconds. It is exact within the range
    // of the buckets.
    std::uint64_t count_up_to(int exponent) const;

    static constexpr int least_exponent = 10;     // 1 µs.
    static constexpr int greatest_exponent = 36;  // 69 s.

private:
    static constexpr int parts_of_doubling = 32;
    static constexpr int bucket_count =
        (greatest_exponent - least_exponent) * parts_of_doubling + 1;
    struct Buckets {
        std::uint64_t counts[bucket_count] = {};
    };

    static int bucket_of(std::int64_t nanoseconds);
    static std::int64_t middle_of(int bucket);
    Buckets& buckets();

    std::unique_ptr<Buckets> buckets_;
    std::uint64_t count_ = 0;
    std::int64_t sum_nanoseconds_ = 0;
};

class Metrics {
public:
    using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

    Metrics();
    ~Metrics();

    // Returns the metric with this name and labels, and creates it on the first call. All metrics
    // of a name have the same kind. Examples: pabal_requests_total, pabal_log_bytes,
    // pabal_request_seconds.
    Counter& counter(std::string_view name, std::string_view help, Labels labels = {});
    Gauge& gauge(std::string_view name, std::string_view help, Labels labels = {});
    LatencyHistogram& latency(std::string_view name, std::string_view help, Labels labels = {});

    // Adds the values of all metrics of `other` to those with the same name and labels here.
    void add(const Metrics& other);
    // Returns all metrics in Prometheus' text format 0.0.4, ordered by name and labels.
    std::string render() const;

private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace pabal
