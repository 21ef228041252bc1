#include "node/start_checks.h"

#include <algorithm>

#include "broker/security.h"
#include "controller/directories.h"
#include "node/partition_access.h"
#include "runtime/partitions/partitions.h"
#include "runtime/quorum/metadata_publisher.h"
#include "security/certificate_review.h"

namespace pabal::node {

// Before KIP-858, the controller replaces the leaders in an offline directory only if their broker
// stops.
Status check_offline_directories(const runtime::Partitions& partitions,
                                 const metadata::ClusterImage& image) {
    if (runtime::level_of(image) >= controller::first_level_with_directories) return {};
    for (const auto& directory : partitions.log_directories()) {
        if (directory->online()) continue;
        return Error{ErrorCode::kafka_storage_error,
                     "log directory " + directory->path +
                         " is offline; to run without it, a broker needs metadata.version 17 "
                         "(3.7-IV2) or higher"};
    }
    return {};
}

Status check_access(io::Disk& disk, const metadata::BrokerConfig& config,
                    DirectoryId metadata_directory, const runtime::Partitions& partitions,
                    const metadata::ClusterImage& image, const Logger& log) {
    const auto unusable = [](const std::string& path, const std::string& why) {
        return Error{ErrorCode::kafka_storage_error,
                     "log directory " + path + " cannot be used: " + why};
    };
    const std::string& metadata_path = config.metadata_log_directory();
    IoStatus own = check_log_access(disk, metadata_path + "/__cluster_metadata-0");
    // Each node has to write its metadata log, so a full disk stops it.
    const std::string trial = metadata_path + std::string(runtime::disk_check_file);
    if (own.ok()) own = io::replace_file(disk, trial, "\n");
    if (!own.ok()) return unusable(metadata_path, own.error().message);
    if (!config.is_broker()) return {};
    const auto& all = partitions.log_directories();
    for (const auto& directory : all) {
        if (!directory->online()) continue;
        const IoStatus checked = check_partition_access(disk, directory->path, image);
        if (checked.ok()) continue;
        directory->failure = checked.error().message;
        const bool is_last = std::ranges::none_of(all, &runtime::LogDirectory::online);
        if (is_last || directory->id == metadata_directory)
            return unusable(directory->path, directory->failure);
        log.error("a log directory cannot be used",
                  {{"directory", directory->path}, {"why", directory->failure}});
    }
    return check_offline_directories(partitions, image);
}

void review_advertised_hosts(const Listeners& listeners, const HostNames& names,
                             const metadata::BrokerConfig& config, const broker::Security& security,
                             const Logger& log) {
    if (names.of_kafka && names.canonical && names.of_kafka != names.canonical) {
        log.warning(
            "this machine has another name than Kafka advertised; to keep that one, set "
            "advertised.listeners",
            {{"host", *names.canonical}, {"before", *names.of_kafka}});
    }
    for (const BoundListener& each : listeners.kafka) {
        const auto listener = security.listener(each.config.bind.name);
        // Static voters are reached by their names in controller.quorum.voters.
        const bool is_unused = each.config.controller && !config.quorum_voters().empty();
        if (is_unused || !listener || !listener->tls) continue;
        if (security::covers_host(*listener->tls, each.advertised.host)) continue;
        log.warning(
            "the certificate does not cover the advertised host, so clients that check it "
            "will not connect; set advertised.listeners, or renew the certificate",
            {{"listener", each.advertised.name},
             {"host", each.advertised.host},
             {"subject", listener->tls->subject}});
    }
}

void review_absent_disks(const runtime::Partitions& partitions, const metadata::ClusterImage& image,
                         const Logger& log) {
    const std::size_t count = partitions.count_on_absent_disks(image);
    if (count == 0) return;
    log.warning(
        "a disk with replicas of this broker is absent; check log.dirs, and mount the disk "
        "before the start unless it is lost",
        {{"replicas", count}});
}

}  // namespace pabal::node
