// replicas-agree: once the cluster is idle and everything is in sync, all replicas of a partition
// have the same batches, byte for byte, and end at the same offset. The metadata logs agree up to
// their committed end.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class ReplicasAgree final : public Checker {
public:
    const char* invariant() const override { return "replicas-agree"; }

    void replica_read(const Replica& replica) override {
        const auto [entry, first] = first_.emplace(replica.partition, replica);
        if (!first) compare(entry->second, replica);
    }
    // The brokers run again, so their logs will change.
    void broker_started() override { first_.clear(); }

private:
    void compare(const Replica& one, const Replica& other) {
        const std::string who = text(one.partition) + " on brokers " +
                                std::to_string(one.broker.value()) + " and " +
                                std::to_string(other.broker.value());
        const Offset end = one.committed.value_or(std::max(one.end(), other.end()));
        if (one.end() < end || other.end() < end) {
            violated(who + ": one ends at " + text(one.end()) + ", the other at " +
                     text(other.end()));
            return;
        }
        const std::string difference = first_difference(one, other, Offset(0), end);
        if (!difference.empty()) violated(who + ": " + difference);
    }

    std::map<Partition, Replica> first_;
};

}  // namespace

std::unique_ptr<Checker> make_replicas_agree() {
    return std::make_unique<ReplicasAgree>();
}

}  // namespace pabal::sim
