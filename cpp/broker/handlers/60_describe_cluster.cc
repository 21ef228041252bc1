// DescribeCluster: returns the nodes of the cluster with their endpoints on this listener.
//
// 1     brokers or controllers (KIP-919) · 2 fenced brokers (KIP-1073)
#include <string>

#include "broker/access.h"
#include "broker/cluster_view.h"
#include "broker/dispatch.h"
#include "metadata/features.h"
#include "runtime/controller/controller.h"
#include "runtime/quorum/metadata_publisher.h"
#include "wire/describe_cluster.h"

namespace pabal::broker {
namespace {

constexpr std::int8_t brokers_type = 1;
constexpr std::int8_t controllers_type = 2;

const metadata::Endpoint* endpoint_of(const std::vector<metadata::Endpoint>& endpoints,
                                      std::string_view listener) {
    for (const metadata::Endpoint& endpoint : endpoints) {
        if (endpoint.name == listener) return &endpoint;
    }
    return nullptr;
}

std::string_view type_name(std::int8_t type) {
    return type == brokers_type ? "BROKER" : "CONTROLLER";
}

}  // namespace

io::Task<wire::DescribeClusterResponse> handle_describe_cluster(
    Context* context, RequestContext* request, wire::DescribeClusterRequest message) {
    const Access access(context, request);
    wire::DescribeClusterResponse response;
    std::int8_t own_type =
        request->peer->role == ListenerRole::broker ? brokers_type : controllers_type;
    std::int8_t requested_type = message.endpoint_type;
    if (requested_type != own_type) {
        bool valid = requested_type == brokers_type || requested_type == controllers_type;
        response.error_code = request->version == 0 ? ErrorCode::invalid_request
                              : valid               ? ErrorCode::mismatched_endpoint_type
                                                    : ErrorCode::unsupported_endpoint_type;
        response.error_message =
            valid ? "The request was sent to an endpoint of type " +
                        std::string(type_name(own_type)) + ", but we wanted an endpoint of type " +
                        std::string(type_name(requested_type))
                  : "Unsupported endpoint type " + std::to_string(requested_type);
        co_return response;
    }

    auto image = context->image();
    const std::string& listener = request->peer->listener_name;
    response.endpoint_type = own_type;
    response.cluster_id = context->cluster_id;
    if (own_type == brokers_type) {
        ClusterView view(*image, listener);
        for (const auto& [id, broker] : image->brokers()) {
            bool fenced = broker.fenced;
            if (fenced && !message.include_fenced_brokers) continue;
            const metadata::Endpoint* endpoint = broker.endpoint(listener);
            if (!endpoint) continue;
            response.brokers.push_back({id, endpoint->host, endpoint->port, broker.rack, fenced});
        }
        response.controller_id = view.any_broker(&context->random);
    } else if (runtime::level_of(*image) < metadata::controller_registration_level) {
        response.error_code = ErrorCode::unsupported_version;
        response.error_message =
            "Clients can connect to controllers once metadata.version is 15 (3.7-IV0) or higher.";
    } else {
        for (const auto& [id, node] : image->controllers()) {
            const metadata::Endpoint* endpoint = endpoint_of(node.endpoints, listener);
            if (endpoint)
                response.brokers.push_back({id, endpoint->host, endpoint->port, {}, false});
        }
        BrokerId leader = context->controller->quorum().leader();
        for (const auto& node : response.brokers) {
            if (node.broker_id == leader) response.controller_id = leader;
        }
    }
    if (message.include_cluster_authorized_operations)
        response.cluster_authorized_operations =
            access.operations(AclResource::cluster, cluster_resource_name);
    co_return response;
}

}  // namespace pabal::broker
