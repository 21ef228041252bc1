#include "node/log_directories.h"

#include <algorithm>
#include <cerrno>
#include <optional>

#include "io/disk_error.h"
#include "metadata/features.h"
#include "metadata/meta_properties.h"
#include "metadata/snapshot.h"
#include "node/foreign_data.h"
#include "node/founding.h"
#include "node/node.h"
#include "node/reserve.h"
#include "raft/voters.h"
#include "runtime/quorum/quorum_files.h"
#include "runtime/quorum/synced_mark.h"
#include "runtime/storage/log_directories.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::node {
namespace {

using metadata::MetaProperties;

// Returns whether a directory that contains this entry still counts as empty.
bool is_innocent(std::string_view name) {
    return name == ".lock" || name == "lost+found" || name == reserve_file ||
           name == runtime::disk_check_file.substr(1) ||
           name == "meta.properties.tmp";  // Formatting was interrupted.
}

constexpr std::string_view metadata_log = "__cluster_metadata-0";

// Returns whether the folder of the metadata log has no more than formatting writes.
bool is_unused(io::Disk& disk, const std::string& folder) {
    const auto entries = disk.list(folder);
    if (!entries.ok()) return entries.error().errno_value == ENOENT;
    const std::string snapshot = metadata::SnapshotId{}.file_name();
    const std::string marker = runtime::QuorumFiles(&disk, folder).marker_path();
    return std::ranges::all_of(*entries, [&](const io::DirectoryEntry& entry) {
        return entry.name.starts_with(snapshot) || folder + "/" + entry.name == marker;
    });
}

// Returns whether the node has ever followed or led a quorum.
bool has_records(io::Disk& disk, const std::string& folder) {
    const auto entries = disk.list(folder);
    return entries.ok() && std::ranges::any_of(*entries, [](const io::DirectoryEntry& entry) {
               const auto snapshot = metadata::SnapshotId::parse(entry.name);
               return snapshot ? snapshot->end_offset > Offset(0)
                               : entry.name.ends_with(".log") && entry.size > 0;
           });
}

bool is_missing(io::Disk& disk, const std::string& path) {
    const auto exists = disk.exists(path);
    return exists.ok() && !*exists;
}

bool has_partition_folder(io::Disk& disk, const std::string& path) {
    auto entries = disk.list(path);
    return entries.ok() && std::any_of(entries->begin(), entries->end(), [](const auto& entry) {
               return entry.is_directory && entry.name != metadata_log &&
                      runtime::parse_partition_directory_name(entry.name);
           });
}

constexpr char restore_properties[] =
    "; restore the file, or write it with the lines version=1, node.id=ID and cluster.id=ID. If "
    "other nodes have replicas of everything, you can use an empty directory instead";

Error refused(ErrorCode code, const std::string& path, std::string why) {
    return Error{code, "log directory " + path + " " + std::move(why)};
}

Error failed(const std::string& path, const IoError& error) {
    return refused(ErrorCode::kafka_storage_error, path, "cannot be used: " + error.message);
}

struct Claimed {
    std::string path;
    // Nothing if the directory is empty and must be formatted.
    std::optional<MetaProperties> properties;
    std::unique_ptr<io::DirectoryLock> lock;
    std::string failure;  // If not empty, the disk failed for this reason.
    bool ignores_case = false;
    bool is_migrated = false;  // Its meta.properties still has ZooKeeper's version.
};

// Returns whether another process holds the lock, which is a different problem than a failed disk.
bool is_taken(const IoError& error) {
    return error.errno_value == EAGAIN || error.errno_value == EWOULDBLOCK;
}

std::string parent_of(const std::string& path) {
    const auto last = path.find_last_not_of('/');
    const auto slash = last == std::string::npos ? 0 : path.rfind('/', last);
    if (slash == std::string::npos) return ".";
    return slash == 0 ? "/" : path.substr(0, slash);
}

// Creates a directory durably. For each new directory, its parent must be synced.
IoStatus make_durable_directories(io::Disk& disk, const std::string& path,
                                  const NodeOptions& options) {
    std::vector<std::string> created;
    for (std::string missing = path;; missing = parent_of(missing)) {
        PABAL_TRY_ASSIGN(const bool exists, disk.exists(missing));
        if (exists) break;
        created.push_back(missing);
    }
    PABAL_TRY(disk.make_directories(path));
    for (const auto& directory : created) {
        // On a file system without modes, the start warns about the metadata.
        if (options.make_private) static_cast<void>(options.make_private(directory));
        PABAL_TRY(disk.sync_directory(parent_of(directory)));
    }
    return {};
}

// With `expendable`, the node can run without this directory if its disk fails.
Result<Claimed> claim(io::Disk& disk, const std::string& path, const NodeOptions& options,
                      const StoredMetadata& stored, bool expendable) {
    Claimed claimed;
    claimed.path = path;
    const auto refuse = [&](const IoError& error) -> Result<Claimed> {
        if (!expendable || !io::is_disk_failure(error) || is_taken(error))
            return failed(path, error);
        claimed.failure = error.message;
        return std::move(claimed);
    };
    auto made = make_durable_directories(disk, path, options);
    if (!made.ok()) return refuse(made.error());
    auto lock = disk.lock(path + "/.lock");
    if (!lock.ok()) return refuse(lock.error());
    claimed.lock = std::move(*lock);
    auto ignores_case = disk.exists(path + "/.LOCK");
    if (!ignores_case.ok()) return refuse(ignores_case.error());
    claimed.ignores_case = *ignores_case;

    std::string file = path + "/" + std::string(metadata::meta_properties_file);
    auto exists = disk.exists(file);
    if (!exists.ok()) return refuse(exists.error());
    if (*exists) {
        auto text = io::read_file(disk, file, 64 << 10);
        if (!text.ok()) return refuse(text.error());
        auto parsed = MetaProperties::parse(*text);
        claimed.is_migrated = MetaProperties::is_of_zookeeper(*text);
        if (claimed.is_migrated && !(parsed.ok() && stored.is_in_kraft())) {
            return refused(ErrorCode::invalid_config, path,
                           "belongs to a cluster whose metadata is in ZooKeeper: migrate it to "
                           "KRaft with Kafka 3.9, and let Kafka run this broker after the last "
                           "step; or use an empty volume or directory, and copy the topics that "
                           "you need with pabal link");
        }
        if (!parsed.ok()) {
            return refused(ErrorCode::invalid_config, path,
                           "has a meta.properties that cannot be used: " + parsed.error().message +
                               restore_properties);
        }
        claimed.properties = std::move(*parsed);
        return claimed;
    }
    auto entries = disk.list(path);
    if (!entries.ok()) return refuse(entries.error());
    for (const io::DirectoryEntry& entry : *entries) {
        if (is_innocent(entry.name)) continue;
        // Formatting was interrupted.
        if (entry.name == metadata_log && is_unused(disk, path + "/" + entry.name)) continue;
        return refused(ErrorCode::invalid_config, path,
                       "holds " + entry.name +
                           " but no meta.properties, so its cluster and node are unknown" +
                           restore_properties);
    }
    return claimed;
}

// Parses ID@HOST:PORT:DIRECTORY, Kafka's format for initial controllers.
Result<raft::Voter> parse_voter(const std::string& text, const std::string& listener) {
    const Error wrong{ErrorCode::invalid_config,
                      "the initial controller '" + text +
                          "' is not of the form "
                          "ID@HOST:PORT:DIRECTORY, with the directory's id in 22 characters"};
    const std::size_t sign = text.find('@');
    const std::size_t last = text.rfind(':');
    if (sign == std::string::npos || last == std::string::npos || last < sign) return wrong;
    const std::size_t colon = text.rfind(':', last - 1);
    if (colon == std::string::npos || colon < sign) return wrong;
    auto number = [](const std::string& digits, std::int64_t most) -> std::int64_t {
        std::int64_t value = digits.empty() ? -1 : 0;
        for (char c : digits) {
            if (c < '0' || c > '9' || value < 0) return -1;
            value = value * 10 + (c - '0');
            if (value > most) return -1;
        }
        return value;
    };
    const std::int64_t id = number(text.substr(0, sign), INT32_MAX);
    const std::int64_t port = number(text.substr(colon + 1, last - colon - 1), 65535);
    const auto directory = Uuid::parse(text.substr(last + 1));
    std::string host = text.substr(sign + 1, colon - sign - 1);
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    if (id < 0 || port <= 0 || !directory || directory->is_zero() || host.empty()) return wrong;
    raft::Voter voter;
    voter.id = BrokerId(static_cast<std::int32_t>(id));
    voter.directory = DirectoryId(*directory);
    voter.endpoints.push_back({listener, host, static_cast<std::uint16_t>(port)});
    voter.highest_level = raft::dynamic_voters;
    return voter;
}

bool is_controller_with_seeds(const metadata::BrokerConfig& config) {
    return config.is_controller() && config.quorum_voters().empty() &&
           !config.quorum_bootstrap_servers().empty();
}

// Returns the initial voters for formatting, or nothing if they are static or not known yet. The
// directory of this node is missing if it has no id yet.
Result<std::optional<raft::Voters>> first_voters(const metadata::BrokerConfig& config,
                                                 const NodeOptions& options) {
    using FirstVoters = NodeOptions::FirstVoters;
    std::optional<raft::Voters> voters;
    if (options.first_voters == FirstVoters::by_configuration) {
        // A controller with bootstrap servers leads only if its directory names it as a voter.
        if (is_controller_with_seeds(config) && !names_other_controllers(config, options))
            voters = raft::Voters{own_voter(config, {.own = options.host_name})};
        return voters;
    }
    if (!config.quorum_voters().empty())
        return Error{ErrorCode::invalid_config,
                     "controller.quorum.voters is set, so that the voters are static: remove that "
                     "setting, or do not name initial controllers"};
    if (options.first_voters == FirstVoters::nobody_yet) return voters;
    voters.emplace();
    if (options.first_voters == FirstVoters::this_node) {
        if (!config.is_controller())
            return Error{ErrorCode::invalid_config,
                         "a node that is not a controller cannot be the only voter; add controller "
                         "to process.roles"};
        voters->push_back(own_voter(config, {.own = options.host_name}));
        return voters;
    }
    std::size_t begin = 0;
    while (begin <= options.named_voters.size()) {
        const std::size_t end =
            std::min(options.named_voters.find(',', begin), options.named_voters.size());
        PABAL_TRY_ASSIGN(raft::Voter voter,
                         parse_voter(options.named_voters.substr(begin, end - begin),
                                     config.controller_listener()));
        voters->push_back(std::move(voter));
        begin = end + 1;
    }
    std::sort(voters->begin(), voters->end(),
              [](const raft::Voter& a, const raft::Voter& b) { return a.id < b.id; });
    for (std::size_t i = 1; i < voters->size(); ++i)
        if ((*voters)[i - 1].id == (*voters)[i].id)
            return Error{ErrorCode::invalid_config, "the initial controllers name node " +
                                                        std::to_string((*voters)[i].id.value()) +
                                                        " twice"};
    return voters;
}

bool was_only_voter(io::Disk& disk, const std::string& metadata_folder, BrokerId node) {
    const auto stored = runtime::QuorumFiles(&disk, metadata_folder).read_state();
    if (stored.ok() && stored->state) return stored->state->voters == std::vector{node};
    const auto mark = runtime::SyncedMark(&disk, metadata_folder).read();
    return mark.ok() && *mark && (*mark)->notes && !(*mark)->notes->has_other_voters;
}

// Writes an empty snapshot with the initial voters, as kafka-storage does. A static voter that
// joins is marked as incomplete instead, so that no majority of empty disks elects a leader.
IoStatus format_metadata_log(io::Disk& disk, const metadata::BrokerConfig& config,
                             FormatFor purpose, std::optional<raft::Voters> voters,
                             DirectoryId* directory, WallTime now) {
    const std::string& path = config.metadata_log_directory();
    const std::string log = path + "/" + std::string(metadata_log);
    // An interrupted formatting may have had another purpose.
    if (!is_missing(disk, log)) {
        PABAL_TRY(disk.remove(log));
        PABAL_TRY(disk.sync_directory(path));
    }
    const bool is_incomplete =
        purpose == FormatFor::joining && config.is_controller() && !config.quorum_voters().empty();
    if (!voters && !is_incomplete) return {};
    PABAL_TRY(disk.make_directories(log));
    PABAL_TRY(disk.sync_directory(path));
    if (is_incomplete) return runtime::QuorumFiles(&disk, log).mark_incomplete(true);
    for (raft::Voter& voter : *voters) {
        if (voter.id != config.node_id()) continue;
        if (voter.directory.value().is_zero()) voter.directory = *directory;
        *directory = voter.directory;
    }
    return write_snapshot_with_voters(disk, log, {}, {}, *voters, now);
}

// Returns whether a formatted controller is about to take part in the first election of a cluster.
bool is_about_to_found(io::Disk& disk, const std::string& folder,
                       const LogDirectories& directories) {
    return !directories.holds_partitions && is_unused(disk, folder) &&
           is_missing(disk, runtime::QuorumFiles(&disk, folder).marker_path()) &&
           !(directories.joins &&
             is_missing(disk, folder + "/" + metadata::SnapshotId{}.file_name()));
}

// pabal 0.4 and older wrote this file with their own feature levels, whatever the cluster's were.
// Kafka does not start on a level that it lacks, and needs the file only to found a cluster.
// Invariant: no-file-misleads-kafka.
IoStatus remove_misleading_bootstrap(io::Disk& disk, const std::string& directory,
                                     const metadata::ClusterImage& image) {
    const std::string path = directory + "/" + std::string(metadata::bootstrap_file);
    const auto content = io::read_file(disk, path, 1 << 20);
    if (!content.ok() || image.metadata_version() == 0) return {};
    bool misleads = false;
    const auto check = [&](const Bytes& frame) -> Status {
        PABAL_TRY_ASSIGN(const metadata::Record record, metadata::decode(frame));
        const auto* feature = std::get_if<wire::FeatureLevelRecord>(&record.content);
        misleads |= feature && feature->name != metadata::kraft_version_feature &&
                    feature->feature_level > image.feature(feature->name);
        return {};
    };
    static_cast<void>(metadata::read_snapshot(Bytes::copy_of(*content), check));
    return misleads ? disk.remove(path) : IoStatus();
}

}  // namespace

