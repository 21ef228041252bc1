// Passes the requests of streams groups (KIP-1071) to the groups of a shard.
#include "group/shard.h"

namespace pabal::group {

Result<StreamsReply> Shard::streams_heartbeat(const wire::StreamsGroupHeartbeatRequest& request,
                                              int version, const Caller& caller, Moment moment,
                                              Effects* effects) {
    const std::string& id = request.group_id;
    Group* group = find(id);
    if (group && group->streams()) {
        auto reply =
            group->streams()->heartbeat(request, version, caller, *image_, moment, effects);
        arm(id, group);
        return reply;
    }
    // An empty classic group becomes a streams group, and keeps its offsets.
    const bool is_free = !group || (group->is_classic() && group->classic.is_empty());
    if (!is_free || request.member_epoch != join_epoch) return no_such_group(id, "streams");
    auto streams = std::make_unique<StreamsGroup>(id, &settings_->streams);
    Effects joined;
    auto reply = streams->heartbeat(request, version, caller, *image_, moment, &joined);
    if (!reply.ok()) return reply;
    group = find_or_create(id, moment);
    if (group->has_record) effects->records.push_back(group_tombstone(id));
    std::ranges::move(joined.records, std::back_inserter(effects->records));
    group->classic = ClassicGroup(id, settings_, moment);
    group->has_record = false;
    group->modern = std::move(streams);
    arm(id, group);
    return reply;
}

Status Shard::set_topology_description(
    const wire::StreamsGroupTopologyDescriptionUpdateRequest& request) {
    Group* group = find(request.group_id);
    if (!group || !group->streams()) return no_such_group(request.group_id, "streams");
    return group->streams()->set_description(request);
}

Result<StreamsGroup::Described> Shard::describe_streams(const std::string& id,
                                                        bool with_description) const {
    const Group* group = find(id);
    if (!group || !group->streams()) return no_such_group(id, "streams");
    return group->streams()->describe(*image_, with_description);
}

void Shard::count_streams_groups(std::map<std::string_view, std::size_t>* by_state) const {
    // Groups with members have timers.
    for (const auto& [deadline, id] : timers_) {
        if (const auto* streams = find(id)->streams()) ++(*by_state)[streams->state()];
    }
}

}  // namespace pabal::group
