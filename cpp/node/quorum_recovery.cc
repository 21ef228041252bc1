#include "node/quorum_recovery.h"

#include <fmt/format.h>

#include "base/plural.h"
#include "controller/lost_majority.h"
#include "metadata/image_loader.h"
#include "metadata/image_records.h"
#include "node/log_directories.h"
#include "runtime/quorum/metadata_publisher.h"
#include "runtime/quorum/quorum.h"

namespace pabal::node {
namespace {

constexpr std::int64_t skipped_metadata_offsets = 1'000'000'000;
constexpr std::int32_t skipped_quorum_epochs = 100'000;

// Replays the whole log. Records above the high watermark that this node knows are included,
// because the quorum may have committed them.
IoResult<metadata::ClusterImage> read_whole_image(runtime::Quorum& quorum) {
    PABAL_TRY(quorum.open());
    metadata::ImageLoader loader;
    const auto visit = std::bind_front(&runtime::replay_entry, &loader);
    PABAL_TRY(quorum.read_snapshot(visit));
    PABAL_TRY(quorum.read(quorum.log_start_offset(), quorum.log_end_offset(), visit));
    return loader.image();
}

std::vector<BrokerId> other_voters(const runtime::Quorum& quorum,
                                   const metadata::BrokerConfig& config) {
    std::vector<BrokerId> others;
    if (const raft::Voters* written = quorum.found_voters()) {
        for (const raft::Voter& voter : *written) others.push_back(voter.id);
    } else {
        for (const metadata::QuorumVoter& voter : config.quorum_voters())
            others.push_back(voter.id);
    }
    std::erase(others, config.node_id());
    return others;
}

std::string recovery_warning(const metadata::ClusterImage& image, BrokerId self,
                             const std::vector<BrokerId>& lost, WallTime now) {
    const std::int64_t minutes = (now.milliseconds - image.timestamp().milliseconds) / 60'000;
    return fmt::format(
        "Node {} has the metadata up to epoch {}, offset {}. Its last change was {} ago.\n"
        "If the cluster ran on without this node, later settings, users and records are lost.\n"
        "Partitions that were created or moved since then are lost too, or stay as -stray "
        "folders.\n"
        "If several controllers survive, recover only the one with the highest epoch, then "
        "offset.\n{}",
        self.value(), image.epoch().value(), image.offset().value(), counted(minutes, "minute"),
        controller::losses_without_majority(image, lost));
}

}  // namespace

Result<bool> recover_quorum(io::Ports& ports, const metadata::BrokerConfig& config,
                            const NodeOptions& options, const Logger& log,
                            const std::function<bool(const std::string&)>& agrees) {
    if (!config.is_controller())
        return Error{ErrorCode::invalid_config, "this node is no controller: recover one that is"};
    const WallTime now = ports.clock.wall_now();
    const Error is_empty{
        ErrorCode::invalid_config,
        config.metadata_log_directory() +
            " has no intact metadata: recover a node that has its old disk, or restore a backup"};
    const std::string folder = config.metadata_log_directory() + "/__cluster_metadata-0";
    if (const auto exists = ports.disk.exists(folder); exists.ok() && !*exists) return is_empty;
    PABAL_TRY_ASSIGN(const LogDirectories directories,
                     claim_log_directories(ports.disk, config, options,
                                           ports.random.fork("log directories"), now));
    runtime::QuorumOptions quorum_options = runtime::QuorumOptions::of(config);
    quorum_options.log = &log;
    runtime::Quorum quorum(ports, std::move(quorum_options));
    auto image = read_whole_image(quorum);
    if (!image.ok()) return Error{ErrorCode::kafka_storage_error, image.error().message};
    if (image->metadata_version() == 0) return is_empty;
    if (!agrees(recovery_warning(*image, config.node_id(), other_voters(quorum, config), now)))
        return false;

    for (const metadata::Record& record : controller::records_after_lost_majority(*image))
        PABAL_TRY(image->replay(record, nullptr));
    raft::Voter self = own_voter(config, directories.host_names);
    self.directory = directories.metadata_directory;
    const metadata::SnapshotId id{image->offset() + skipped_metadata_offsets,
                                  image->epoch() + skipped_quorum_epochs};
    IoStatus written = write_snapshot_with_voters(
        ports.disk, folder, id, metadata::records_of(*image, image->metadata_version()), {self},
        now);
    if (written.ok()) written = runtime::QuorumFiles(&ports.disk, folder).mark_incomplete(false);
    if (!written.ok()) return Error{ErrorCode::kafka_storage_error, written.error().message};
    return true;
}

}  // namespace pabal::node
