// The controller of this node, active while the node leads the metadata quorum. It passes each
// request to the state machines in controller/, replays the records that they answer with, proposes
// these to the quorum, and responds once they are committed and applied on this node. Many requests
// share one sync. Lives on the shard.
//
// The image that brokers read (MetadataPublisher) holds committed records only. Requests are
// decided on an image with everything that was proposed, so that two of them cannot both create a
// topic.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "io/ports.h"
#include "io/task.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_delta.h"
#include "metadata/cluster_image.h"
#include "metadata/record.h"
#include "runtime/quorum/metadata_publisher.h"
#include "runtime/quorum/quorum.h"
#include "security/principal.h"

namespace pabal {
class Logger;
}
namespace pabal::controller {
class MutationQuota;
}

// The requests that only the active controller handles.
#define PABAL_CONTROLLER_APIS(API)   \
    API(AllocateProducerIds)         \
    API(AlterClientQuotas)           \
    API(AlterConfigs)                \
    API(AlterPartition)              \
    API(AlterPartitionReassignments) \
    API(AlterUserScramCredentials)   \
    API(AssignReplicasToDirs)        \
    API(BrokerHeartbeat)             \
    API(BrokerRegistration)          \
    API(ControllerRegistration)      \
    API(CreateAcls)                  \
    API(CreateDelegationToken)       \
    API(CreatePartitions)            \
    API(CreateTopics)                \
    API(DeleteAcls)                  \
    API(DeleteTopics)                \
    API(ElectLeaders)                \
    API(ExpireDelegationToken)       \
    API(IncrementalAlterConfigs)     \
    API(ListPartitionReassignments)  \
    API(RenewDelegationToken)        \
    API(UnregisterBroker)            \
    API(UnregisterController)        \
    API(UpdateFeatures)

namespace pabal::wire {
#define PABAL_CONTROLLER_API(Name) \
    struct Name##Request;          \
    struct Name##Response;
PABAL_CONTROLLER_APIS(PABAL_CONTROLLER_API)
#undef PABAL_CONTROLLER_API
struct AddRaftVoterRequest;
struct AddRaftVoterResponse;
struct DescribeQuorumRequest;
struct DescribeQuorumResponse;
struct RemoveRaftVoterRequest;
struct RemoveRaftVoterResponse;
}  // namespace pabal::wire

namespace pabal::runtime {

class NodeTime;

struct CallContext {
    security::Principal principal;
    std::string client_id;
    std::string host;  // Empty for a request of this node itself.
    Instant deadline = Instant::never();  // Then the response is REQUEST_TIMED_OUT.
};

struct ControllerOptions {
    std::string cluster_id;
    Uuid incarnation;                                      // Of this process.
    std::vector<metadata::Endpoint> controller_endpoints;  // With the ports in use.
    DirectoryId metadata_directory;                        // Of metadata.log.dir; may be all zero.
    const Logger* log = nullptr;                           // Outlives the controller. May be null.
    // Follow the bootstrap records if this node is the first active controller of its cluster.
    std::vector<metadata::Record> first_records;
    bool ignores_case = false;  // The file system of one of this node's directories does.
    NodeTime* time = nullptr;   // Outlives the controller. Null if no clocks are compared.
    bool counts_relapses = true;  // See controller::SickBrokers.
    // Called if the directory was formatted for a version that pabal does not support. May be null.
    std::function<void(const std::string& why)> on_unsupported;
};

// The registration of this node's broker; `image` has the finalized features.
wire::BrokerRegistrationRequest registration_of(const metadata::BrokerConfig& config,
                                                const std::string& cluster_id, Uuid incarnation,
                                                const std::vector<metadata::Endpoint>& endpoints,
                                                const std::vector<DirectoryId>& directories);

class Controller {
public:
    // All arguments outlive this object, which is made before the quorum is started.
    Controller(io::Ports ports, const metadata::BrokerConfig& config, Quorum* quorum,
               MetadataPublisher* publisher, ControllerOptions options);
    ~Controller();

    // On the active controller: registers the broker of this node, unfenced, and ends once that is
    // committed and applied. `previous_epoch` is that of the last run, or -1 unless it ended with a
    // clean shutdown. If the only voter has just started, the first sync of its epoch covers all of
    // this. Returns an error also if this node leads but cannot be the active controller.
    io::Task<Status> start(std::vector<metadata::Endpoint> endpoints,
                           std::vector<DirectoryId> directories,
                           BrokerEpoch previous_epoch = BrokerEpoch(-1));
    // Writes the controlled shutdown of the local broker to the log. Requests in progress have
    // ended; the publisher and the quorum are stopped afterwards.
    io::Task<void> stop();
    // Ends all waits and writes nothing.
    io::Task<void> kill();

