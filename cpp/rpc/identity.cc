#include "rpc/identity.h"

#include <fmt/format.h>

#include "base/probe.h"
#include "wire/fetch.h"
#include "wire/metadata.h"

namespace pabal::rpc {
namespace {

constexpr wire::VersionRange with_node_id{5, INT16_MAX};  // Of ApiVersions.

bool serves(const Connection& connection, wire::ApiKey api,
            wire::VersionRange versions = any_version) {
    return connection.served().version_of(api, connection.address(), versions).ok();
}

Error leads_to(const io::Address& address, const std::string& peer) {
    return {ErrorCode::broker_not_available, io::text(address) + " leads to " + peer};
}

}  // namespace

Error other_cluster(const io::Address& address, const std::string& reached,
                    const std::string& expected) {
    return leads_to(address, fmt::format("another cluster ({} instead of {})", reached, expected));
}

Error other_broker(const io::Address& address, BrokerId expected) {
    return leads_to(address, fmt::format("another broker than {}", expected.value()));
}

io::Task<Result<ReachedBroker>> identify(Connection* connection, Identity expected,
                                         Instant deadline) {
    if (!serves(*connection, wire::ApiKey::metadata)) {
        if (expected.cluster_id.empty()) co_return ReachedBroker();
        co_return leads_to(connection->address(), "a controller instead of a broker");
    }
    bool is_rejected = false;
    if (expected.node != no_broker && !expected.cluster_id.empty() &&
        serves(*connection, wire::ApiKey::api_versions, with_node_id)) {
        wire::ApiVersionsRequest request = ServedVersions::request();
        request.cluster_id = expected.cluster_id;
        request.node_id = expected.node;
        auto response = co_await connection->call<VersionsResponse>(std::move(request), deadline);
        if (!response.ok()) co_return response.error();
        if (response->error_code == ErrorCode::none)
            co_return ReachedBroker{expected.cluster_id, ReachedBroker::Node::expected};
        is_rejected = response->error_code == ErrorCode::rebootstrap_required;
    }
    wire::MetadataRequest request;
    request.topics.emplace();
    request.allow_auto_topic_creation = false;
    auto response = co_await connection->call<wire::MetadataResponse>(std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    if (expected.node != no_broker) connection->doubt_node();
    ReachedBroker reached{response->cluster_id.value_or("")};
    if (is_rejected && reached.cluster_id == expected.cluster_id)
        reached.node = ReachedBroker::Node::other;
    co_return reached;
}

io::Task<Status> verify_broker(Connection* connection, Identity expected, Instant deadline) {
    if (expected.cluster_id.empty() || SABOTAGED("peer-is-not-checked")) co_return Status();
    auto reached = co_await identify(connection, expected, deadline);
    if (!reached.ok()) co_return reached.error();
    if (reached->cluster_id != expected.cluster_id)
        co_return other_cluster(connection->address(), reached->cluster_id, expected.cluster_id);
    if (reached->node == ReachedBroker::Node::other)
        co_return other_broker(connection->address(), expected.node);
    co_return Status();
}

// Controllers ignore the ids in ApiVersions, and their DescribeCluster needs a right that a broker
// may lack. But they compare the cluster id of a Fetch before they notice that it is empty.
io::Task<Status> verify_controller(Connection* connection, std::string cluster_id,
                                   Instant deadline) {
    connection->doubt_node();
    if (cluster_id.empty()) co_return Status();
    if (!serves(*connection, wire::ApiKey::vote))
        co_return leads_to(connection->address(), "a broker instead of a controller");
    wire::FetchRequest request;
    request.cluster_id = std::move(cluster_id);
    auto response = co_await connection->call<wire::FetchResponse>(std::move(request), deadline);
    if (!response.ok()) co_return response.error();
    if (response->error_code == ErrorCode::inconsistent_cluster_id)
        co_return leads_to(connection->address(), "a controller of another cluster");
    if (response->error_code == ErrorCode::broker_not_available)
        co_return leads_to(connection->address(), "a controller that is starting or stopping");
    co_return Status();
}

}  // namespace pabal::rpc
