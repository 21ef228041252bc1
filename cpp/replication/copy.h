// What the leader of a copied partition knows about its source in another cluster, and what it may
// do with the source's answers. Unlike a follower, it never gives up records by itself: it stops,
// and shows why, until the source agrees again or the operator consents. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "replication/follower.h"

namespace pabal::replication {

struct CopyStop {
    enum class Why : std::uint8_t {
        diverged,   // The source has other records, or none, from `offset` on.
        gap,        // The source starts at `offset`, after the end of the copy.
        compacted,  // The source may have removed tombstones from `offset` on.
    };
    Why why;
    Offset offset;
};

class PartitionCopy {
public:
    // The offsets that the operator allows to give up; empty by default. An empty range at the end
    // of the log allows to go on from there although tombstones may be lost.
    struct Consent {
        Offset from{0};
        Offset to{0};
        bool operator==(const Consent&) const = default;
    };

    // Returns `step` if it loses nothing, or only what `consent` covers. Otherwise the copy stops.
    // `is_current` says that the source's leader is not older than the log's last batch.
    FollowerStep restrain(FollowerStep step, LogBounds log, Consent consent, bool is_current);
    // Returns whether batches may be appended that compaction has thinned out; if not, the copy
    // stops. `retention_milliseconds` is delete.retention.ms. `last_written` stands in for the time
    // at which the copy was last complete, if this leader has not seen that.
    bool may_take_compacted(LogBounds log, Consent consent, WallTime last_written,
                            std::int64_t retention_milliseconds, WallTime now);

    // The source's leader in `epoch` has confirmed that the log is a prefix of its own.
    void agreed(LeaderEpoch epoch);
    // The operator's consent has changed, so the next answer of the source decides anew.
    void reconsider();
    // The partition has to be fetched anew, perhaps from another log.
    void failed(std::string why);
    // The source's high watermark was `end` at the time `when`.
    void source_ends_at(Offset end, WallTime when, LogBounds log);
    // The same from a request that was sent at `asked`, to the source's leader in `epoch`.
    void source_listed(const Result<Offset>& end, LeaderEpoch epoch, Instant asked, WallTime when,
                       LogBounds log);

    const std::optional<CopyStop>& stop() const { return stop_; }
    const std::string& problem() const { return problem_.empty() ? unlisted_ : problem_; }
    std::optional<Offset> source_end() const { return source_end_; }
    std::optional<Instant> listed_at() const { return listed_at_; }
    bool is_agreed() const { return !stop_ && agreed_in_ >= listed_in_; }
    // The last time whose records at the source are all in the copy.
    std::optional<WallTime> complete_at() const { return complete_at_; }

private:
    struct Sighting {
        Offset end;
        WallTime when;
    };

    FollowerStep stop_at(CopyStop::Why why, Offset offset);

    std::optional<CopyStop> stop_;
    // The step that a divergence calls for. A source that was restored from a backup uses its
    // leader epochs again, and would seem to agree once it has grown past the copy's end.
    std::optional<FollowerStep> divergence_;
    std::string problem_;   // Why the last fetch failed.
    std::string unlisted_;  // Why the source did not say where it ends.
    std::optional<Offset> source_end_;
    std::optional<Instant> listed_at_;
    LeaderEpoch agreed_in_ = no_leader_epoch;
    LeaderEpoch listed_in_{0};
    bool has_ever_agreed_ = false;
    std::optional<Sighting> awaited_;  // The oldest end of the source that is not reached yet.
    std::optional<WallTime> complete_at_;
    std::optional<WallTime> began_at_;  // Set while a log that was empty catches up.
};

}  // namespace pabal::replication
