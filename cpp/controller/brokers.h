// Broker registration, heartbeats, controlled shutdown, and the allocation of producer ids. Pure;
// the state of a broker is in the image.
//
//   fenced               registered, but does not serve clients; the initial state
//     -> unfenced          it has caught up with the metadata log and does not ask to stay fenced
//   unfenced
//     -> fenced            it asks for it, or its session has expired (see sessions.h)
//     -> shutting down     it asks to shut down
//   shutting down        leads only partitions that no other broker can lead
//     -> fenced            no other broker can take over more leaderships; it may stop
//
// A suspended broker (sick_brokers.h) is fenced. If partitions rely on it, the metadata has it as
// shutting down instead, which every version understands, until the suspension ends.
#pragma once

#include <string_view>

#include "controller/outcome.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "wire/allocate_producer_ids.h"
#include "wire/broker_heartbeat.h"
#include "wire/broker_registration.h"
#include "wire/controller_registration.h"
#include "wire/unregister_broker.h"
#include "wire/unregister_controller.h"

namespace pabal::controller {

// The state of a registered process when another process registers with the same id.
enum class Predecessor {
    may_live,     // If it is not fenced, the request is rejected: DUPLICATE_BROKER_REGISTRATION.
    is_gone,      // Its session has expired: it loses its leaderships and in-sync replicas.
    is_replaced,  // The new process takes over at once (see broker_restarted).
};

// Registers a broker. Its epoch becomes `next_offset`, the offset of the first record of this
// outcome. If the same process registers again, it keeps its epoch. A clean shutdown stores the
// broker's epoch. A process without its predecessor's epoch may have lost the end of its logs
// (KIP-966).
Outcome<wire::BrokerRegistrationResponse> register_broker(
    const wire::BrokerRegistrationRequest& request, Predecessor predecessor,
    std::string_view cluster_id, Offset next_offset, const metadata::BrokerConfig& config,
    const metadata::ClusterImage& image);

// `others_know_of_shutdown`: if this broker is shutting down, whether the other brokers have
// applied that record.
Outcome<wire::BrokerHeartbeatResponse> heartbeat(const wire::BrokerHeartbeatRequest& request,
                                                 bool others_know_of_shutdown,
                                                 const metadata::BrokerConfig& config,
                                                 const metadata::ClusterImage& image,
                                                 bool is_suspended = false);

// Returns true unless the previous process of the broker is known to have shut down cleanly.
bool lost_its_end(const wire::BrokerRegistrationRequest& request,
                  const metadata::ClusterImage& image);

// Fences a broker whose session has expired or which is known to be dead. Returns no records if it
// is already fenced.
std::vector<metadata::Record> fence_broker(BrokerId broker, const metadata::BrokerConfig& config,
                                           const metadata::ClusterImage& image);

// Registers a controller with its endpoints and feature versions (KIP-919).
Outcome<wire::ControllerRegistrationResponse> register_controller(
    const wire::ControllerRegistrationRequest& request, const metadata::ClusterImage& image);

// Removes the registration of any controller but the active one, so that its feature versions no
// longer hold back upgrades. The voters stay as they are.
Outcome<wire::UnregisterControllerResponse> unregister_controller(
    const wire::UnregisterControllerRequest& request, const metadata::BrokerConfig& config,
    const metadata::ClusterImage& image);

// Removes a broker, fenced or not, as Kafka does.
Outcome<wire::UnregisterBrokerResponse> unregister_broker(
    const wire::UnregisterBrokerRequest& request, const metadata::BrokerConfig& config,
    const metadata::ClusterImage& image);

// Allocates a block of 1000 producer ids. The ids keep up with the clock, so a cluster that is
// restored from a backup or a copy of its folders repeats none that producers still hold.
Outcome<wire::AllocateProducerIdsResponse> allocate_producer_ids(
    const wire::AllocateProducerIdsRequest& request, const metadata::ClusterImage& image,
    WallTime now);

// Returns BROKER_ID_NOT_REGISTERED or STALE_BROKER_EPOCH if the request does not come from the
// registered process.
ErrorCode check_broker_epoch(const metadata::ClusterImage& image, BrokerId broker,
                             BrokerEpoch epoch);

metadata::Record registration_change(const metadata::BrokerImage& broker, std::int8_t fenced,
                                     std::int8_t in_controlled_shutdown);

}  // namespace pabal::controller
