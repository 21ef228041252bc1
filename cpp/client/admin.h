// Administrative calls to a cluster, one at a time and on one shard. Most calls use one connection,
// which is opened again when it is lost. Requests that only one broker can answer, such as a
// partition's leader or a group's coordinator, use a connection to that broker. Errors that pass
// by themselves, such as not_controller, are retried until the call's timeout. A call that a broker
// is too old for fails with unsupported_version, and its message names the missing feature.
// A refused login is not retried.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/exported.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "client/descriptions.h"
#include "client/outages.h"
#include "io/clock.h"
#include "io/network.h"
#include "io/ports.h"
#include "io/task.h"
#include "rpc/connection.h"
#include "rpc/credentials.h"

namespace pabal::wire {
struct MetadataResponse;
}

namespace pabal::client {

// A request that the caller has encoded. Python sends those for ACLs, users, quotas and delegation
// tokens in this form: they need no routing, and would otherwise be converted twice.
struct EncodedRequest {
    wire::ApiKey api_key{};
    int lowest_version = 0;
    // For each version from the lowest one on. Without a body for the broker's version, nothing is
    // sent: the response has only that version.
    std::vector<std::optional<std::string>> bodies;
    // For the error if the broker is too old.
    std::string feature_name;
    std::string kafka_release;
    BrokerId broker = no_broker;  // The only one that may answer, if it is set.
};

struct EncodedResponse {
    int version = 0;
    std::string body;
};

class PABAL_EXPORTED Admin {
public:
    struct Options {
        std::string client_id = "pabal-admin";
        // For one attempt. A call is repeated until its own timeout.
        Duration request_timeout = Duration::seconds(30);
        std::shared_ptr<rpc::Credentials> credentials;  // Null for PLAINTEXT.
        std::shared_ptr<Outages> outages = std::make_shared<Outages>();
    };

    // Tries the addresses in `bootstrap` in turn, then the brokers from the last metadata. `ports`
    // must outlive this object.
    Admin(const io::Ports* ports, std::vector<io::Address> bootstrap, Options options);
    ~Admin();

