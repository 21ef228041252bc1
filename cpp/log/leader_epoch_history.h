// The start offset of each leader epoch (KIP-101). A follower uses it to find where its log
// diverges from the leader's. Owned by the partition's log. Pure, apart from its text form, which
// is that of Kafka's `leader-epoch-checkpoint`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace pabal::log {

class LeaderEpochHistory {
public:
    struct Entry {
        LeaderEpoch epoch;
        Offset start_offset;

        bool operator==(const Entry&) const = default;
    };

    // Starts `epoch` at `start` and removes entries that contradict this. Returns false if the
    // entry already exists.
    bool assign(LeaderEpoch epoch, Offset start);
    // Removes entries that begin at or after `end`. Returns true if there were any.
    bool truncate_from_end(Offset end);
    // Removes epochs that end at or below `start` and moves the oldest remaining entry up to
    // `start`. The file need not be rewritten for this, because recovery repeats it.
    void truncate_from_start(Offset start);
    void clear() { entries_.clear(); }

    std::optional<LeaderEpoch> latest() const;
    // Returns whether a batch at `offset` can have this epoch.
    bool allows(Offset offset, LeaderEpoch epoch) const;
    // Returns the largest known epoch at or below `epoch` and its end offset; the latest epoch ends
    // at `log_end`. If `epoch` is below all known epochs, returns `epoch` itself, ending where the
    // first known one begins. Returns nothing if `epoch` is above all of them.
    std::optional<Entry> end_of(LeaderEpoch epoch, Offset log_end) const;
    std::optional<LeaderEpoch> epoch_of(Offset offset) const;
    const std::vector<Entry>& entries() const { return entries_; }

    std::string text() const;
    static Result<LeaderEpochHistory> parse(std::string_view text);

private:
    std::vector<Entry> entries_;  // Epochs and offsets both ascend.
};

}  // namespace pabal::log
