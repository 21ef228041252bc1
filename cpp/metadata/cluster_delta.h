// What a sequence of metadata records changed in the ClusterImage, for the log, replication and the
// coordinators. It names the changed objects; the image has their new state. The first delta of a
// node contains everything in the image.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/ids.h"
#include "metadata/cluster_image.h"

namespace pabal::metadata {

struct TopicDelta {
    // The topic before the change; null if it was created within this delta.
    std::shared_ptr<const TopicImage> before;
    bool deleted = false;
    // Created or changed partitions; empty if the topic was deleted.
    std::set<PartitionIndex> partitions;

    bool created() const { return !before && !deleted; }
};

struct ClusterDelta {
    // Omits topics that were created and deleted within the same delta.
    std::map<TopicId, TopicDelta> topics;
    // All topics whose deletion was seen, also those. One may have been undeleted since.
    std::set<TopicId> removed_topics;
    std::set<ConfigResource> configs;
    std::set<BrokerId> brokers;  // Brokers that were registered, changed or unregistered.
    std::set<BrokerId> controllers;
    std::set<std::string> features;
    bool producer_ids = false;
    bool security = false;  // ACLs, users, delegation tokens or quotas may have changed.

    bool empty() const {
        return topics.empty() && configs.empty() && brokers.empty() && controllers.empty() &&
               features.empty() && !producer_ids && !security;
    }
    // Adds the changes of a later delta.
    void merge(ClusterDelta later);
    // Returns a delta that contains everything in `image`.
    static ClusterDelta all_of(const ClusterImage& image);
    // Returns the delta between two images if the records in between are not available.
    static ClusterDelta between(const ClusterImage& before, const ClusterImage& after);
};

}  // namespace pabal::metadata
