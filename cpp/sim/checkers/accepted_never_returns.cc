// accepted-never-returns: once an accept is confirmed, no leader delivers the record again, except
// one that was replaced before and does not know it yet.
#include <algorithm>
#include <map>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class AcceptedNeverReturns final : public Checker {
public:
    const char* invariant() const override { return "accepted-never-returns"; }

    void accept_confirmed(const TopicPartition& partition, Offset offset) override {
        accepted_.try_emplace({partition, offset}, newest_[partition]);
    }
    void records_acquired(const Acquisition& acquired) override {
        LeaderEpoch& newest = newest_[acquired.partition];
        newest = std::max(newest, acquired.epoch);
        for (Offset offset = acquired.first; offset <= acquired.last; ++offset) {
            const auto found = accepted_.find({acquired.partition, offset});
            if (found == accepted_.end() || acquired.epoch < found->second) continue;
            violated("broker " + std::to_string(acquired.broker.value()) + " delivers " +
                     text(acquired.partition, offset) + ", whose accept was confirmed");
        }
    }

private:
    std::map<TopicPartition, LeaderEpoch> newest_;  // In which records were delivered.
    // With that epoch at the time of the confirmation.
    std::map<std::pair<TopicPartition, Offset>, LeaderEpoch> accepted_;
};

}  // namespace

std::unique_ptr<Checker> make_accepted_never_returns() {
    return std::make_unique<AcceptedNeverReturns>();
}

}  // namespace pabal::sim
