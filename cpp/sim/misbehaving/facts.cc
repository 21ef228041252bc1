#include "sim/misbehaving/facts.h"

#include <utility>

namespace pabal::sim {
namespace {

// Returns the name with the parts of the subject to which the fact belongs.
std::tuple<std::string_view, int, int> fact_key(std::string_view name, const Subject& subject) {
    if (name == "topic_id") return {name, subject.topic, 0};
    if (name == "leader_epoch" || name == "partition_epoch")
        return {name, subject.topic, subject.partition};
    if (name == "member" || name == "epoch" || name == "share_epoch")
        return {name, subject.seat, subject.group};
    return {name, subject.seat, 0};
}

}  // namespace

void Facts::set(std::string_view name, const Subject& subject, std::string value) {
    std::string previous = get(name, subject);
    if (value != previous)
        histories_[fact_key(name, subject)] = {std::move(value), std::move(previous)};
}

std::string Facts::get(std::string_view name, const Subject& subject, bool is_stale) const {
    const auto found = histories_.find(fact_key(name, subject));
    if (found != histories_.end()) return is_stale ? found->second.previous : found->second.current;
    return name == "member" ? "m" + std::to_string(subject.seat) : "0";
}

}  // namespace pabal::sim
