// The register of the topics of which this broker holds partitions: found by name or by id with one
// look-up, and what a handler needs of a topic hangs on that. Each shard has its own, with its
// partitions and the routes to all of the broker's. Owned by Partitions.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/ids.h"
#include "io/mailbox.h"
#include "metadata/cluster_image.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/topic_config.h"

namespace pabal::runtime {

// One shard's way to a partition of the broker.
struct Route {
    io::ShardId shard = io::first_shard;  // The partition's owner.
    std::size_t directory = 0;            // The index of its log directory.
    std::size_t request_count = 0;        // Requests of this shard that are using the route.
    bool moving = false;                  // Further requests wait until the partition has moved.
};

struct Topic {
    std::shared_ptr<const std::string> shared_name;
    std::shared_ptr<const metadata::TopicImage> image;
    std::shared_ptr<const TopicConfig> config;
    // By index; null for a partition that only other brokers hold.
    std::vector<std::shared_ptr<Route>> routes;
    // By index; null unless this shard owns the partition.
    std::vector<std::shared_ptr<Partition>> partitions;

    const std::string& name() const { return *shared_name; }
    const TopicId& id() const { return image->id; }
    Route* route(PartitionIndex index) const {
        const auto place = static_cast<std::size_t>(index.value());
        return place < routes.size() ? routes[place].get() : nullptr;
    }
    Partition* partition(PartitionIndex index) const {
        if (index.value() < 0 || static_cast<std::size_t>(index.value()) >= partitions.size())
            return nullptr;
        return partitions[static_cast<std::size_t>(index.value())].get();
    }
};

class Topics {
public:
    // Null if there is no such topic.
    Topic* find(std::string_view name) const {
        const auto found = by_name_.find(name);
        return found == by_name_.end() ? nullptr : found->second;
    }
    Topic* find(const TopicId& id) const {
        const auto found = by_id_.find(id);
        return found == by_id_.end() ? nullptr : found->second.get();
    }
    // Ordered by name.
    std::vector<Topic*> all() const;
    void each_partition(const std::function<void(Partition&)>& visit) const;
    // For work that suspends: each stays alive, and may be deleted meanwhile.
    std::vector<std::shared_ptr<Partition>> partitions() const;

    void add(std::unique_ptr<Topic> topic);
    void remove(const TopicId& id);

private:
    struct Hash {
        using is_transparent = void;
        std::size_t operator()(std::string_view text) const {
            return std::hash<std::string_view>{}(text);
        }
    };

    std::unordered_map<TopicId, std::unique_ptr<Topic>> by_id_;
    std::unordered_map<std::string_view, Topic*, Hash, std::equal_to<>> by_name_;
    std::map<std::string_view, Topic*> ordered_;
};

}  // namespace pabal::runtime
