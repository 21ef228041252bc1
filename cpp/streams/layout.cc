// Decides how many partitions the topics of a plan need, and how many tasks each part has.
#include <fmt/format.h>

#include <algorithm>

#include "streams/disjoint_sets.h"
#include "streams/plan.h"

namespace pabal::streams {
namespace {

Error unequal_sources(const Layout& layout, std::size_t a, std::size_t b) {
    const auto& topics = layout.plan->topics;
    return {
        ErrorCode::invalid_partitions,
        fmt::format("{} has {} partitions and {} has {}, but joined topics need the same "
                    "number; pass repartition=True for one of them",
                    topics[a].name, layout.partitions[a], topics[b].name, layout.partitions[b])};
}

// Gives an internal topic its number of partitions, unless it exists with another.
Status require_partitions(Layout* layout, std::size_t topic, std::int32_t needed) {
    std::int32_t& count = layout->partitions[topic];
    if (count == 0) count = needed;
    if (count == needed) return {};
    return Error{ErrorCode::invalid_partitions,
                 fmt::format("{} has {} partitions, but its sources now need {}, so keys would not "
                             "find their state; give the step another name=, or start over with "
                             "`pabal streams reset`",
                             layout->plan->topics[topic].name, count, needed)};
}

// The topics that are joined take their number from a source, or else from one that exists.
Status match_joined_topics(Layout* layout, std::int32_t usual) {
    const Plan& plan = *layout->plan;
    DisjointSets joined(plan.topics.size());
    for (const auto& topics : plan.joined_topics) {
        for (const std::size_t topic : topics) joined.unite(topic, topics.front());
    }
    std::vector<std::size_t> model(plan.topics.size(), none);  // By set.
    for (const auto kind : {Plan::Topic::Kind::source, Plan::Topic::Kind::repartition}) {
        for (std::size_t topic = 0; topic < plan.topics.size(); ++topic) {
            if (plan.topics[topic].kind != kind) continue;
            std::size_t& first = model[joined.find(topic)];
            if (first == none) {
                first = topic;
                if (layout->partitions[topic] == 0) layout->partitions[topic] = usual;
            } else if (kind == Plan::Topic::Kind::repartition) {
                PABAL_TRY(require_partitions(layout, topic, layout->partitions[first]));
            } else if (layout->partitions[topic] != layout->partitions[first]) {
                return unequal_sources(*layout, first, topic);
            }
        }
    }
    return {};
}

}  // namespace

Result<Layout> lay_out(std::shared_ptr<const Plan> shared,
                       const std::map<std::string, std::int32_t>& existing) {
    const Plan& plan = *shared;
    Layout layout{std::move(shared)};
    std::int32_t usual = 1;
    for (const Plan::Topic& topic : plan.topics) {
        const auto found = existing.find(topic.name);
        layout.partitions.push_back(found == existing.end() ? 0 : found->second);
        if (topic.kind != Plan::Topic::Kind::source) continue;
        if (layout.partitions.back() <= 0) {
            return Error{
                ErrorCode::unknown_topic_or_partition,
                fmt::format("{} reads the topic {}, which does not exist", plan.id, topic.name)};
        }
        usual = std::max(usual, layout.partitions.back());
    }
    PABAL_TRY(match_joined_topics(&layout, usual));
    for (const Plan::Part& part : plan.parts) {
        std::int32_t& tasks = layout.tasks.emplace_back(1);
        if (part.is_global) continue;
        for (const std::size_t topic : part.topics)
            tasks = std::max(tasks, layout.partitions[topic]);
        for (const std::size_t store : part.stores) {
            PABAL_TRY(require_partitions(&layout, plan.stores[store].changelog, tasks));
        }
    }
    std::ranges::replace(layout.partitions, 0, usual);  // The sinks that are missing.
    return layout;
}

}  // namespace pabal::streams
