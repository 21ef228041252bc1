// Copies partitions from one leader: over one connection, with one incremental fetch session
// (KIP-227) and one fetch that waits at the leader for new records. Records are appended as soon as
// they arrive, and the next fetch, which acknowledges them, is sent before anything else. Changes
// to the session meanwhile go into a second fetch, which makes the leader answer the waiting one.
// The leader is one of this cluster or of a link's source; FetchPeer has what differs. Owned by
// Fetchers; lives on the shard.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "base/time.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/task.h"
#include "replication/follower.h"
#include "rpc/connection.h"
#include "runtime/partitions/partition.h"
#include "runtime/replicas/fetch_peer.h"
#include "wire/fetch.h"

namespace pabal::io {
struct Ports;
}
namespace pabal::metadata {
class BrokerConfig;
}

namespace pabal::runtime {

class Partitions;

// A follower's fetch. Older versions have the replica's id in another field.
struct FollowerFetchRequest : wire::FetchRequest {
    void fill(int version);
};

class Fetcher {
public:
    // All arguments outlive this object.
    Fetcher(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* partitions,
            const Logger* log, std::unique_ptr<FetchPeer> peer);
    ~Fetcher();
    Fetcher(const Fetcher&) = delete;
    Fetcher& operator=(const Fetcher&) = delete;

    // Begins to fetch the partition, or begins again after its metadata changed.
    void follow(std::shared_ptr<Partition> partition);
    void leave(const TopicPartition& partition);
    // The leader's registration changed: it may be reachable now, or have another address.
    void leader_changed();
    std::size_t partition_count() const { return followed_.size(); }
    // When the connection to the leader was lost; nothing while there is one.
    std::optional<Instant> lost_since() const { return lost_since_; }

    // Ends when no task is running. `killed` resets the connection.
    io::Task<void> stop(bool killed);
    // Begins that without waiting.
    void interrupt(bool killed);

private:
    // One partition that is fetched.
    struct Followed final : PartitionObserver {
        void partition_changed(bool) override { fetcher->enqueue(this); }

        Fetcher* fetcher = nullptr;
        TopicPartition id;
        std::shared_ptr<Partition> partition;
        replication::PartitionFollower follower;
        bool behind = false;         // The leader has committed more than this replica has.
        std::uint64_t asked_in = 0;  // The number of the last request with this partition.
        Duration back_off;           // Zero unless the last fetch failed.
        Instant not_before;
        bool paused = false;           // Listed in `paused_`.
        bool pending = false;          // Part of the next request.
        bool in_session = false;       // The leader has it in the session.
        bool awaits_metadata = false;  // Its leader epoch is outdated. Waits for newer metadata.
    };
    struct InFlight {
        rpc::Connection::Sent sent;
        std::uint64_t number = 0;
        WallTime asked_at;
    };

    io::Task<void> run();
    bool has_room() const;
    io::Task<Result<std::unique_ptr<rpc::Connection>>> open(io::Address address);
    void give_up_needless_opening();
    io::Task<bool> connect();
    io::Task<void> wait(Instant until);
    io::Task<bool> send_fetch();
    io::Task<void> send_another();
    io::Task<void> disconnect(std::string why);
    io::Task<void> take(wire::FetchResponse response, InFlight request);
    io::Task<void> ask_bounds(TopicPartition id);
    io::Task<Result<Offset>> list_offset(std::string topic, PartitionIndex index, LeaderEpoch epoch,
                                         std::int64_t timestamp);
    FollowerFetchRequest build();
    void drop_unfetchable();
    void add(wire::FetchRequest* request, Followed* followed);
    void carry_out(Followed* followed, const replication::FollowerStep& step);
    void note_unchanged(std::uint64_t number);
    void adapt_wait(bool has_advanced);
    void enqueue(Followed* followed);
    void send_changes();
    void back_off_from(Followed* followed, std::string_view why);
    void pause(Followed* followed, Duration duration);
    bool over_quota(const Followed& followed) const;
    void abandon_session();
    void forget_session();
    void arm_retry(Instant due);
    void retry_due();
    Followed* find(const TopicPartition& id);
    bool has_changes() const { return !pending_.empty() || !forgotten_.empty(); }

    io::Ports* ports_;
    std::unique_ptr<FetchPeer> peer_;
    Partitions* partitions_;
    Logger log_;  // Names the leader.
    std::int32_t max_bytes_;
    std::int32_t response_max_bytes_;
    std::int32_t min_bytes_;
    Duration max_back_off_;
    Duration answer_timeout_;
    Duration wait_;               // Of the next fetch; see `adapt_wait`.
    bool may_be_behind_ = false;  // False if no partition of the session is behind.

    std::map<TopicPartition, std::unique_ptr<Followed>> followed_;
    std::vector<TopicPartition> pending_;
    std::vector<TopicPartition> forgotten_;  // To be removed from the session.
    std::vector<TopicPartition> paused_;
    // Out of range: the leader's offsets are to be listed once no fetch is in progress. No fetch is
    // sent until then.
    std::vector<TopicPartition> out_of_range_;
    // Asked for in another leader epoch than before, without a response so far.
    std::vector<TopicPartition> in_new_epoch_;
    io::TimerId retry_timer_ = 0;
    Instant retry_due_;

    io::Stream* opening_ = nullptr;  // Of the next connection, during its handshakes.
    std::unique_ptr<rpc::Connection> connection_;
    std::deque<InFlight> in_flight_;
    std::uint64_t request_count_ = 0;
    BrokerEpoch sent_epoch_{-1};  // This broker's epoch in the last request.
    std::int32_t session_id_ = 0;
    std::int32_t session_epoch_ = 0;
    std::size_t session_size_ = 0;
    // A session that the leader may still have. The fetch that opens the next one closes it.
    std::int32_t abandoned_session_id_ = 0;
    bool sessionless_ = false;   // The leader did not open the last session that was asked for.
    bool session_lost_ = false;  // Responses to fetches in progress are ignored.
    std::optional<Instant> lost_since_;
    Duration connect_back_off_;
    bool unreachable_logged_ = false;

    bool running_ = false;
    bool receiving_ = false;
    bool sending_ = false;
    bool stopping_ = false;
    bool killed_ = false;
    io::Condition wait_over_;
    io::Condition send_ended_;
    io::Condition run_ended_;  // Has several waiters if kill() follows stop().
};

}  // namespace pabal::runtime
