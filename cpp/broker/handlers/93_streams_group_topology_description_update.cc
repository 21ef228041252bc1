// StreamsGroupTopologyDescriptionUpdate (KIP-1331): a member sends the processors of its topology,
// so that tools can show them. Kafka passes them to a plugin; here the coordinator keeps them in
// memory, and a new coordinator asks for them again.
#include "broker/dispatch.h"
#include "broker/refusals.h"
#include "broker/streams_groups.h"
#include "runtime/coordinators/group_coordinator.h"
#include "wire/streams_group_topology_description_update.h"

namespace pabal::broker {

io::Task<wire::StreamsGroupTopologyDescriptionUpdateResponse>
handle_streams_group_topology_description_update(
    Context* context, RequestContext*, wire::StreamsGroupTopologyDescriptionUpdateRequest message) {
    Status status = check_streams_feature(*context);
    if (status.ok() && (message.group_id.empty() || message.member_id.empty()))
        status = Error{ErrorCode::invalid_request, "GroupId and MemberId can't be empty."};
    if (status.ok()) status = co_await context->groups.set_topology_description(std::move(message));
    wire::StreamsGroupTopologyDescriptionUpdateResponse response;
    if (!status.ok()) set_error(&response, status.error());
    co_return response;
}

}  // namespace pabal::broker