    // Creates a topic and waits until all its partitions have leaders; with `validate_only`, only
    // checks the request. Errors: those of the controller, such as topic_already_exists;
    // broker_not_available with every address that was tried.
    io::Task<Result<TopicId>> create_topic(NewTopic topic, Duration timeout);
    io::Task<Status> delete_topic(std::string name, Duration timeout);
    io::Task<Result<TopicDescription>> describe_topic(std::string name, Duration timeout);
    // Returns an entry for each partition, in order. Errors: unsupported_version if the broker is
    // older than KIP-966.
    io::Task<Result<std::vector<EligibleLeaders>>> eligible_leaders(std::string topic,
                                                                    Duration timeout);
    io::Task<Result<std::vector<TopicDescription>>> list_topics(Duration timeout);
    // Adds partitions and waits until they have leaders. `count` is the new total. `replicas`
    // contains the brokers of each new partition; if it is empty, the controller chooses them.
    io::Task<Status> create_partitions(std::string topic, std::int32_t count,
                                       std::vector<std::vector<BrokerId>> replicas,
                                       Duration timeout);
    // `name` is the name of a topic or group, the id of a broker, or empty for the settings that
    // all brokers share. Errors: those of the broker, such as unknown_topic_or_partition.
    io::Task<Result<std::vector<Config>>> describe_configs(ConfigResource resource,
                                                           std::string name, Duration timeout);
    // Does the same for the settings in `keys`, or for all if it is empty.
    io::Task<Result<std::vector<Config>>> describe_some_configs(ConfigResource resource,
                                                                std::string name,
                                                                std::vector<std::string> keys,
                                                                Duration timeout);
    io::Task<Status> alter_configs(ConfigResource resource, std::string name,
                                   std::vector<ConfigChange> changes, bool validate_only,
                                   Duration timeout);
    // Returns the names of the resources of this kind that have settings (KIP-1142).
    io::Task<Result<std::vector<std::string>>> list_config_resources(ConfigResource resource,
                                                                     Duration timeout);
    // Returns for each of `partitions`, or for all, the first offset at or after `timestamp`. -2
    // stands for the log start offset, -1 for the high watermark, -3 for the record with the latest
    // timestamp (KIP-734).
    io::Task<Result<std::vector<PartitionOffset>>> list_offsets(
        std::string topic, std::optional<std::vector<PartitionIndex>> partitions,
        std::int64_t timestamp, Duration timeout);
    // Deletes the records before each offset (-1: the high watermark). Returns the new log start
    // offsets.
    io::Task<Result<std::vector<PartitionOffset>>> delete_records(
        std::string topic, std::vector<PartitionOffset> before, Duration timeout);
    // Fails only if no broker lists its groups.
    io::Task<Result<Gathered<GroupListing>>> list_groups(Duration timeout);
    // Errors: group_id_not_found (KIP-1043).
    io::Task<Result<GroupDescription>> describe_group(std::string id, Duration timeout);
    // Returns the offsets of all partitions for which the group has committed one.
    io::Task<Result<std::vector<CommittedOffset>>> committed_offsets(std::string group,
                                                                     Duration timeout);
    // Commits offsets for the group. Errors: non_empty_group while it has members;
    // unknown_topic_or_partition.
    io::Task<Status> commit_offsets(std::string group, std::vector<CommittedOffset> offsets,
                                    Duration timeout);
    // Errors: group_id_not_found; group_subscribed_to_topic while members are subscribed to the
    // topic.
    io::Task<Status> delete_offsets(std::string group, std::string topic,
                                    std::vector<PartitionIndex> partitions, Duration timeout);
    // The same three calls for a share group, whose offsets are start offsets (KIP-932). The first
    // returns nothing for other groups, the second creates the group, and the third applies to all
    // partitions of the topic. Errors: group_id_not_found; non_empty_group while it has members.
    io::Task<Result<std::vector<ShareOffset>>> share_offsets(std::string group, Duration timeout);
    io::Task<Status> alter_share_offsets(std::string group, std::vector<CommittedOffset> offsets,
                                         Duration timeout);
    io::Task<Status> delete_share_offsets(std::string group, std::string topic, Duration timeout);
    // Returns a result for each of `partitions`, in order: from its leader if that is a pabal
    // broker, otherwise from its share coordinator. Needs CLUSTER_ACTION, and to recognize pabal
    // DESCRIBE_CONFIGS on the cluster.
    io::Task<Result<std::vector<Result<Deliveries>>>> share_deliveries(
        std::string group, std::vector<ShareOffset> partitions, Duration timeout);
    // Errors: group_id_not_found; non_empty_group while it has members.
    io::Task<Status> delete_group(std::string id, Duration timeout);
    io::Task<Result<QuorumDescription>> describe_quorum(Duration timeout);
    // Add a controller to the voters once it has caught up, or remove one (KIP-853). Both return
    // when the change is committed. Errors: unsupported_version below kraft.version 1,
    // duplicate_voter, voter_not_found, request_timed_out.
    io::Task<Status> add_raft_voter(BrokerId id, DirectoryId directory,
                                    std::vector<RaftEndpoint> endpoints, Duration timeout);
    io::Task<Status> remove_raft_voter(BrokerId id, DirectoryId directory, Duration timeout);
    // If `fenced` is true, includes brokers that are registered but fenced (KIP-1073).
    io::Task<Result<ClusterDescription>> describe_cluster(bool fenced, Duration timeout);
    io::Task<Result<FeatureDescription>> describe_features(Duration timeout);
    io::Task<Status> update_features(std::vector<FeatureUpdate> updates, bool validate_only,
                                     Duration timeout);
    // Elects leaders for these partitions, or for all (KIP-460). An unclean election may choose a
    // replica that is not in sync, which can lose records. Each partition has its own error code:
    // election_not_needed if nothing had to change.
    io::Task<Result<std::vector<PartitionOutcome>>> elect_leaders(
        bool unclean, std::optional<std::vector<NamedPartition>> partitions, Duration timeout);
    // Starts reassignments. An entry without replicas cancels the partition's current reassignment
    // (KIP-455).
    io::Task<Result<std::vector<PartitionOutcome>>> alter_reassignments(
        std::vector<Reassignment> reassignments, Duration timeout);
    io::Task<Result<std::vector<OngoingReassignment>>> list_reassignments(
        std::optional<std::vector<NamedPartition>> partitions, Duration timeout);
    // Describes the log directories of these brokers, which all have to answer, or of all brokers
    // that answer.
    io::Task<Result<Gathered<LogDirDescription>>> describe_log_dirs(
        std::optional<std::vector<BrokerId>> brokers, Duration timeout);
    // Sends `request` to any broker, or to the one that metadata names as the controller.
    io::Task<Result<EncodedResponse>> exchange(EncodedRequest request, bool to_controller,
                                               Duration timeout);
    // Sends each request to its broker, as the last metadata names it, and returns the results in
    // order. Brokers are asked at the same time.
    io::Task<Result<std::vector<Result<EncodedResponse>>>> exchange_each(
        std::vector<EncodedRequest> requests, Duration timeout);
    void close();

private:
    struct Node {
        io::Address address;
        std::unique_ptr<rpc::Connection> connection;
    };

