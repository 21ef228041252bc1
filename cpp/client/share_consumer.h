// A consumer in a share group (KIP-932). It fetches nothing ahead: all its sessions together ask
// for no more records than the pollers wait for, because a record that waits here is kept from the
// other members, and on Kafka giving it back uses up one of its tries. Lives on one shard. The
// owner awaits `stop` before it destroys the consumer.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/prng.h"
#include "base/time.h"
#include "client/acquired_records.h"
#include "client/batch_decoder.h"
#include "client/brokers.h"
#include "client/metadata_refresher.h"
#include "client/share_group_member.h"
#include "client/share_session.h"
#include "client/task_group.h"
#include "client/wake_timer.h"
#include "io/condition.h"

namespace pabal::client {

class ShareConsumer {
public:
    struct Options {
        Brokers::Options brokers;
        std::string group_id;
        std::vector<std::string> topics;
        std::string rack;
        std::int32_t max_bytes = 50 << 20;
        Duration max_wait = Duration::milliseconds(500);
        bool check_crcs = true;
        // How long the lock of a record is renewed.
        Duration longest_hold = Duration::seconds(300);
        // A member that holds nothing and has not polled for this long leaves the group, because
        // it may be the only one that is assigned a partition.
        Duration max_poll_interval = Duration::seconds(300);
    };

    ShareConsumer(const io::Ports* ports, Prng random, Options options,
                  std::shared_ptr<AcquiredRecords> records);
    ~ShareConsumer();

    // Starts the requests that are needed. Joins the group after the first poll.
    void pump();
    // Sends the remaining decisions, releases the other records, and leaves the group.
    io::Task<void> stop();

private:
    using Leaders = std::map<BrokerId, ShareSession::Partitions>;

    ShareSession& session(BrokerId broker);
    // Returns the assigned partitions that can be fetched now, by their leaders.
    const Leaders& leaders();
    void find_leaders();
    // Returns the number of records that the fetches in flight are expected to bring at most.
    std::size_t asked_count();
    void start_fetches(const Leaders& leaders, std::size_t wanted_count, Duration time_left);
    Instant poll_deadline();
    void assignment_changed();
    void delivered(const Receipt& receipt);
    void partition_failed(const TopicPartition& partition, const Error& error);
    void metadata_refreshed(const Status& status);
    void pump_soon() { timer_.wake_at(clock_.now()); }

    io::Clock& clock_;
    const Options options_;
    std::shared_ptr<AcquiredRecords> records_;
    Brokers brokers_;
    TaskGroup tasks_;
    MetadataRefresher metadata_;
    ShareGroupMember member_;
    BatchDecoder decoder_;
    ShareSession::Context context_;
    std::map<BrokerId, ShareSession> sessions_;
    Leaders leaders_;
    // `leaders_` is valid for this count of changes of the metadata, and until this time.
    std::uint64_t leaders_metadata_ = 0;
    Instant leaders_expire_at_;
    BrokerId last_asked_ = no_broker;
    std::map<TopicPartition, Instant> paused_until_;  // Partitions whose last fetch failed.
    Instant polled_at_ = Instant::never();            // never() before the first poll.
    std::set<std::string> logged_truncations_;
    bool is_stopping_ = false;
    bool is_quiet_ = true;  // No request of a session is in flight or due.
    io::Condition became_quiet_;
    WakeTimer timer_;
};

}  // namespace pabal::client
