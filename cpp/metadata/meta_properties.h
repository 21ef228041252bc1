// The file meta.properties, which identifies a log directory, in Kafka's format. Version 1 is
// written; brokers that once used ZooKeeper keep version 0. Pure: the node reads and writes it.
#pragma once

#include <string>
#include <string_view>

#include "base/ids.h"
#include "base/result.h"

namespace pabal::metadata {

inline constexpr std::string_view meta_properties_file = "meta.properties";

struct MetaProperties {
    std::string cluster_id;
    BrokerId node_id;
    DirectoryId directory_id;  // All zero in directories that were formatted before KIP-858.

    bool operator==(const MetaProperties&) const = default;
    std::string text() const;
    // INVALID_CONFIG describes what is wrong; the caller adds the path.
    static Result<MetaProperties> parse(std::string_view text);
    // Returns whether a broker that used ZooKeeper has written the file.
    static bool is_of_zookeeper(std::string_view text);
};

}  // namespace pabal::metadata
