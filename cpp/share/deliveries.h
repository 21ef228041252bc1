// The records of one share partition that are in flight (KIP-932): who holds which, until when, and
// how often each was delivered. Owned by the leader of the partition. Pure: the caller reads the
// log, stores the changes and writes the dead letters. Memory grows with the offsets in flight, not
// with the backlog.
//
//   available ──acquire──▶ acquired ──accept──────────────────────▶ acknowledged
//       ▲                     │ │ └───reject, or the last try ends─▶ archiving ──▶ archived
//       └───release, expiry───┘ └─────gap──────────────────────────────────────────────▲
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "share/rules.h"
#include "share/stored_state.h"

namespace pabal::share {

// Identifies a member of a group on one broker.
using Holder = std::uint64_t;

// The numbers are those in requests.
enum class Verdict : std::int8_t { gap = 0, accept = 1, release = 2, reject = 3, renew = 4 };

struct Acknowledgement {
    Offset first;
    Offset last;
    std::span<const std::int8_t> verdicts;  // One for all offsets, or one for each.
};

// INVALID_REQUEST unless the ranges ascend and their verdicts are known.
Status check_acknowledgements(std::span<const Acknowledgement> acknowledgements, bool may_renew);

struct Span {
    Offset first;
    Offset last;

    std::int64_t size() const { return last - first + 1; }
    bool operator==(const Span&) const = default;
};

// A batch of the log.
struct LogBatch {
    Span offsets;
    // It has nothing for the members. librdkafka would never acknowledge a marker that came alone.
    bool is_skipped = false;
    bool has_holes = false;  // Then a part of it may have no record, with the same result.
};

// What one fetch takes from one partition.
struct Claim {
    Holder holder = 0;
    std::int64_t room = 0;  // How many more records the member wants.
    bool is_exact = false;  // Otherwise `room` is rounded up to the end of a batch (KIP-1206).
    Offset from{0};         // The claim has passed the offsets below.
    bool is_closed = false;
    std::vector<StateBatch> acquired{};
};

struct DeadLetters {
    Span offsets;
    std::int16_t delivery_count = 0;
    bool was_rejected = false;  // Otherwise the delivery limit was reached.

    bool operator==(const DeadLetters&) const = default;
};

// Counts of offsets, for metrics.
struct Tally {
    std::uint64_t delivered = 0;
    std::uint64_t redelivered = 0;
    std::uint64_t accepted = 0;
    std::uint64_t released = 0;
    std::uint64_t rejected = 0;
    std::uint64_t expired = 0;
    std::uint64_t exhausted = 0;  // Reached the delivery limit.
};

class Deliveries {
public:
    // `stored` has a start offset. `rules` and `tally` outlive this object.
    Deliveries(const StoredState& stored, const Rules* rules, Tally* tally);

    Offset start() const { return start_; }
    // The offset after the last one in flight.
    Offset end() const { return runs_.empty() ? start_ : runs_.back().offsets.last + 1; }

    // Returns the offsets below `readable_end` that the claim would take next. Released records
    // come first.
    std::optional<Span> wanted(const Claim& claim, Offset readable_end) const;
    // Takes offsets of `batches`: the log's next batches from `wanted.first` on, up to one that
    // covers `wanted.last` at most. The log has no other records below `read_end`. Skipped and
    // missing offsets are archived.
    void acquire(Claim* claim, Span wanted, std::span<const LogBatch> batches, Offset read_end,
                 Instant now);

    // Applies all acknowledgements or none. They have passed `check_acknowledgements`. Offsets
    // below the start are ignored. INVALID_RECORD_STATE; INVALID_REQUEST for offsets beyond those
    // in flight.
    Status acknowledge(Holder holder, std::span<const Acknowledgement> acknowledgements,
                       Instant now);
    // Releases the records of a member whose session has ended.
    void release_all(Holder holder);
    // Gives up the records that the log has lost. Returns how many offsets were unfinished.
    std::int64_t log_starts_at(Offset log_start);

    // When the next lock or delay ends.
    Instant deadline() const;
    void elapsed(Instant now);

    // Whether `take_changes` has anything new to store.
    bool has_changes() const { return has_changes_; }
    // Returns the start offset and the batches that have changed since the last call. Acquisitions
    // are not stored: another leader offers those records again.
    StoredState take_changes();
    // Returns all offsets in flight.
    StoredState describe() const;

    // Returns the first offsets whose dead letters are due, since `take_changes` has returned them.
    std::optional<DeadLetters> dead_letters() const;
    void dead_letters_written(Span offsets);

private:
    // Consecutive offsets that agree in everything.
    struct Run {
        Span offsets;
        DeliveryState state = DeliveryState::available;
        std::int16_t delivery_count = 0;
        bool is_changed = false;  // Since `take_changes`.
        bool was_rejected = false;
        // How many offsets were delivered together at first.
        std::int32_t cohort_size = 0;
        Holder holder = 0;
        // The end of the lock, or of the delay of an available run.
        Instant due = Instant::never();
    };

    // Splits runs so that some cover exactly `offsets`, which are in flight, and returns those.
    std::span<Run> cut(Span offsets);
    std::size_t split_at(Offset offset);
    std::size_t index_of(Offset offset) const;
    // Puts the offsets below `offset` in flight.
    void extend_to(Offset offset, std::int32_t cohort_size = 0);
    // Joins equal neighbours and moves the start offset.
    void tidy();

    // Returns how many offsets of a run that keeps failing go out together; nothing for others.
    std::optional<std::int64_t> throttle(const Run& run) const;
    void hand_out(Claim* claim, Span offsets, Instant now);
    Status check_held(Holder holder, const Acknowledgement& acknowledgement) const;
    void decide(Span offsets, Verdict verdict, Instant now);
    void take_back(Run* run, Instant available_at);
    void give_up(Run* run);
    void change(Run* run, DeliveryState state);
    std::int32_t finished_count() const;

    const Rules* rules_;
    Tally* tally_;
    Offset start_;
    std::vector<Run> runs_;  // From start_ on, without gaps. The first one is not finished.
    bool has_changes_ = false;
};

}  // namespace pabal::share
