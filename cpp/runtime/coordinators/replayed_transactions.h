// Transactional ids that are replayed on the disk pool; see ReplayedState. The state of an id is
// one small record, whose value also serves as its summary.
#pragma once

#include "runtime/coordinators/replayed_state.h"
#include "transaction/shard.h"

namespace pabal::runtime {

class ReplayedTransactions final : public ReplayedState {
public:
    // `settings` outlives this object.
    ReplayedTransactions(const transaction::Settings* settings, transaction::Moment moment)
        : machine_(settings), moment_(moment) {}

    transaction::Shard* machine() { return &machine_; }
    void replay_summary(const std::string& id, const Bytes& summary);

    Status replay(const LogChange& change) override;
    std::vector<std::string> ids() const override { return machine_.ids(); }
    std::optional<IdSnapshot> take(const std::string& id) override;
    bool keeps_summary(const Bytes&, std::span<const LogChange>) const override { return false; }

private:
    transaction::Shard machine_;
    transaction::Moment moment_;
};

}  // namespace pabal::runtime
