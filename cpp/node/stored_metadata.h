// The metadata on a node's disk, as it is before the quorum opens it. It includes records that may
// not be committed, and it ends at the first file that cannot be read: the quorum heals or reports
// damage. Only reads, so another server may be running on the folder.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "io/disk.h"
#include "metadata/broker_config.h"
#include "metadata/image_loader.h"

namespace pabal::node {

class StoredMetadata {
public:
    // Most records are about partitions, and replaying them would slow every start down.
    enum class Scope : std::uint8_t { without_partitions, whole };

    // Blocks.
    StoredMetadata(io::Disk& disk, const metadata::BrokerConfig& config, Scope scope);

    const std::string& folder() const { return folder_; }
    const metadata::ClusterImage& image() const { return loader_.image(); }
    // Fails for a record of a later Kafka. In the whole scope, it also fails for a file that cannot
    // be read, and for anything else that Kafka has left and pabal cannot replay.
    const Status& status() const { return status_; }
    // Whether Kafka was the last to run on the folder.
    bool is_from_kafka() const { return is_from_kafka_; }
    // Whether a migration from ZooKeeper has begun, and is not finished.
    bool is_migrating() const { return is_migrating_; }
    // Whether the folder shows that ZooKeeper has none of the cluster's metadata.
    bool is_in_kraft() const;

private:
    IoStatus read(io::Disk& disk);
    IoStatus read_snapshot(io::Disk& disk, const std::string& path);
    IoStatus read_segment(io::Disk& disk, const std::string& path, Offset first);
    void take(const Bytes& frame, Offset offset);
    Status replay(const Bytes& frame, Offset offset);

    std::string folder_;
    Scope scope_;
    bool is_from_kafka_;
    bool is_from_pabal_ = false;
    metadata::ImageLoader loader_;
    Status status_;
    bool is_migrating_ = false;
};

}  // namespace pabal::node
