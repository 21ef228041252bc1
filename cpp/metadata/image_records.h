// An image as a set of metadata records, one for each feature, node, topic, partition, setting,
// ACL, credential, token and quota. Snapshots and the broker's store keep an image in this form.
// Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "metadata/cluster_image.h"

namespace pabal::metadata {

// A record in which two images differ.
struct RecordChange {
    // Identifies what the record describes. Records can be replayed in the order of their keys.
    std::string key;
    std::optional<Bytes> before;  // Encoded; nothing if the record was added.
    std::optional<Bytes> after;   // Encoded; nothing if the record was removed.
};

// Calls `visit` for each record in which the images differ. If one image was derived from the
// other, the cost grows with the changed topics, not with the size of the images.
void for_each_change(const ClusterImage& before, const ClusterImage& after,
                     std::int16_t metadata_version, const std::function<void(RecordChange)>& visit);

Record broker_record(const BrokerImage& broker);
Record config_record(const ConfigResource& resource, std::string name,
                     std::optional<std::string> value);
Record partition_record(const TopicId& topic, PartitionIndex index,
                        const PartitionImage& partition);

// Returns the encoded records that rebuild `image` from an empty one, in the required order.
std::vector<Bytes> records_of(const ClusterImage& image, std::int16_t metadata_version);

}  // namespace pabal::metadata