raft::Voter own_voter(const metadata::BrokerConfig& config, const HostNames& names) {
    raft::Voter self;
    self.id = config.node_id();
    self.highest_level = raft::dynamic_voters;
    for (const metadata::ListenerConfig& each : config.listeners()) {
        if (!each.controller) continue;
        const bool advertised = each.advertised.port != 0;
        self.endpoints.push_back({each.bind.name, advertised_host(each, names),
                                  advertised ? each.advertised.port : each.bind.port});
    }
    return self;
}

IoStatus write_snapshot_with_voters(io::Disk& disk, const std::string& folder,
                                    metadata::SnapshotId id, const std::vector<Bytes>& records,
                                    const raft::Voters& voters, WallTime now) {
    const metadata::QuorumRecords quorum{
        {record::ControlRecordType::kraft_version,
         raft::kraft_version_record(raft::dynamic_voters)},
        {record::ControlRecordType::kraft_voters, raft::voters_record(voters)}};
    std::string content;
    for (const Bytes& batch : metadata::snapshot_batches(records, id.epoch, now, now, quorum))
        content.append(batch.text());
    return io::replace_file(disk, folder + "/" + id.file_name(), content);
}

Result<LogDirectories> claim_log_directories(io::Disk& disk, const metadata::BrokerConfig& config,
                                             const NodeOptions& options, Prng random,
                                             WallTime now) {
    const StoredMetadata stored(disk, config, StoredMetadata::Scope::without_partitions);
    PABAL_TRY(refuse_foreign_data(disk, config, stored));
    std::vector<std::string> paths = config.log_directories();
    const std::string& metadata_path = config.metadata_log_directory();
    bool metadata_apart = std::find(paths.begin(), paths.end(), metadata_path) == paths.end();
    if (metadata_apart) paths.push_back(metadata_path);

    // A refusal leaves nothing at the place of a disk that is not mounted.
    if (is_missing(disk, metadata_path)) {
        PABAL_TRY(first_voters(config, options));
        PABAL_TRY(purpose_of_empty_directory(config, options));
    }

    std::vector<Claimed> all;
    std::optional<std::string> cluster_id = options.cluster_id;
    std::string said_by = "the requested cluster";
    std::vector<DirectoryId> ids;
    for (const std::string& path : paths) {
        const bool expendable = paths.size() > 1 && path != metadata_path;
        PABAL_TRY_ASSIGN(Claimed claimed, claim(disk, path, options, stored, expendable));
        if (claimed.properties) {
            const MetaProperties& properties = *claimed.properties;
            if (cluster_id && properties.cluster_id != *cluster_id) {
                return refused(ErrorCode::inconsistent_cluster_id, path,
                               "belongs to the cluster " + properties.cluster_id + ", not to " +
                                   *cluster_id + ", " + said_by +
                                   "; check log.dirs and cluster.id in its meta.properties");
            }
            if (properties.node_id != config.node_id()) {
                return refused(ErrorCode::invalid_config, path,
                               "belongs to node.id " + std::to_string(properties.node_id.value()) +
                                   ", but this node has node.id " +
                                   std::to_string(config.node_id().value()) +
                                   "; check log.dirs and node.id in its meta.properties");
            }
            if (std::find(ids.begin(), ids.end(), properties.directory_id) != ids.end()) {
                return refused(ErrorCode::invalid_config, path,
                               "has the directory.id of another log directory; was it copied?");
            }
            ids.push_back(properties.directory_id);
            cluster_id = properties.cluster_id;
            said_by = "the cluster of log directory " + path;
        }
        all.push_back(std::move(claimed));
    }

    PABAL_TRY_ASSIGN(std::optional<raft::Voters> first, first_voters(config, options));
    std::optional<FormatFor> purpose;
    if (!std::ranges::find(all, metadata_path, &Claimed::path)->properties) {
        PABAL_TRY_ASSIGN(purpose, purpose_of_empty_directory(config, options));
    }
    const std::string metadata_folder = metadata_path + "/" + std::string(metadata_log);
    const bool names_others = !was_only_voter(disk, metadata_folder, config.node_id()) &&
                              names_other_controllers(config, options);
    const bool has_company = config.quorum_voters().size() > 1 || !config.is_controller() ||
                             names_others || (first && first->size() > 1);
    if (!cluster_id && has_company)
        return refused(ErrorCode::invalid_config, metadata_path,
                       "is empty, and all nodes of a cluster need the same cluster id: pass it "
                       "with --cluster-id. For a new cluster, first run each controller once with "
                       "--format");

    LogDirectories result;
    result.cluster_id = cluster_id ? *cluster_id : Uuid::random(random).text();
    const auto has_state = disk.exists(metadata_folder + "/quorum-state");
    if (has_state.ok() && !*has_state)
        for (const std::string& path : paths)
            result.holds_partitions |= has_partition_folder(disk, path);
    // Formatting for a join leaves no trace, in pabal as in Kafka. So a controller with bootstrap
    // servers waits for them, even if they are its own, unless it has data or is named as a voter.
    const bool is_new_with_seeds = is_controller_with_seeds(config) && !result.holds_partitions &&
                                   !has_records(disk, metadata_folder);
    result.joins = names_others || is_new_with_seeds ||
                   options.first_voters == NodeOptions::FirstVoters::nobody_yet;
    if (!purpose && config.is_controller() && is_about_to_found(disk, metadata_folder, result))
        PABAL_TRY(check_founding(options));
    for (Claimed& claimed : all) {
        if (!claimed.failure.empty()) {
            result.directories.emplace_back();
            result.directories.back().path = claimed.path;
            result.directories.back().failure = claimed.failure;
            continue;
        }
        bool unnamed = claimed.properties && claimed.properties->directory_id.value().is_zero();
        // Version 1 shows that the migration is over, even if the metadata log is lost one day.
        if (!claimed.properties || unnamed || claimed.is_migrated) {
            MetaProperties properties;
            properties.cluster_id = result.cluster_id;
            properties.node_id = config.node_id();
            properties.directory_id = DirectoryId(Uuid::random(random));
            if (claimed.properties && !unnamed)
                properties.directory_id = claimed.properties->directory_id;
            if (claimed.path == metadata_path && !claimed.properties) {
                const IoStatus formatted = format_metadata_log(disk, config, *purpose, first,
                                                               &properties.directory_id, now);
                if (!formatted.ok()) return failed(claimed.path, formatted.error());
            }
            std::string file = claimed.path + "/" + std::string(metadata::meta_properties_file);
            auto written = io::replace_file(disk, file, properties.text());
            if (!written.ok()) return failed(claimed.path, written.error());
            if (!claimed.properties) result.formatted.push_back(claimed.path);
            claimed.properties = std::move(properties);
        }
        DirectoryId id = claimed.properties->directory_id;
        if (claimed.path == metadata_path) result.metadata_directory = id;
        bool holds_partitions = !metadata_apart || claimed.path != metadata_path;
        if (holds_partitions) {
            runtime::LogDirectory directory;
            directory.path = claimed.path;
            directory.id = id;
            directory.ignores_case = claimed.ignores_case;
            result.directories.push_back(std::move(directory));
        }
        result.ignores_case |= claimed.ignores_case;
        result.locks.push_back(std::move(claimed.lock));
    }
    if (result.holds_partitions) {
        // Their recovery opens the store in that folder, before the quorum could create it.
        auto made = disk.make_directories(metadata_folder);
        if (!made.ok()) return failed(metadata_path, made.error());
    }
    const IoStatus removed = remove_misleading_bootstrap(disk, metadata_path, stored.image());
    if (!removed.ok()) return failed(metadata_path, removed.error());
    auto names = settle_host_names(disk, config, options, stored);
    if (!names.ok()) return failed(metadata_path, names.error());
    result.host_names = std::move(*names);
    return result;
}

}  // namespace pabal::node
