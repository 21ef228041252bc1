// What a StreamsGroup tells about itself: its description for tools, and the endpoints for
// interactive queries.
#include <algorithm>

#include "base/mistake.h"
#include "group/streams/group.h"

namespace pabal::group {
namespace {

using StreamsDescription = wire::StreamsGroupDescribeResponse;

// The values of topology_description_status (KIP-1331).
constexpr std::int8_t description_not_stored = 1;
constexpr std::int8_t description_available = 3;

std::vector<std::string> sorted_names(std::vector<std::string> names) {
    std::ranges::sort(names);
    return names;
}

std::vector<StreamsDescription::TopicInfo> describe_topics(
    const std::vector<Topology::TopicInfo>& topics, const TaskLayout& layout) {
    std::vector<StreamsDescription::TopicInfo> described;
    for (const auto& topic : topics) {
        auto& each = described.emplace_back();
        each.name = topic.name;
        each.partitions =
            layout.problem ? topic.partitions : must_find(layout.partition_counts, topic.name);
        each.replication_factor = topic.replication_factor;
        for (const auto& [key, value] : topic.topic_configs)
            each.topic_configs.push_back({key, value});
    }
    std::ranges::sort(described, {}, &StreamsDescription::TopicInfo::name);
    return described;
}

StreamsDescription::Topology describe_topology(const Topology& topology, const TaskLayout& layout) {
    StreamsDescription::Topology described;
    described.epoch = topology.epoch;
    described.subtopologies.emplace();
    for (const auto& subtopology : topology.subtopologies) {
        auto& each = described.subtopologies->emplace_back();
        each.subtopology_id = subtopology.subtopology_id;
        each.source_topics = sorted_names(subtopology.source_topics);
        each.repartition_sink_topics = sorted_names(subtopology.repartition_sink_topics);
        each.state_changelog_topics = describe_topics(subtopology.state_changelog_topics, layout);
        each.repartition_source_topics =
            describe_topics(subtopology.repartition_source_topics, layout);
    }
    return described;
}

StreamsDescription::Member describe_member(const std::string& id, const StreamsMember& member) {
    const auto& metadata = member.metadata;
    StreamsDescription::Member described;
    described.member_id = id;
    described.member_epoch = member.current.epoch;
    described.instance_id = metadata.instance_id;
    described.rack_id = metadata.rack_id;
    described.client_id = metadata.client_id;
    described.client_host = metadata.client_host;
    described.topology_epoch = metadata.topology_epoch;
    described.process_id = metadata.process_id;
    if (metadata.user_endpoint)
        described.user_endpoint = {metadata.user_endpoint->host, metadata.user_endpoint->port};
    for (const auto& [key, value] : metadata.client_tags)
        described.client_tags.push_back({key, value});
    for (const auto& [task, offset] : member.offsets)
        described.task_offsets.push_back({task.subtopology, task.partition, offset});
    for (const auto& [task, offset] : member.end_offsets)
        described.task_end_offsets.push_back({task.subtopology, task.partition, offset});
    const auto fill = [](const Tasks& tasks, StreamsDescription::Assignment* lists) {
        tasks_to_wire(tasks, &lists->active_tasks, &lists->standby_tasks, &lists->warmup_tasks);
    };
    fill(member.current.assigned, &described.assignment);
    fill(member.target, &described.target_assignment);
    return described;
}

template <class Node>
StreamsDescription::TopologyDescriptionNode describe_node(const Node& node) {
    return {node.name,       node.node_type, node.source_topics,
            node.sink_topic, node.stores,    node.successors};
}

}  // namespace

Status StreamsGroup::set_description(
    const wire::StreamsGroupTopologyDescriptionUpdateRequest& request) {
    if (!members_.contains(request.member_id)) return unknown_member(request.member_id, id_);
    if (!topology_ || request.topology_epoch != topology_->epoch) {
        return Error{ErrorCode::invalid_request, "Group " + id_ + " has no topology with epoch " +
                                                     std::to_string(request.topology_epoch) + "."};
    }
    description_.emplace();
    for (const auto& [id, nodes] : request.topology_description.subtopologies) {
        auto& subtopology = description_->subtopologies.emplace_back();
        subtopology.subtopology_id = id;
        for (const auto& node : nodes) subtopology.nodes.push_back(describe_node(node));
    }
    for (const auto& [source, processor] : request.topology_description.global_stores)
        description_->global_stores.push_back({describe_node(source), describe_node(processor)});
    return Status();
}

StreamsGroup::Described StreamsGroup::describe(const metadata::ClusterImage& image,
                                               bool with_description) const {
    Described group;
    group.group_id = id_;
    group.group_state = state();
    group.group_epoch = epochs_.epoch;
    group.assignment_epoch = target_.assignment_epoch;
    group.assignor_name = "sticky";
    if (topology_) group.topology = describe_topology(*topology_, lay_out(*topology_, image));
    for (const auto& [id, member] : members_) group.members.push_back(describe_member(id, member));
    if (with_description) {
        group.topology_description = description_;
        group.topology_description_status =
            description_ ? description_available : description_not_stored;
    }
    return group;
}

std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> StreamsGroup::endpoints()
    const {
    std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> all;
    for (const auto& [id, member] : members_) {
        const auto& endpoint = member.metadata.user_endpoint;
        if (!endpoint) continue;
        auto& entry = all.emplace_back();
        entry.user_endpoint = {endpoint->host, endpoint->port};
        if (layout_->problem) continue;
        const Tasks& tasks = member.current.assigned;
        for (const auto& [topic, subtopology] : readers_) {
            const PartitionIndex count(must_find(layout_->partition_counts, topic));
            const auto end = tasks.lower_bound({subtopology, count});
            for (auto task = tasks.lower_bound({subtopology, PartitionIndex(0)}); task != end;
                 ++task) {
                auto& list = task->second == TaskRole::active ? entry.active_partitions
                                                              : entry.standby_partitions;
                if (list.empty() || list.back().topic != topic) list.emplace_back().topic = topic;
                list.back().partitions.push_back(task->first.partition);
            }
        }
    }
    return all;
}

}  // namespace pabal::group
