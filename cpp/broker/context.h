// The parts of a broker that request handlers use on one shard. Those that exist only once are null
// except on the first shard; routing.h sends the requests that need them there. Owned by
// node::Node, outlives every connection.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/prng.h"
#include "base/result.h"
#include "broker/log_limit.h"
#include "io/clock.h"
#include "io/siblings.h"

namespace pabal::metadata {
class BrokerConfig;
class ClusterImage;
}  // namespace pabal::metadata
namespace pabal::runtime {
class Controller;
class ControllerLink;
class Fetchers;
class GroupCoordinator;
class Partitions;
class Quorum;
struct Shares;
class TransactionCoordinator;
}  // namespace pabal::runtime

namespace pabal::broker {

class Authorizer;
class ClientQuotas;
class ClientTelemetry;
class Dispatch;
class FaultHook;
class FetchSessions;
class LostBrokers;
class ProducerIds;
class Security;
class ShareSessions;
class TopicCreation;

struct Context {
    const metadata::BrokerConfig& config;
    io::Clock& clock;
    Prng random;
    runtime::Controller* controller;
    runtime::Partitions& partitions;
    FetchSessions& fetch_sessions;
    ProducerIds* producer_ids;
    TopicCreation* topic_creation;
    runtime::GroupCoordinator& groups;
    Metrics& metrics;
    const Logger& log;
    BrokerId broker_id;
    std::string cluster_id;
    // Null in tests that do not need them.
    runtime::ControllerLink* link = nullptr;
    Dispatch* dispatch = nullptr;  // Set after construction; handles the contents of Envelopes.
    runtime::Quorum* quorum = nullptr;
    runtime::Fetchers* fetchers = nullptr;
    runtime::TransactionCoordinator* transactions = nullptr;
    runtime::Shares* shares = nullptr;
    ShareSessions* share_sessions = nullptr;
    LostBrokers* lost_brokers = nullptr;
    Authorizer* authorizer = nullptr;  // Null if everything is allowed.
    ClientQuotas* quotas = nullptr;
    ClientTelemetry* telemetry = nullptr;
    Security* security = nullptr;
    FaultHook* faults = nullptr;  // Null unless the node was started to accept faults.
    // Return names and values: the status of links, their sources' inventories, and the sick
    // brokers. Only on the first shard.
    using Report = std::function<io::Task<std::vector<std::pair<std::string, std::string>>>()>;
    Report link_status = {};
    Report link_inventories = {};
    Report sick_brokers = {};
    std::function<IoStatus()> check_descriptors = {};  // See NodeOptions. Only on the first shard.
    // What this shard's partitions and coordinators have applied.
    std::shared_ptr<const metadata::ClusterImage> applied_image = nullptr;
    io::Siblings<Context> siblings{this};
    LogLimit warnings{100, Duration::seconds(10)};

    // Returns the cluster's metadata: all committed records that this broker has applied. Never
    // null.
    std::shared_ptr<const metadata::ClusterImage> image() const;
    // Returns whether clients are spared the retries and waits that Kafka causes.
    bool takes_shortcuts() const;
    // Logs a warning that clients can cause at will, unless there are too many of them.
    void warn_of_client(std::string_view event, Logger::Fields fields);
};

}  // namespace pabal::broker
