// What a share consumer's shard and its pollers pass to each other: how many records the pollers
// wait for, the records that were acquired for them, and their decisions. Any thread may poll and
// decide. Each call takes the one lock.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/fetched_records.h"

namespace pabal::client {

// The values are those of the protocol (KIP-932, KIP-1222).
enum class Acknowledgement : std::int8_t { gap, accept, release, reject, renew };

// What pabal's brokers let a member add to a release. Others ignore it.
struct ReleaseTerms {
    std::int32_t delay_ms = -1;  // Instead of the group's delay, unless negative.
    bool is_unstarted = false;   // The delivery does not count as a try.

    bool operator==(const ReleaseTerms&) const = default;
};

// Names one delivery of a record. A record that comes again has another serial number.
struct Receipt {
    BrokerId broker;
    TopicPartition partition;
    Offset offset{0};
    std::uint64_t serial = 0;
    std::shared_ptr<const std::string> topic;
    // Whether the previous try may have ended without a decision. Nothing from a broker that
    // ignores ReleaseTerms.
    std::optional<bool> was_abandoned{};
};

struct AcquiredRecord {
    Receipt receipt;
    FetchedSlice record;
    std::int16_t delivery_count = 0;
};

struct Decision {
    Receipt receipt;
    Acknowledgement type = Acknowledgement::accept;
    ReleaseTerms terms{};
};

class PABAL_EXPORTED AcquiredRecords {
public:
    // `wake` makes the shard call `ShareConsumer::pump`. It may be called on any thread.
    explicit AcquiredRecords(std::function<void()> wake) : wake_(std::move(wake)) {}

    // A poller's wish for records. The shard acquires no more than the wishes add up to.
    class PABAL_EXPORTED Poll {
    public:
        Poll(AcquiredRecords* records, std::size_t most, Instant deadline);
        ~Poll();
        Poll(const Poll&) = delete;
        Poll& operator=(const Poll&) = delete;

        // Waits for records at most `limit`. Returning some, or an error, ends the wish.
        Result<std::vector<AcquiredRecord>> take(Duration limit);

    private:
        AcquiredRecords& records_;
        std::size_t most_;
    };

    // For the pollers.

    void decide(Decision decision);
    // Asks for the renewal of all locks.
    void request_renewal();
    // Returns the number of the last decision or request for a renewal. They are counted together.
    std::uint64_t last_wish();
    // Returns the number up to which the brokers have answered all.
    std::uint64_t last_settled();
    // Waits at most `limit` until the brokers have answered all up to this one. Returns true if so.
    bool await_settled(std::uint64_t wish, Duration limit);
    // Returns how many decisions have had no effect so far.
    std::uint64_t refused_count();
    std::vector<std::string> take_warnings();

    // For the shard.

    struct Wishes {
        std::uint64_t first = 0;  // The number of the first one.
        std::vector<Decision> decisions;
        bool wants_renewal = false;
        bool was_polled = false;
        bool is_flushing = false;      // A caller waits in `await_settled`.
        std::size_t record_count = 0;  // The records that pollers wait for and that are not ready.
        Instant deadline;              // The end of the longest poll.
    };
    // Returns the decisions since the last call, and what the pollers wait for. If there are some,
    // the shard calls again within `busy_interval`, so that acceptances need not wake it.
    static constexpr Duration busy_interval = Duration::milliseconds(1);
    Wishes take_wishes();
    // Notes that the wishes that were taken are answered, up to but without this one.
    void settled_before(std::uint64_t wish);
    void deliver(std::vector<AcquiredRecord> records);
    // Removes a record that no poller has taken. Returns false if one has.
    bool withdraw(std::uint64_t serial);
    // Notes that a decision has had no effect, or was sent and has got no answer.
    void refused(const Decision& decision, const std::string& reason, bool is_unanswered = false);
    void warn(std::string warning);
    // Makes the next poll fail, or all further ones.
    void fail(Error error, bool is_final);

private:
    std::function<void()> wake_;
    std::mutex mutex_;
    std::condition_variable arrived_;
    std::condition_variable settled_;
    std::deque<AcquiredRecord> ready_;
    std::size_t wanted_count_ = 0;
    Instant deadline_;
    bool was_polled_ = false;  // A poll has begun since the shard last looked.
    std::vector<Decision> decisions_;
    bool is_shard_due_ = false;  // It will take the wishes soon.
    bool wants_renewal_ = false;
    std::uint64_t last_wish_ = 0;
    std::uint64_t last_taken_ = 0;
    std::uint64_t last_settled_ = 0;
    int flushing_count_ = 0;
    std::uint64_t refused_count_ = 0;
    std::vector<std::string> warnings_;
    std::size_t omitted_count_ = 0;  // Warnings that `warnings_` had no room for.
    std::optional<Error> error_;
    bool error_is_final_ = false;
};

}  // namespace pabal::client