    // Sends `request` to any broker. Tries again on a new connection if the old one was lost or the
    // broker does not answer.
    template <class Response, class Request>
    io::Task<Result<Response>> call(Request request, Instant deadline);
    // Does the same with one broker. Its address must be known from a Metadata or FindCoordinator
    // response.
    template <class Response, class Request>
    io::Task<Result<Response>> call_at(BrokerId broker, Request request, Instant deadline);
    // Sends `request` to any broker, which forwards it to the controller (KIP-590). Brokers with
    // ZooKeeper answer not_controller instead; then it goes to the controller that metadata names.
    // A request over its quota is repeated after the throttle time (KIP-599). `code_of` returns the
    // error code of a response.
    template <class Response, class Request, class CodeOf>
    io::Task<Result<Response>> call_controller(Request request, CodeOf code_of, Instant deadline);
    // Sends `request` to the group's coordinator. Repeats it while the coordinator is moving.
    template <class Response, class Request, class CodeOf>
    io::Task<Result<Response>> call_coordinator(std::string group, Request request, CodeOf code_of,
                                                Instant deadline);
    // Sends `request` to the broker if `resource` is a broker, otherwise to any broker.
    template <class Response, class Request>
    io::Task<Result<Response>> call_for_configs(ConfigResource resource, std::string name,
                                                Request request, Instant deadline);
    // Sends `request` to each of `brokers`, and returns the responses without an error code.
    template <class Response, class Request>
    io::Task<Gathered<std::pair<BrokerId, Response>>> call_each(std::vector<BrokerId> brokers,
                                                                Request request, Instant deadline);
    // Sends those of `requests` that are for `broker`, one after the other.
    io::Task<void> exchange_with(BrokerId broker, const std::vector<EncodedRequest>* requests,
                                 std::vector<Result<EncodedResponse>>* results, Instant deadline);
    // Returns the metadata of these topics, or of all, and stores the addresses of the brokers.
    io::Task<Result<wire::MetadataResponse>> metadata(
        std::optional<std::vector<std::string>> topics, Instant deadline);
    // Describes the cluster with Metadata, which every broker serves.
    io::Task<Result<ClusterDescription>> find_brokers(Instant deadline);
    std::vector<BrokerId> known_brokers() const;
    // Waits until the topic has at least `count` partitions, all with leaders.
    io::Task<Result<TopicId>> await_leaders(std::string topic, std::int32_t count,
                                            Instant deadline);
    io::Task<Status> connect(Instant deadline);
    // `broker` is `no_broker` if any broker will do.
    io::Task<Status> connect_to(BrokerId broker, Node* node, Instant deadline);
    Instant attempt_deadline(Instant deadline) const;
    io::Task<Result<std::vector<PartitionOffset>>> list_offsets_once(
        std::string topic, std::optional<std::vector<PartitionIndex>> partitions,
        std::int64_t timestamp, Instant deadline);
    // Appends the log start offset of each finished partition to `starts`, in order. Stops at the
    // first error.
    io::Task<Status> delete_records_once(std::string topic, std::vector<PartitionOffset> before,
                                         std::vector<PartitionOffset>* starts, Instant deadline);
    io::Task<Result<GroupDescription>> describe_classic_group(std::string id, BrokerId coordinator,
                                                              Instant deadline);
    io::Task<Result<GroupDescription>> describe_consumer_group(std::string id, BrokerId coordinator,
                                                               Instant deadline);
    io::Task<Result<BrokerId>> find_coordinator(std::string group, Instant deadline);
    // Returns true if the broker has a setting that Kafka lacks, and this user may read it.
    io::Task<bool> is_pabal(BrokerId broker, Instant deadline);
    void learn(BrokerId broker, std::string host, std::int32_t port);

    const io::Ports* ports_;
    io::Clock* clock_;
    std::vector<io::Address> bootstrap_;
    Options options_;
    // Index in `bootstrap_`. Moves on when a broker does not answer.
    std::size_t first_to_try_ = 0;
    std::unique_ptr<rpc::Connection> connection_;
    std::map<BrokerId, Node> nodes_;
};

}  // namespace pabal::client
