// Groups that are replayed on the disk pool; see ReplayedState.
#pragma once

#include "group/shard.h"
#include "runtime/coordinators/replayed_state.h"

namespace pabal::runtime {

class ReplayedGroups final : public ReplayedState {
public:
    // `settings` outlives this object. The sessions of members start at `moment`.
    ReplayedGroups(const group::Settings* settings, group::Moment moment)
        : machine_(settings, Prng(0)), moment_(moment) {}

    group::Shard* machine() { return &machine_; }

    Status replay(const LogChange& change) override;
    std::vector<std::string> ids() const override { return machine_.ids(); }
    std::optional<IdSnapshot> take(const std::string& id) override;
    bool keeps_summary(const Bytes& summary, std::span<const LogChange> changes) const override;

private:
    group::Shard machine_;
    group::Moment moment_;
};

}  // namespace pabal::runtime
