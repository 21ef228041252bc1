// Reads topics, settings and end offsets from a cluster, as its client: from the source of a link,
// or from this cluster. Each call is tried once, because the link's next round repeats it. Lives on
// the first shard.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/brokers.h"
#include "metadata/cluster_image.h"
#include "metadata/topic_pattern.h"

namespace pabal::links {

struct SeenTopic {
    TopicId id;
    ErrorCode error = ErrorCode::none;
    bool internal = false;
    std::size_t replica_count = 0;
    std::vector<client::Brokers::Partition> partitions;
};

struct SeenCluster {
    std::string id;
    std::map<BrokerId, io::Address> brokers;
    std::map<std::string, SeenTopic> topics;
};

struct SeenSetting {
    std::string value;
    bool is_set = false;  // For the topic or group itself; otherwise it is a default.
};
using SeenSettings = std::map<std::string, SeenSetting>;

// Returns whether the broker serves this version of a request, or a later one.
bool serves(const client::Channel& channel, wire::ApiKey api, std::int16_t version);
// Returns an error with the code's name, or with the missing right.
Error refusal(ErrorCode code, std::string_view operation, const std::string& name);

class ClusterReader {
public:
    static constexpr Duration timeout = Duration::seconds(5);
    static constexpr std::size_t most_in_request = 500;  // Topics or groups.

    ClusterReader(const io::Ports* ports, std::vector<io::Address> bootstrap, std::string client_id,
                  std::shared_ptr<rpc::Credentials> credentials);

    // Describes these topics, or all. Fails for a cluster without topic ids.
    io::Task<Result<SeenCluster>> describe(std::optional<std::vector<std::string>> topics);
    // Returns the settings of these topics or groups.
    io::Task<Result<std::map<std::string, Result<SeenSettings>>>> settings(
        std::vector<std::string> names,
        metadata::ResourceType type = metadata::ResourceType::topic);
    // Returns the high watermark of each partition, or why it is unknown.
    io::Task<std::map<client::NamedPartition, Result<Offset>>> ends(
        const SeenCluster* cluster, std::vector<client::NamedPartition> partitions,
        BrokerId replica_id = no_broker);
    // The same for the log start offsets.
    io::Task<std::map<client::NamedPartition, Result<Offset>>> starts(
        const SeenCluster* cluster, std::vector<client::NamedPartition> partitions);

    client::Brokers brokers;

private:
    io::Task<std::map<client::NamedPartition, Result<Offset>>> list_offsets(
        const SeenCluster* cluster, std::vector<client::NamedPartition> partitions,
        std::int64_t timestamp, BrokerId replica_id);
};

}  // namespace pabal::links
