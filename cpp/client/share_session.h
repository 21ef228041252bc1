// A share consumer's session with one broker (KIP-932): its connection, its epoch and its
// partitions. The requests of a session follow each other, so at most one is in flight. After any
// failure of a whole request the connection is closed, upon which the broker releases the member's
// records, and the next fetch opens a new session. Lives on the consumer's shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "client/acquired_records.h"
#include "client/batch_decoder.h"
#include "client/brokers.h"
#include "client/held_records.h"
#include "client/task_group.h"
#include "wire/share_fetch.h"

namespace pabal::client {

class ShareSession {
public:
    // What the sessions of a consumer have in common.
    struct Context {
        io::Clock* clock = nullptr;
        Brokers* brokers = nullptr;
        TaskGroup* tasks = nullptr;
        AcquiredRecords* records = nullptr;
        BatchDecoder* decoder = nullptr;
        std::string group_id;
        std::string member_id;
        std::int32_t max_bytes = 0;
        Duration longest_hold;
        // Called when a request has ended.
        std::function<void()> ended;
        // Called when a partition cannot be fetched, unless the response has named its new leader.
        std::function<void(const TopicPartition&, const Error&)> partition_failed;
        // Called for each record that a broker delivers, before it is held.
        std::function<void(const Receipt&)> delivered;
        std::uint64_t last_serial = 0;
        Instant acquired_at;  // When the last record arrived, or the first poll began.
    };
    using PartitionSet = std::set<TopicPartition>;
    // Never null. Fetches share the set while it stays the same, so they need not compare it.
    using Partitions = std::shared_ptr<const PartitionSet>;

    ShareSession(Context* context, BrokerId broker);

    HeldRecords& held() { return held_; }
    bool is_busy() const { return is_busy_; }
    // Returns the number of records that the request in flight may acquire.
    std::size_t asked_count() const { return asked_count_; }
    // Returns when the wait of the last fetch ends, or has ended.
    Instant expected_at() const { return expected_at_; }
    // Returns the partitions that the broker reads for this session.
    const Partitions& partitions() const { return partitions_; }
    // Returns true if the last fetch brought nothing.
    bool is_dry() const { return is_dry_; }
    // Returns the end of the pause after a failure.
    Instant not_before() const { return not_before_; }

    // Starts a fetch of at most `count` records, with the acknowledgements that are due. If a fetch
    // cannot carry these, it sends them instead.
    void fetch(Partitions partitions, std::size_t count, Duration wait);
    // Starts a request with the acknowledgements that are due, if there are any.
    void acknowledge();
    // Asks the broker to answer the fetch that it holds back.
    void interrupt();
    // Lets the next fetch open a new session. The group's offsets may be reset while the member is
    // away, and a leader reads them again only for a new session or after a refused write.
    void member_left() { has_member_left_ = true; }
    // Ends the session, upon which the broker releases the remaining records.
    io::Task<void> close();

private:
    io::Task<void> run(io::Task<Status> request);
    io::Task<Status> send_fetch(Partitions partitions, Duration wait, HeldRecords::Runs runs);
    io::Task<Status> send_acknowledgements(HeldRecords::Runs runs, std::int32_t epoch);
    io::Task<void> send_interruption();
    wire::ShareFetchRequest fetch_request(const Partitions& partitions, Duration wait,
                                          const HeldRecords::Runs& runs) const;
    // Handles what the responses to both requests have. `take` is called for each partition.
    template <class Response, class Take>
    Status take_response(Result<Response>& response, HeldRecords::Runs* runs, Take take);
    Status status_of(const NamedPartition& name, ErrorCode code,
                     const std::optional<std::string>& message) const;
    void take_records(const TopicPartition& partition, const NamedPartition& name,
                      wire::ShareFetchResponse::PartitionData& data);
    void reset(const Error& error);

    Context& context_;
    const BrokerId broker_;
    HeldRecords held_;
    std::shared_ptr<Channel> channel_;
    std::int32_t epoch_ = 0;  // Of the next request; 0 without a session.
    Partitions partitions_ = std::make_shared<PartitionSet>();
    bool is_extended_ = false;  // The broker knows the fields that pabal adds to Kafka's.
    bool is_busy_ = false;
    bool may_interrupt_ = false;
    bool is_dry_ = false;
    bool has_member_left_ = false;
    std::size_t asked_count_ = 0;
    Instant expected_at_;
    int failures_ = 0;
    Instant not_before_;
};

}  // namespace pabal::client
