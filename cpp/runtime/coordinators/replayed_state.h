// A coordinator's state machine that serves no requests. Changes are replayed into it on the disk
// pool; then it is written to the store, or handed to the machine on the shard. This is all that
// the store's code knows about groups and transactions. Used by one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "runtime/coordinators/log_changes.h"

namespace pabal::runtime {

// The state of one group or transactional id, for the store.
struct IdSnapshot {
    std::vector<LogChange> changes;  // The fewest that restore the state.
    Bytes summary;                   // Enough to list the id, and to select it for expiry.
    bool busy = false;               // It has timers or an open transaction, so it stays in memory.
};

// Whether a replay has failed because the record has a type or version of a later Kafka.
inline bool is_unknown_record(const Status& replayed) {
    return !replayed.ok() && replayed.error().code == ErrorCode::unsupported_version;
}

class ReplayedState {
public:
    virtual ~ReplayedState() = default;

    // Returns an error if the record is malformed or unknown.
    virtual Status replay(const LogChange& change) = 0;
    virtual std::vector<std::string> ids() const = 0;
    // Removes the id and returns its state, if it has any.
    virtual std::optional<IdSnapshot> take(const std::string& id) = 0;
    // Returns true only if an id still exists after these changes, is as busy as before, and can
    // keep its summary.
    virtual bool keeps_summary(const Bytes& summary, std::span<const LogChange> changes) const = 0;

    // Replays the changes, and skips malformed and unknown records.
    void replay_all(std::span<const LogChange> changes) {
        for (const LogChange& change : changes) {
            const Status replayed = replay(change);
            has_unknown_records_ |= is_unknown_record(replayed);
            if (replayed.ok() || first_skipped_) continue;
            first_skipped_ = Skipped{change.offset, replayed.error().message};
        }
    }
    struct Skipped {
        Offset offset;
        std::string reason;
    };
    const std::optional<Skipped>& first_skipped() const { return first_skipped_; }
    bool has_unknown_records() const { return has_unknown_records_; }

private:
    bool has_unknown_records_ = false;
    std::optional<Skipped> first_skipped_;
};

// Returns an empty state whose timers start now. Called on the shard.
using MakeReplayedState = std::function<std::unique_ptr<ReplayedState>()>;

}  // namespace pabal::runtime
