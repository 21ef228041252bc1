// The metadata and connections of one client: the addresses of the brokers, the topics with their
// leaders, and connections that are opened when needed. Owned by a producer or a consumer, on its
// shard.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/prng.h"
#include "base/result.h"
#include "base/time.h"
#include "client/channel.h"
#include "client/dialer.h"
#include "client/named_partition.h"
#include "client/outages.h"
#include "client/task_group.h"
#include "io/clock.h"
#include "io/condition.h"
#include "io/network.h"
#include "io/task.h"

namespace pabal::wire {
struct MetadataResponse;
}

namespace pabal::client {

// The purpose of a connection. A response that the broker delays, such as that of Fetch or
// JoinGroup, holds up all responses behind it. Such requests therefore have their own connections.
enum class Purpose { data, control, rebalance };

// Returns true if the partition's leader has to be looked up again after this error.
bool leader_may_have_moved(ErrorCode code);
// Returns true if the same request may succeed later, or at another broker.
bool may_succeed_later(ErrorCode code);

class Brokers {
public:
    struct Partition {
        BrokerId leader = no_broker;
        LeaderEpoch leader_epoch = no_leader_epoch;
        ErrorCode error = ErrorCode::none;  // Why there is no leader.

        bool operator==(const Partition&) const = default;
    };
    struct Topic {
        std::string name;
        TopicId id;  // Zero with brokers before Kafka 2.8.
        bool internal = false;
        ErrorCode error = ErrorCode::none;
        std::vector<Partition> partitions;

        bool operator==(const Topic&) const = default;
    };
    struct Options {
        std::vector<io::Address> bootstrap;
        std::string client_id = "pabal";
        Duration request_timeout = Duration::seconds(30);
        Duration connect_timeout = Duration::seconds(10);
        Duration retry_backoff = Duration::milliseconds(100);
        Duration retry_backoff_max = Duration::seconds(1);
        Duration metadata_max_age = Duration::seconds(300);
        Duration max_idle = Duration::seconds(540);  // Of a connection that is used again.
        // Lets brokers create unknown topics if auto.create.topics.enable is true.
        bool create_topics = true;
        // Warns of each topic that is created so. That takes one more request for a missing topic.
        bool reports_creation = false;
        std::shared_ptr<rpc::Credentials> credentials;
        // Both are shared by all clients that get a copy of these options.
        std::shared_ptr<Outages> outages = std::make_shared<Outages>();
        std::shared_ptr<HomeCluster> home = std::make_shared<HomeCluster>();
    };

    Brokers(const io::Ports* ports, Prng random, Options options);
    ~Brokers();

    // Requests the metadata of these topics from any broker. Errors: broker_not_available with
    // every address that was tried.
    io::Task<Status> refresh(std::vector<std::string> topics, Instant deadline = Instant::never());
    // Does the same for all topics of the cluster.
    io::Task<Status> refresh_all();
    // Notes that the brokers are being asked to create a missing topic, for `reports_creation`.
    void expect_creation(const std::string& name);

    // Returns null if there is no metadata for the topic yet.
    const Topic* topic(const std::string& name) const;
    const Topic* topic(TopicId id) const;
    const std::map<std::string, Topic>& topics() const { return topics_; }
    std::optional<Partition> partition(const std::string& topic, PartitionIndex partition) const;
    // Returns the id of the topic that last had this name; zero if it is unknown.
    TopicId topic_id(const std::string& name) const;
    // Returns true if the topic with this name and id does not exist. A zero id stands for any.
    bool is_gone(const std::string& name, TopicId id) const;
    // Returns how often responses have changed the metadata of a topic.
    std::uint64_t changes() const { return changes_; }
    // Returns how often the metadata has come from another cluster than before.
    std::uint64_t cluster_changes() const { return cluster_changes_; }

    // Updates a leader that a response named (KIP-951). Ignores it if its leader epoch is not
    // newer. Returns true if the leader was updated.
    bool update_leader(const std::string& topic, PartitionIndex partition, BrokerId leader,
                       LeaderEpoch epoch);
    const std::map<BrokerId, io::Address>& addresses() const { return addresses_; }
    // Stores the address of a broker.
    void learn(BrokerId broker, std::string host, std::int32_t port);

    // Returns the connection to a broker for this purpose. Errors: broker_not_available,
    // request_timed_out.
    io::Task<Result<std::shared_ptr<Channel>>> channel(BrokerId broker, Purpose purpose,
                                                       Instant deadline = Instant::never());
    // Returns a connection to any broker.
    io::Task<Result<std::shared_ptr<Channel>>> any_channel(Instant deadline);

