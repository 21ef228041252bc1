// The cluster's metadata as a node has it on disk, read before the metadata quorum starts. The
// checks at start-up use it. It may include records that are not committed yet. Reading stops at
// the first file that cannot be read, because the quorum repairs or reports damage later. Nothing
// is written, so it is safe to read the folder of a running server.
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

    // Reads the latest snapshot and the log after it. Blocks on the disk.
    StoredMetadata(io::Disk& disk, const metadata::BrokerConfig& config, Scope scope);

    const std::string& folder() const { return folder_; }
    const metadata::ClusterImage& image() const { return loader_.image(); }
    // An error if a record comes from a newer Kafka than pabal supports. With `Scope::whole`, also
    // an error if a file cannot be read, or if Kafka has written any other record that pabal cannot
    // replay.
    const Status& status() const { return status_; }
    // Whether Kafka was the last to run on the folder.
    bool is_from_kafka() const { return is_from_kafka_; }
    // Whether a migration from ZooKeeper has begun, and is not finished.
    bool is_migrating() const { return is_migrating_; }
    // Whether the cluster is known to run in KRaft mode, with none of its metadata left in
    // ZooKeeper.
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
