#include "runtime/partitions/topics.h"

namespace pabal::runtime {

std::vector<Topic*> Topics::all() const {
    std::vector<Topic*> all;
    all.reserve(by_id_.size());
    for (const auto& [name, topic] : ordered_) all.push_back(topic);
    return all;
}

void Topics::each_partition(const std::function<void(Partition&)>& visit) const {
    for (const auto& [name, topic] : ordered_) {
        for (const auto& partition : topic->partitions) {
            if (partition) visit(*partition);
        }
    }
}

std::vector<std::shared_ptr<Partition>> Topics::partitions() const {
    std::vector<std::shared_ptr<Partition>> all;
    each_partition([&](Partition& partition) { all.push_back(partition.shared_from_this()); });
    return all;
}

void Topics::add(std::unique_ptr<Topic> topic) {
    by_name_.emplace(topic->name(), topic.get());
    ordered_.emplace(topic->name(), topic.get());
    const auto id = topic->id();
    by_id_.emplace(id, std::move(topic));
}

void Topics::remove(const TopicId& id) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return;
    by_name_.erase(found->second->name());
    ordered_.erase(found->second->name());
    by_id_.erase(found);
}

}  // namespace pabal::runtime
