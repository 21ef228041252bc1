// Extends a history of leader epochs from a log's batches, in their order. No checksum covers a
// batch's epoch, so one that only a single batch has is dropped if the next batch falls back.
// Otherwise one flipped bit would make all later batches look damaged. Pure.
#pragma once

#include <optional>

#include "log/leader_epoch_history.h"

namespace pabal::log {

class EpochLearner {
public:
    explicit EpochLearner(LeaderEpochHistory* history) : history_(history) {}

    // Returns whether the batch begins an epoch.
    bool learn(LeaderEpoch epoch, Offset base_offset) {
        if (epoch < LeaderEpoch(0)) return false;
        if (unconfirmed_ && epoch < latest() && epoch >= unconfirmed_->previous)
            history_->truncate_from_end(unconfirmed_->start);
        unconfirmed_.reset();
        if (epoch <= latest()) return false;
        unconfirmed_ = Step{latest(), base_offset};
        return history_->assign(epoch, base_offset);
    }

private:
    struct Step {
        LeaderEpoch previous;
        Offset start;
    };

    [[nodiscard]] LeaderEpoch latest() const {
        return history_->latest().value_or(no_leader_epoch);
    }

    LeaderEpochHistory* history_;
    std::optional<Step> unconfirmed_;
};

}  // namespace pabal::log
