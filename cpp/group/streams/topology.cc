#include "group/streams/topology.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <queue>

#include "base/mistake.h"
#include "group/consumer/metadata_hash.h"
#include "metadata/cluster_image.h"

namespace pabal::group {
namespace {

using PartitionCounts = std::map<std::string, std::int32_t>;

template <class Sent>
std::vector<Topology::TopicInfo> topics_from_wire(const Sent& sent) {
    std::vector<Topology::TopicInfo> topics;
    for (const auto& topic : sent) {
        topics.push_back({topic.name, topic.partitions, topic.replication_factor, {}});
        for (const auto& [key, value] : topic.topic_configs)
            topics.back().topic_configs.push_back({key, value});
    }
    return topics;
}

std::int32_t task_count(const Topology::Subtopology& subtopology, const PartitionCounts& counts) {
    std::int32_t most = 0;
    for (const std::string& topic : input_topics(subtopology)) {
        if (const auto found = counts.find(topic); found != counts.end())
            most = std::max(most, found->second);
    }
    return most;
}

// Adds the repartition topics to the counts of the source topics. A topic without a fixed number of
// partitions gets as many as its largest writer has tasks, so the largest writers come first.
// Topics that no record can reach get no count.
void count_repartition_topics(const Topology& topology, PartitionCounts* counts) {
    const auto& all = topology.subtopologies;
    std::multimap<std::string, std::size_t> readers;
    for (std::size_t index = 0; index < all.size(); ++index) {
        for (const auto& topic : all[index].repartition_source_topics) {
            readers.emplace(topic.name, index);
            if (topic.partitions > 0) (*counts)[topic.name] = topic.partitions;
        }
    }
    std::priority_queue<std::pair<std::int32_t, std::size_t>> writers;
    for (std::size_t index = 0; index < all.size(); ++index)
        writers.emplace(task_count(all[index], *counts), index);
    std::vector<bool> visited(all.size());
    while (!writers.empty()) {
        const auto [count, index] = writers.top();
        writers.pop();
        if (count == 0 || visited[index]) continue;
        visited[index] = true;
        for (const std::string& topic : all[index].repartition_sink_topics) {
            if (!counts->try_emplace(topic, count).second) continue;
            for (auto [reader, end] = readers.equal_range(topic); reader != end; ++reader)
                writers.emplace(count, reader->second);
        }
    }
}

// Gives the topics of a join the same number of partitions. Returns the problem if topics whose
// number is fixed differ.
std::optional<std::string> copartition(const Topology::Subtopology& subtopology,
                                       const Topology::CopartitionGroup& joined,
                                       PartitionCounts* counts) {
    PartitionCounts fixed;
    std::vector<std::string> flexible;
    std::int32_t count = 0;
    for (const std::int16_t index : joined.source_topics) {
        const std::string& name = subtopology.source_topics[index];
        fixed[name] = must_find(*counts, name);
    }
    for (const std::int16_t index : joined.repartition_source_topics) {
        const auto& topic = subtopology.repartition_source_topics[index];
        if (topic.partitions > 0) {
            fixed[topic.name] = topic.partitions;
        } else {
            flexible.push_back(topic.name);
            count = std::max(count, must_find(*counts, topic.name));
        }
    }
    if (!fixed.empty()) count = fixed.begin()->second;
    if (std::ranges::any_of(fixed, [&](const auto& each) { return each.second != count; })) {
        std::vector<std::string> sizes;
        for (const auto& [name, size] : fixed)
            sizes.push_back(fmt::format("{} has {}", name, size));
        return fmt::format("Joined topics need the same number of partitions, but {}.",
                           fmt::join(sizes, ", "));
    }
    for (const std::string& topic : flexible) (*counts)[topic] = count;
    return std::nullopt;
}

// Returns the problem, if there is one. Otherwise fills in the counts.
std::optional<StreamsStatus> size_topics(const Topology& topology,
                                         const metadata::ClusterImage& image, TaskLayout* layout) {
    const auto mismatch = [](std::string detail) {
        return streams_status(StatusCode::incorrectly_partitioned_topics, std::move(detail));
    };
    // Kafka stores a topology before it has checked all of it.
    if (const Status valid = check_topology(topology); !valid.ok())
        return mismatch(valid.error().message);

    PartitionCounts counts;
    std::set<std::string> missing;
    for (const auto& subtopology : topology.subtopologies) {
        for (const std::string& name : subtopology.source_topics) {
            if (const auto topic = image.topic(name); topic && !topic->partitions.empty()) {
                counts[name] = static_cast<std::int32_t>(topic->partitions.size());
            } else {
                missing.insert(name);
            }
        }
    }
    if (!missing.empty()) {
        return streams_status(
            StatusCode::missing_source_topics,
            fmt::format("Source topics {} are missing.", fmt::join(missing, ", ")));
    }
    count_repartition_topics(topology, &counts);
    for (const auto& subtopology : topology.subtopologies) {
        for (const auto& joined : subtopology.copartition_groups) {
            if (auto problem = copartition(subtopology, joined, &counts)) return mismatch(*problem);
        }
    }

    PartitionCounts task_counts;
    std::map<std::string, const Topology::TopicInfo*> internal;
    for (const auto& subtopology : topology.subtopologies) {
        const std::int32_t tasks = task_count(subtopology, counts);
        task_counts[subtopology.subtopology_id] = tasks;
        for (const auto& topic : subtopology.repartition_source_topics)
            internal[topic.name] = &topic;
        for (const auto& topic : subtopology.state_changelog_topics) {
            // A source topic may be the changelog of a table, and keeps its size then.
            if (counts.try_emplace(topic.name, tasks).second) internal[topic.name] = &topic;
        }
    }
    std::vector<Topology::TopicInfo> to_create;
    for (const auto& [name, topic] : internal) {
        const auto existing = image.topic(name);
        if (!existing) {
            missing.insert(name);
            to_create.emplace_back(*topic).partitions = must_find(counts, name);
        } else if (std::ssize(existing->partitions) != must_find(counts, name)) {
            return mismatch(fmt::format("Internal topic {} has {} partitions, but needs {}.", name,
                                        existing->partitions.size(), must_find(counts, name)));
        }
    }
    if (!missing.empty()) {
        layout->missing_topics = std::move(to_create);
        return streams_status(
            StatusCode::missing_internal_topics,
            fmt::format("Internal topics are missing: {}", fmt::join(missing, ", ")));
    }
    layout->partition_counts = std::move(counts);
    layout->task_counts = std::move(task_counts);
    return std::nullopt;
}

}  // namespace

Topology topology_from_wire(const wire::StreamsGroupHeartbeatRequest::Topology& sent) {
    Topology topology;
    topology.epoch = sent.epoch;
    for (const auto& each : sent.subtopologies) {
        auto& subtopology = topology.subtopologies.emplace_back();
        subtopology.subtopology_id = each.subtopology_id;
        subtopology.source_topics = each.source_topics;
        subtopology.source_topic_regex = each.source_topic_regex;
        subtopology.state_changelog_topics = topics_from_wire(each.state_changelog_topics);
        subtopology.repartition_sink_topics = each.repartition_sink_topics;
        subtopology.repartition_source_topics = topics_from_wire(each.repartition_source_topics);
        for (const auto& [sources, patterns, repartitioned] : each.copartition_groups)
            subtopology.copartition_groups.push_back({sources, patterns, repartitioned});
    }
    std::ranges::sort(topology.subtopologies, {}, &Topology::Subtopology::subtopology_id);
    return topology;
}

std::set<std::string> input_topics(const Topology::Subtopology& subtopology) {
    std::set<std::string> names(subtopology.source_topics.begin(), subtopology.source_topics.end());
    for (const auto& topic : subtopology.repartition_source_topics) names.insert(topic.name);
    return names;
}

Status check_topology(const Topology& topology) {
    const auto invalid = [](std::string why) {
        return Error{ErrorCode::streams_invalid_topology, std::move(why)};
    };
    const auto are_within = [](const std::vector<std::int16_t>& indexes, const auto& list) {
        return std::ranges::all_of(indexes,
                                   [&](int at) { return at >= 0 && at < std::ssize(list); });
    };
    std::set<std::string> ids;
    PartitionCounts counts;
    for (const auto& each : topology.subtopologies) {
        const std::string name = "Subtopology " + each.subtopology_id;
        if (!each.source_topic_regex.empty()) {
            return Error{ErrorCode::invalid_request,
                         name +
                             " subscribes to a regular expression, which streams groups do not "
                             "support; use group.protocol=classic."};
        }
        if (!ids.insert(each.subtopology_id).second) return invalid(name + " appears twice.");
        if (input_topics(each).empty()) return invalid(name + " has no source topics.");
        for (const auto& joined : each.copartition_groups) {
            if (!are_within(joined.source_topics, each.source_topics) ||
                !are_within(joined.repartition_source_topics, each.repartition_source_topics))
                return invalid(name +
                               " has a copartition group with a topic that it does not read.");
        }
        for (const auto& topic : each.state_changelog_topics) {
            if (topic.partitions != 0)
                return invalid("Changelog topic " + topic.name + " must not set its partitions.");
        }
        for (const std::string& topic : each.source_topics) counts[topic] = 1;
    }
    count_repartition_topics(topology, &counts);
    for (const auto& each : topology.subtopologies) {
        for (const auto& topic : each.repartition_source_topics) {
            if (topic.partitions < 0)
                return invalid("Topic " + topic.name + " has a negative number of partitions.");
            if (!counts.contains(topic.name))
                return invalid("No source topic leads to repartition topic " + topic.name + ".");
        }
    }
    return Status();
}

TaskLayout lay_out(const Topology& topology, const metadata::ClusterImage& image) {
    TaskLayout layout;
    layout.problem = size_topics(topology, image, &layout);
    std::set<TopicId> ids;
    for (const std::string& name : named_topics(topology.subtopologies)) {
        if (const auto topic = image.topic(name)) ids.insert(topic->id);
    }
    layout.metadata_hash = metadata_hash(ids, image);
    return layout;
}

}  // namespace pabal::group
