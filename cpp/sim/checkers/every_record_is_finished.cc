// every-record-is-finished: a share group's start offset passes only records that a member has
// accepted, or that have a dead letter.
#include <set>

#include "sim/checkers/checker.h"

namespace pabal::sim {
namespace {

class EveryRecordIsFinished final : public Checker {
public:
    const char* invariant() const override { return "every-record-is-finished"; }

    void accept_sent(const TopicPartition& partition, Offset offset) override {
        finished_.emplace(partition, offset);
    }
    void dead_letter_read(const TopicPartition& partition, Offset offset) override {
        finished_.emplace(partition, offset);
    }
    void share_start_read(const TopicPartition& partition, Offset start) override {
        for (Offset offset(0); offset < start; ++offset) {
            if (finished_.contains({partition, offset})) continue;
            violated("the share group has passed " + text(partition, offset) +
                     ", which nobody has accepted and which has no dead letter");
        }
    }

private:
    std::set<std::pair<TopicPartition, Offset>> finished_;
};

}  // namespace

std::unique_ptr<Checker> make_every_record_is_finished() {
    return std::make_unique<EveryRecordIsFinished>();
}

}  // namespace pabal::sim
