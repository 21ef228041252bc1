// The records that a share consumer holds on one broker, from their acquisition until the broker
// has confirmed a decision. Says which acknowledgements and renewals the next request carries. Part
// of a share session, on its shard.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/acquired_records.h"

namespace pabal::client {

class HeldRecords {
public:
    // Consecutive offsets with the same acknowledgement.
    struct Run {
        Offset first;
        Offset last;
        Acknowledgement type = Acknowledgement::gap;
        ReleaseTerms terms{};
    };
    using Runs = std::map<TopicPartition, std::vector<Run>>;

    static constexpr std::uint64_t no_wish = UINT64_MAX;

    // A lock is renewed for at most `longest_hold`.
    HeldRecords(AcquiredRecords* records, Duration longest_hold)
        : records_(*records), longest_hold_(longest_hold) {}

    void set_lock_duration(Duration duration) { lock_duration_ = duration; }
    // Adds a record for the pollers.
    void add(const Receipt& receipt, Instant now);
    // Adds offsets that no poller gets, with the acknowledgement for them.
    void add(const TopicPartition& partition, const Run& run, Instant now);
    // `wish` is the number under which a caller can wait for the broker's answer.
    void decide(const Decision& decision, Instant now, std::uint64_t wish);
    void renew_all(Instant now, std::uint64_t wish);
    // Releases the records that no poller has taken, without a try.
    void give_back_untaken();
    // Forgets an undecided record, because another broker has delivered it again.
    void forget(const TopicPartition& partition, Offset offset);

    bool empty() const { return held_.empty(); }
    // Returns when the next acknowledgement or renewal has to be sent.
    Instant next_due() const;
    // Returns true if the broker has yet to confirm a decision.
    bool has_decisions() const;
    // Returns the first wish without an answer, or `no_wish`.
    std::uint64_t first_wish() const;
    // Returns what is due, or is about to be, in ascending order. Each partition has to be
    // `answered` before the next call.
    Runs take_due(Instant now);
    // `status` says whether the broker has applied the runs of this partition.
    void answered(const TopicPartition& partition, const Status& status, Instant now);
    // Forgets all records, because the broker has released them.
    void lose_all(const std::string& reason);

private:
    struct Held {
        Receipt receipt;  // Without a topic if no poller gets the record.
        Offset last;      // The last offset, which only such entries have beyond the first.
        Instant acquired_at;
        Instant locked_at;  // When it was acquired or last renewed.
        Instant due;
        std::optional<Acknowledgement> decision;
        std::optional<Acknowledgement> sent;
        std::uint64_t wish = no_wish;
        // A broker applies the acknowledgements of a partition together or not at all. Those of a
        // refused request are therefore repeated one by one.
        bool goes_alone = false;
        ReleaseTerms terms{};
    };
    using Key = std::pair<TopicPartition, Offset>;

    void insert(Held held);
    void give_back_if_untaken(Held* held);
    Instant renewal_after(Instant locked_at) const;
    // Returns true if the record is no longer held.
    bool take_answer(Held* held, const Status& status, bool was_alone, Instant now);
    void lose(const Held& held, const std::string& reason);

    AcquiredRecords& records_;
    const Duration longest_hold_;
    Duration lock_duration_;
    std::map<Key, Held> held_;
};

}  // namespace pabal::client
