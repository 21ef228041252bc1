#include "controller/placement.h"

#include <algorithm>
#include <string>

#include "controller/placer.h"
#include "metadata/cordon.h"

namespace pabal::controller {

bool is_active(const metadata::ClusterImage& image, BrokerId broker) {
    const metadata::BrokerImage* registered = image.broker(broker);
    return registered && !registered->fenced && !registered->in_controlled_shutdown;
}

Result<std::vector<Replicas>> place_replicas(const metadata::ClusterImage& image, std::size_t count,
                                             int replication_factor, Prng& random) {
    PABAL_TRY_ASSIGN(Placer placer, Placer::of(image, replication_factor, random));
    return placer.place(count);
}

std::vector<Replicas> plan_replicas(const std::vector<std::string>& racks, std::size_t count,
                                    int replication_factor, std::uint64_t seed) {
    Placer::RacksByName by_name;
    std::int32_t id = 0;
    for (const std::string& rack : racks) by_name[rack].push_back({BrokerId(id++)});
    Prng random(seed);
    return Placer(std::move(by_name), replication_factor, random).place(count);
}

Status check_not_cordoned(const metadata::ClusterImage& image, BrokerId broker) {
    if (!metadata::is_cordoned(image, broker)) return {};
    return Error{ErrorCode::invalid_replica_assignment,
                 "An assignment names broker " + std::to_string(broker.value()) +
                     ", whose log directories are all cordoned (cordoned.log.dirs)."};
}

DirectoryId place_directory(const metadata::ClusterImage& image, BrokerId broker, Prng& random) {
    const metadata::BrokerImage* registered = image.broker(broker);
    if (!registered) return {};
    std::vector<DirectoryId> open;
    for (DirectoryId directory : registered->directories) {
        const auto& cordoned = registered->cordoned_directories;
        if (cordoned && std::find(cordoned->begin(), cordoned->end(), directory) != cordoned->end())
            continue;
        open.push_back(directory);
    }
    if (open.empty()) return {};
    return open[open.size() == 1 ? 0 : random.below(open.size())];
}

metadata::Record new_partition(const metadata::ClusterImage& image, TopicId topic,
                               std::size_t index, const Replicas& replicas, LeaderEpoch epoch,
                               Prng& random) {
    wire::PartitionRecord record;
    record.partition_id = PartitionIndex(static_cast<std::int32_t>(index));
    record.topic_id = topic;
    for (BrokerId broker : replicas) {
        if (is_active(image, broker)) record.isr.push_back(broker);
        record.directories.push_back(place_directory(image, broker, random));
    }
    record.leader = record.isr.front();
    record.replicas = replicas;
    record.leader_epoch = epoch;
    record.partition_epoch = PartitionEpoch(0);
    return record;
}

}  // namespace pabal::controller