    // Sends a request and returns its response. `timeout` includes the time to connect.
    template <class Response, class Request>
    io::Task<Result<Response>> call(BrokerId broker, Request request, Duration timeout,
                                    Purpose purpose = Purpose::control) {
        const Instant deadline = clock_->now() + timeout;
        auto channel = co_await this->channel(broker, purpose, deadline);
        if (!channel.ok()) co_return channel.error();
        const std::shared_ptr<Channel> open = *channel;
        auto response = co_await open->call<Response>(std::move(request), deadline);
        if (!response.ok()) co_return unanswered(broker, response.error());
        co_return response;
    }
    template <class Response, class Request>
    io::Task<Result<Response>> call_any(Request request, Duration timeout) {
        const Instant deadline = clock_->now() + timeout;
        auto channel = co_await any_channel(deadline);
        if (!channel.ok()) co_return channel.error();
        const std::shared_ptr<Channel> open = *channel;
        auto response = co_await open->call<Response>(std::move(request), deadline);
        co_return response;
    }

    // Returns the error of a request without a response. If the connection failed, that is noted as
    // an outage, and the error names the broker.
    Error unanswered(BrokerId broker, Error error);
    // Returns the error of a response about `what`, with the broker, its address and the code.
    // `message` may be empty.
    Error answered(BrokerId broker, const std::string& what, ErrorCode code,
                   const std::string& message = "") const;
    // Returns why a partition has no leader in the metadata.
    Error leaderless(const NamedPartition& name) const;
    // Notes a failure that is going to be retried; see `Outages`.
    void note(const std::string& subject, const Error& error);
    // Returns `message`, followed by the cause if one was noted.
    std::string explain(std::string message) const;

    // Returns the time for one request of a call that has to end by `deadline`.
    Duration request_time(Instant deadline) const;
    // Returns the pause after this many failures in a row.
    Duration backoff(int failures);
    // Does the same with a shorter first pause, for states that mostly last milliseconds, such as
    // an election.
    Duration short_backoff(int failures);
    // Waits for `short_backoff`. Returns false if the client is closed or no time is left to retry.
    io::Task<bool> wait_to_retry(int failures, Instant deadline);

    const Options& options() const { return options_; }
    bool is_read_only() const {
        return options_.credentials && options_.credentials->is_read_only();
    }
    bool is_closed() const { return closed_; }
    // Closes all connections. Pending calls end with an error.
    void close();
    // Does the same and waits until the connections have ended. No calls may follow.
    io::Task<void> stop();

private:
    enum class Lookup { all, named, named_or_create };

    io::Task<Status> refresh_some(Lookup lookup, std::vector<std::string> topics, Instant deadline);
    io::Task<Status> refresh_then_create(std::vector<std::string> topics, Instant deadline);
    void report_creation(const Topic& topic);
    Result<std::shared_ptr<Channel>> adopt(Dialer::Opened opened);
    // Returns true if `id` replaces that of another cluster.
    bool enter_cluster(const std::string& id);
    void apply(wire::MetadataResponse& response, bool all);
    io::Task<void> check_on(io::Address silent);
    void leave_unlisted_brokers(wire::MetadataResponse& response);
    // Stores a new connection in `place` unless another call did so meanwhile. Returns the
    // connection to use.
    std::shared_ptr<Channel> keep(std::shared_ptr<Channel>& place, std::shared_ptr<Channel> opened);

    io::Clock* clock_;
    const io::Ports* ports_;
    Prng random_;
    Options options_;
    Dialer dialer_;
    bool closed_ = false;
    io::Condition closing_;
    TaskGroup checks_{clock_};
    Instant next_check_;
    std::size_t check_count_ = 0;
    std::uint64_t changes_ = 0;
    std::string cluster_id_;  // Empty until it is known.
    std::uint64_t cluster_changes_ = 0;
    std::map<BrokerId, io::Address> addresses_;
    std::map<std::string, Topic> topics_;
    std::map<TopicId, const Topic*> topics_by_id_;
    std::set<std::string> expected_topics_;  // Those whose creation is yet to be reported.
    std::shared_ptr<Channel> any_;
    std::map<std::pair<BrokerId, Purpose>, std::shared_ptr<Channel>> channels_;
    // All connections that may still have running tasks.
    std::vector<std::shared_ptr<Channel>> opened_;
};

}  // namespace pabal::client