    // This node is the active controller.
    bool active() const { return active_; }
    // The committed metadata; never null.
    const ImagePointer& image() const { return publisher_->image(); }
    BrokerEpoch broker_epoch() const { return broker_epoch_; }
    const Quorum& quorum() const { return *quorum_; }
    const metadata::BrokerConfig& config() const { return config_; }
    const std::string& cluster_id() const { return options_.cluster_id; }

    // Handles a request in its client's version. Responds once the resulting records are committed
    // and applied on this node. NOT_CONTROLLER unless this node is active.
#define PABAL_CONTROLLER_API(Name)                                                  \
    io::Task<wire::Name##Response> answer(wire::Name##Request request, int version, \
                                          CallContext context);
    PABAL_CONTROLLER_APIS(PABAL_CONTROLLER_API)
#undef PABAL_CONTROLLER_API
    // The connection with the broker's heartbeats has ended. Unless the broker reconnects, this
    // node connects to its listener, and fences the broker if the connection is refused.
    void connection_lost(BrokerId broker, BrokerEpoch epoch);

    // Responds at once. On nodes that do not lead the quorum, the partition has the error
    // NOT_LEADER_OR_FOLLOWER.
    io::Task<wire::DescribeQuorumResponse> answer(wire::DescribeQuorumRequest request, int version,
                                                  CallContext context);
    // Changes of the quorum's voters. NOT_CONTROLLER on nodes that do not lead, so that a forwarded
    // request is sent on to the leader.
    io::Task<wire::AddRaftVoterResponse> answer(wire::AddRaftVoterRequest request, int version,
                                                CallContext context);
    io::Task<wire::RemoveRaftVoterResponse> answer(wire::RemoveRaftVoterRequest request,
                                                   int version, CallContext context);
    wire::DescribeQuorumResponse describe_quorum(const wire::DescribeQuorumRequest& request,
                                                 int version) const;

private:
    struct State;
    struct Waiter;

    void leader_changed(BrokerId leader);
    Status activate();
    void resign();
    Status bootstrap();
    Status register_controller();
    Status register_local_broker(const std::vector<metadata::Endpoint>& endpoints,
                                 const std::vector<DirectoryId>& directories,
                                 BrokerEpoch previous_epoch);
    // Proposes records; the next request sees their effect.
    Status submit(const std::vector<metadata::Record>& records);
    // The same in several batches, for records that do not depend on each other.
    Status submit_in_parts(const std::vector<metadata::Record>& records);
    // The same with the resulting image and its difference.
    Status propose(const std::vector<metadata::Record>& records, metadata::ClusterImage next,
                   metadata::ClusterDelta delta);
    // Waits until everything submitted so far is published.
    io::Task<Status> wait_until_published(Instant deadline);
    template <class Response, class Plan>
    io::Task<Response> carry_out(Plan plan, const CallContext* context);
    // Submits the records of a request, and logs who has asked for them.
    Status submit_for(const CallContext& context, const std::vector<metadata::Record>& records);
    Error not_active() const;
    controller::MutationQuota mutation_quota(const CallContext& context, bool strict);
    void elect_after_change_of_settings(const std::vector<metadata::Record>& records);
    void elect_uncleanly();
    void take_logs(const wire::BrokerHeartbeatRequest& request);
    void take_waits(const wire::BrokerHeartbeatRequest& request);
    void elect_by_logs(BrokerId broker);
    void fence(BrokerId broker, std::string_view why);
    void probe_soon(BrokerId broker);
    io::Task<void> probe(BrokerId broker, BrokerEpoch epoch);
    void arm_tick();
    void tick();
    void schedule_token_expiry();
    void wake_waiters();
    io::Task<void> drain();

    io::Ports ports_;
    const metadata::BrokerConfig& config_;
    ControllerOptions options_;
    Quorum* quorum_;
    MetadataPublisher* publisher_;
    bool active_ = false;
    BrokerEpoch broker_epoch_{-1};
    std::unique_ptr<State> state_;
};

}  // namespace pabal::runtime
