#include "embedded/traffic_reader.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

namespace pabal::embedded {
namespace {

using broker::Traffic;

// With four readings a second, 4,000 steps a second are merged over 5 ms.
constexpr std::int64_t merged_nanoseconds_per_step = 5000;

bool is_write(const Traffic& step) {
    return step.kind == Traffic::Kind::led || step.kind == Traffic::Kind::written;
}

bool is_mergeable(const Traffic& step) {
    using enum Traffic::Kind;
    return step.kind == written || step.kind == acknowledged || step.kind == fetched ||
           (step.kind == committed && step.transactional_id.empty());
}

// Returns the steps in their order, each with those that continue it within `span`.
std::vector<Traffic> merged(std::vector<Traffic> steps, Duration span) {
    using Stream = std::tuple<Traffic::Kind, std::int32_t, std::int32_t, std::string_view,
                              std::string_view, std::string_view>;
    std::vector<Traffic> kept;
    kept.reserve(steps.size());  // The keys of `latest` refer to its elements.
    std::map<Stream, Traffic*> latest;
    const auto stream_of = [](const Traffic& step) {
        return Stream(step.kind, step.records.partition, step.records.epoch, step.topic,
                      step.connection, step.group);
    };
    for (Traffic& step : steps) {
        step.last_time = step.time;
        const auto found = is_mergeable(step) ? latest.find(stream_of(step)) : latest.end();
        Traffic* earlier = found == latest.end() ? nullptr : found->second;
        if (earlier && step.time - earlier->time <= span &&
            (step.kind == Traffic::Kind::committed || step.records.begin == earlier->records.end)) {
            earlier->last_time = step.time;
            earlier->records.end = step.records.end;
            earlier->records.last_timestamp = step.records.last_timestamp;
            continue;
        }
        Traffic& added = kept.emplace_back(std::move(step));
        if (is_mergeable(added)) latest[stream_of(added)] = &added;
    }
    return kept;
}

}  // namespace

TrafficReader::TrafficReader(std::shared_ptr<FaultFile> file)
    : file_(std::move(file)), position_(file_->traffic_end().position) {
    patience_ = file_->traffic_end();
    file_->identify_processes();
    file_->add_meters(1);
}

TrafficReader::~TrafficReader() {
    file_->add_meters(-1);
}

std::vector<Traffic> TrafficReader::take() {
    // The entry of a broker that was killed is never finished.
    if (const auto end = file_->traffic_end(); end.time - patience_.time > Duration::seconds(1))
        position_ = std::max(position_, std::exchange(patience_, end).position);
    FaultFile::TrafficSince read = file_->traffic_since(position_);
    is_complete_ &= read.is_complete;
    position_ = read.next;
    std::vector<Traffic> steps;
    steps.reserve(read.by_position.size());
    std::set<std::uint64_t> ahead;
    for (auto& [position, step] : read.by_position) {
        if (position >= position_) ahead.insert(position);
        if (!taken_.contains(position)) steps.push_back(std::move(step));
    }
    taken_ = std::move(ahead);
    const auto span = Duration::nanoseconds(
        std::min<std::int64_t>(merged_nanoseconds_per_step * std::ssize(steps), 20'000'000));
    steps = merged(std::move(steps), span);
    std::ranges::stable_partition(steps, is_write);
    return steps;
}

}  // namespace pabal::embedded
