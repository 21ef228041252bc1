// How the partitions of all shards follow the metadata. The first shard places new partitions; then
// all shards remove the logs that go, and only then do they open new ones, which may have the same
// names.

#include <algorithm>

#include "base/probe.h"
#include "controller/partition_change.h"
#include "controller/similar_topics.h"
#include "metadata/broker_config.h"
#include "metadata/cordon.h"
#include "metadata/tiers.h"
#include "runtime/partitions/balancer.h"
#include "runtime/partitions/deleted_replicas.h"
#include "runtime/partitions/directory_moves.h"
#include "runtime/partitions/internal_topics.h"
#include "runtime/partitions/log_start_files.h"
#include "runtime/partitions/partitions.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {
namespace {

bool has_replica(const metadata::PartitionImage& image, BrokerId broker) {
    return std::find(image.replicas.begin(), image.replicas.end(), broker) != image.replicas.end();
}

// Takes the directories offline in which `topic` could share a folder with another topic. A
// controller allows such names if its own file system tells them apart.
void prevent_shared_folders(LogDirectories* directories, const metadata::ClusterImage& image,
                            const std::string& topic) {
    for (const auto& directory : directories->all()) {
        if (!directory->ignores_case) continue;
        const auto other = controller::topic_with_other_case(image, topic);
        if (!other) return;
        directories->fail(directory.get(),
                          "the file system of " + directory->path + " ignores case, so topics " +
                              topic + " and " + *other +
                              " would share folders; delete one, or use a case-sensitive volume");
    }
}

// Whether the metadata has the broker's replica in a log directory that the broker lacks.
bool is_on_absent_disk(const metadata::PartitionImage& image, BrokerId broker,
                       const LogDirectories& directories) {
    const DirectoryId assigned = assigned_directory(image, broker).value_or(DirectoryId());
    const auto is_assigned = [&](const auto& directory) { return directory->id == assigned; };
    return !is_reserved(assigned) && std::ranges::none_of(directories.all(), is_assigned);
}

// An empty mount point looks like a new disk, so an only copy must not begin again there. A node
// with a single disk has lost its metadata too, and joins as a replacement.
bool awaits_its_disk(const metadata::PartitionImage& image, const metadata::BrokerConfig& config,
                     const LogDirectories& directories) {
    const bool has_one_disk =
        config.log_directories() == std::vector<std::string>{config.metadata_log_directory()};
    return !has_one_disk && image.is_only_copy(config.node_id()) &&
           is_on_absent_disk(image, config.node_id(), directories);
}

}  // namespace

// A change of the metadata, which all shards read.
struct Partitions::Update {
    std::shared_ptr<const metadata::ClusterDelta> delta;
    std::shared_ptr<const metadata::ClusterImage> image;
    std::map<TopicPartition, Placement> placements;
    // Placed partitions that get no log, because they wait for their disk or are tiered.
    std::set<TopicPartition> absent;
};

io::Task<void> Partitions::apply(std::shared_ptr<const metadata::ClusterDelta> delta,
                                 std::shared_ptr<const metadata::ClusterImage> image) {
    io::Turnstile::Pass pass(&changes_, &clock());
    co_await pass.admitted();
    if (storage_.background.stopping()) co_return;
    Update update{std::move(delta), std::move(image), {}, {}};
    place(&update);
    co_await siblings_.call_each(&Partitions::follow, &update);
    const bool frees_names = std::ranges::any_of(
        update.delta->topics, [](const auto& topic) { return topic.second.deleted; });
    if (frees_names && !first_delta_) co_await log_start_files_->update();
    co_await siblings_.call_each(&Partitions::open_added, &update);
    if (first_delta_ && !storage_.background.stopping()) co_await finish_first_delta();
    co_await deleted_replicas_->remove_strays(&update.delta->removed_topics);
}

void Partitions::place(Update* update) {
    if (first_delta_ || !update->delta->configs.empty()) {
        std::set<std::size_t> cordoned;
        for (const auto& directory : log_directories()) {
            if (metadata::is_cordoned(*config_, *update->image, directory->path))
                cordoned.insert(directory->index);
        }
        placer_.cordon(std::move(cordoned));
    }
    for (const auto& [topic_id, changed] : update->delta->topics) {
        const auto topic = update->image->topic(topic_id);
        if (!topic) continue;
        std::vector<PartitionIndex> added;
        for (const PartitionIndex index : changed.partitions) {
            const auto* image = topic->partition(index);
            if (!image || !has_replica(*image, context_.broker_id) || route({topic_id, index}))
                continue;
            added.push_back(index);
        }
        if (added.empty()) continue;
        prevent_shared_folders(&storage_.directories, *update->image, topic->name);
        const bool may_move = moves_when_busy(*config_) && !is_internal_topic(topic->name);
        const auto shards = placer_.deal(*topic, added, siblings_.count(), may_move);
        for (const PartitionIndex index : added) {
            const TopicPartition id{topic_id, index};
            const auto* image = topic->partition(index);
            const NamedPartition name(topic->name, index.value());
            last_run_.set_other_case_aside(name);
            const LogDirectory* found = last_run_.claim(name);
            if (!found) found = adopt_future(id, name, *image);
            const auto kept = found ? std::nullopt : deleted_replicas_->claim(id, *update->image);
            if (kept) found = log_directories()[kept->directory].get();
            Placement& placement = update->placements[id] =
                placer_.place(name, *image, found, shards.at(index));
            const LogDirectory& directory = *log_directories()[placement.directory];
            if (metadata::is_tiered(*update->image, topic->name)) {
                withdraw_tiered(topic->name, id);
                update->absent.insert(id);
                continue;
            }
            if (!found && directory.online() &&
                awaits_its_disk(*image, *config_, storage_.directories)) {
                storage_.log->error(
                    "the disk with the only replica is absent, so the partition stays offline. "
                    "Mount the disk and restart; if it is lost, create this folder and restart to "
                    "go on without the records",
                    {{"folder",
                      directory.path + '/' + partition_directory_name(topic->name, index)}});
                update->absent.insert(id);
                continue;
            }
            if (directory.online() && placement.misplaced && options_.placed)
                options_.placed(id, directory.id);
            if (found || !directory.online()) placement.future = claim_move(name, directory);
            placement.on_disk = found != nullptr;
            if (found) placement.compacted_end = housekeeping_.cleaner().loaded(directory, name);
            placement.checkpoint = checkpoint_of(id, name, *image, found);
            placement.checkpoint.writes_survived = directory.machine_stayed_up;
            placement.checkpoint.was_compacted = placement.compacted_end.has_value();
            if (kept) kept->restore(&placement);
        }
    }
}

std::size_t Partitions::count_on_absent_disks(const metadata::ClusterImage& image) const {
    const auto is_absent = [this](const metadata::PartitionImage& partition) {
        return is_on_absent_disk(partition, context_.broker_id, storage_.directories);
    };
    std::size_t count = 0;
    for (const auto& topic : image.topics())
        count += static_cast<std::size_t>(std::ranges::count_if(topic->partitions, is_absent));
    return count;
}

// Invariant: unknown-data-is-kept.
void Partitions::withdraw_tiered(const std::string& topic, TopicPartition id) {
    storage_.log->error(
        "a topic uses tiered storage, which pabal lacks, so this replica stays offline, and so "
        "does the partition while this broker is its leader. Move the replica to a broker that "
        "runs Kafka, run Kafka here again, or switch the tiers off and restart this broker",
        {{"topic", topic}, {"partition", id.partition}});
    assign_directory(id, lost_directory());
}

// `found` is the directory that has the partition's folder, or null.
log::LogCheckpoint Partitions::checkpoint_of(const TopicPartition& id, const NamedPartition& name,
                                             const metadata::PartitionImage& image,
                                             const LogDirectory* found) const {
    using Tail = log::LogTail::State;
    const BrokerId self = context_.broker_id;
    auto checkpoint = first_delta_ ? last_run_.checkpoint(id, name) : log::LogCheckpoint();
    checkpoint.copies = image.is_only_copy(self) ? log::Copies::one : log::Copies::several;
    if (!first_delta_) return checkpoint;
    if (!image.is_only_copy(self)) checkpoint.leader_epoch = image.leader_epoch;
    if (found && image.is_only_copy(self) && is_on_absent_disk(image, self, storage_.directories)) {
        // With an empty folder, an operator gives up the records of that disk, so they are not
        // missed. The high watermark beyond the end makes the opener replace the stored checkpoint.
        const auto entries = storage_.ports->disk.list(
            found->path + '/' + partition_directory_name(name.first, id.partition));
        if (entries.ok() && entries->empty())
            return {.high_watermark = checkpoint.recovery_point, .copies = checkpoint.copies};
    }
    if (found) {
        // If the controller knows of a crash and the disk does not, the disk may be an old copy.
        if (checkpoint.clean_shutdown && std::ranges::count(image.formerly_eligible, self) > 0)
            checkpoint.tail = Tail::doubtful;
        return checkpoint;
    }
    // Unless its disk is gone, the partition may have been created while the broker was down.
    const bool is_gone = assigned_directory(image, self) == lost_directory() ||
                         is_on_absent_disk(image, self, storage_.directories);
    checkpoint.tail = is_gone ? Tail::lost : Tail::doubtful;
    return checkpoint;
}

// --- on each shard

io::Task<void> Partitions::follow(const Update* update) {
    // An append ends in the leader epoch in which its write began.
    co_await context_.between_writes();
    const metadata::ClusterImage& image = *update->image;
    const auto before = std::exchange(context_.image, update->image);
    check_registration(image);
    reconfigure(*update->delta, image);

    std::vector<Leaving> leaving;
    for (const auto& [id, changed] : update->delta->topics) {
        auto* topic = topics_.find(id);
        if (changed.deleted) {
            for (std::size_t i = 0; topic && i < topic->routes.size(); ++i)
                drop(topic, i, false, &leaving);
            topics_.remove(id);
            continue;
        }
        auto topic_image = image.topic(id);
        if (!topic_image) continue;
        if (!topic) {
            topic = added_topics_.emplace_back(std::make_unique<Topic>()).get();
            topic->shared_name = std::make_shared<const std::string>(topic_image->name);
            topic->config = config_of(image, topic_image->name);
        }
        topic->image = std::move(topic_image);
        update_topic(topic, changed.partitions, *update, &leaving);
    }
    if (!leaving.empty()) co_await remove(std::move(leaving), before.get());
}

io::Task<void> Partitions::open_added(const Update* update) {
    std::vector<PartitionOpening> openings = std::exchange(openings_, {});
    std::erase_if(openings, [update](const PartitionOpening& opening) {
        return update->absent.contains(opening.partition->id());
    });
    co_await opener_.open(&openings);
    for (auto& topic : added_topics_) topics_.add(std::move(topic));
    added_topics_.clear();
    for (const auto& [id, placement] : update->placements) {
        if (placement.future && find(id)) directory_moves_->resume(find(id), *placement.future);
    }
    directory_moves_->wake();
    if (!update->delta->brokers.empty())
        topics_.each_partition([](Partition& partition) { partition.judge_followers(); });
}

replication::Leadership Partitions::leadership_in(const metadata::PartitionImage& image) const {
    replication::Leadership leadership;
    leadership.leader = registered_ ? image.leader : no_broker;
    leadership.epoch = image.leader_epoch;
    leadership.partition_epoch = image.partition_epoch;
    leadership.replicas = image.replicas;
    leadership.in_sync = image.isr;
    leadership.recovering = image.leader_recovering;
    leadership.eligible = image.eligible_leader_replicas;
    leadership.unclean_epoch = image.unclean_epoch;
    leadership.has_one_copy = image.is_only_copy(context_.broker_id);
    leadership.ends_alone =
        controller::without(image.replicas, image.removing) == std::vector{context_.broker_id};
    return leadership;
}

// Once this process is registered, what the metadata says of its partitions holds for it.
void Partitions::check_registration(const metadata::ClusterImage& image) {
    if (registered_) return;
    const auto* self = image.broker(context_.broker_id);
    const bool required = options_.incarnation != Uuid();
    if (required && (!self || self->incarnation != options_.incarnation)) return;
    registered_ = true;
    topics_.each_partition([&](Partition& partition) {
        const auto* now = image.partition(partition.id());
        if (now) partition.lead(leadership_in(*now));
    });
}

std::shared_ptr<const TopicConfig> Partitions::config_of(const metadata::ClusterImage& image,
                                                         std::string_view topic) {
    const metadata::ConfigView view(*config_, image);
    if (!image.config(metadata::ResourceType::topic, topic).empty())
        return std::make_shared<const TopicConfig>(make_topic_config(view, topic));
    if (!default_config_)
        default_config_ = std::make_shared<const TopicConfig>(make_topic_config(view, topic));
    return default_config_;
}

void Partitions::reconfigure(const metadata::ClusterDelta& delta,
                             const metadata::ClusterImage& image) {
    const auto update = [&](Topic* topic) {
        topic->config = config_of(image, topic->name());
        for (const auto& partition : topic->partitions) {
            if (!partition) continue;
            if (partition->log() && topic->config->is_tiered) {
                const auto closed = partition->shut();
                withdraw_tiered(topic->name(), partition->id());
            }
            partition->set_config(topic->config);
        }
    };
    const bool broker_changed = std::any_of(
        delta.configs.begin(), delta.configs.end(),
        [](const auto& resource) { return resource.type == metadata::ResourceType::broker; });
    if (broker_changed || first_delta_) {
        const metadata::ConfigView view(*config_, image);
        leader_quota().set_rate(view.broker_integer("leader.replication.throttled.rate"));
        follower_quota().set_rate(view.broker_integer("follower.replication.throttled.rate"));
        context_.quotas->directory_moves.set_rate(
            view.broker_integer("replica.alter.log.dirs.io.max.bytes.per.second"));
        default_config_ = nullptr;
        for (auto* topic : topics_.all()) update(topic);
        return;
    }
    for (const auto& resource : delta.configs) {
        if (resource.type != metadata::ResourceType::topic) continue;
        if (auto* topic = topics_.find(resource.name)) update(topic);
    }
}

void Partitions::update_topic(Topic* topic, const std::set<PartitionIndex>& changed,
                              const Update& update, std::vector<Leaving>* leaving) {
    for (const auto index : changed) {
        const auto* image = topic->image->partition(index);
        if (!image) continue;
        if (!has_replica(*image, context_.broker_id)) {
            if (topic->route(index))
                drop(topic, static_cast<std::size_t>(index.value()), true, leaving);
        } else if (!topic->route(index)) {
            add(topic, index, update.placements.at({topic->id(), index}));
        } else if (auto* partition = topic->partition(index)) {
            partition->lead(leadership_in(*image));
            // A follower's replica may be in an online directory again.
            partition->judge_followers();
        }
    }
}

void Partitions::add(Topic* topic, PartitionIndex index, const Placement& placement) {
    topic->routes.resize(topic->image->partitions.size());
    topic->partitions.resize(topic->routes.size());
    topic->routes[static_cast<std::size_t>(index.value())] =
        std::make_shared<Route>(Route{placement.shard, placement.directory});
    // Invariant: one-shard-per-partition.
    if (placement.shard != siblings_.here() && !SABOTAGED("partition-has-two-shards")) return;
    const auto partition = make_partition(topic, index);
    const metadata::PartitionImage& image = *topic->image->partition(index);
    partition->lead(leadership_in(image));
    partition->set_compacted_end(placement.compacted_end);
    if (!partition->directory()->online()) return;

    PartitionOpening& opening = openings_.emplace_back();
    opening.partition = partition;
    opening.config = topic->config;
    opening.path =
        partition->directory()->path + '/' + partition_directory_name(topic->name(), index);
    opening.on_disk = placement.on_disk;
    opening.kept_folder = placement.kept_folder;
    opening.checkpoint = placement.checkpoint;
    const bool is_in_store =
        placement.checkpoint.recovery_point > Offset(0) && !placement.checkpoint.is_by_name;
    opening.is_trusted = is_in_store || controller::was_complete(image, context_.broker_id) ||
                         image.is_only_copy(context_.broker_id);
    opening.is_new = !placement.on_disk && placement.kept_folder.empty();
    opening.unique = Uuid::random(storage_.ports->random);
}

void Partitions::drop(Topic* topic, std::size_t index, bool moved_away,
                      std::vector<Leaving>* leaving) {
    const auto route = std::move(topic->routes[index]);
    if (route && siblings_.on_first()) placer_.removed(route->directory);
    if (auto& partition = topic->partitions[index])
        leaving->push_back({std::move(partition), moved_away});
}

io::Task<void> Partitions::remove(std::vector<Leaving> partitions,
                                  const metadata::ClusterImage* before) {
    struct Renaming {
        std::string from;
        std::string to;
        std::optional<DeletedReplica> kept;
        IoStatus keeping;
        IoStatus status;
    };
    std::vector<Renaming> renamings;
    std::vector<JournalWriter*> journals;
    Duration delay;
    const WallTime now = clock().wall_now();
    for (const auto& [partition, moved_away] : partitions) {
        auto note = moved_away ? std::nullopt : deletion_note(*partition, {*config_, *before}, now);
        if (auto* journal = partition->leave(moved_away)) journals.push_back(journal);
        directory_moves_->cancel(partition->id());
        auto* directory = partition->directory();
        --partition_count_;
        delay = partition->config()->log.file_delete_delay;
        const auto name =
            partition_directory_name(partition->topic_name(), partition->id().partition);
        const Uuid unique = Uuid::random(storage_.ports->random);
        if (!directory->online()) continue;
        const std::string parent = directory->path + '/';
        renamings.push_back({parent + name, parent + set_aside_name(name, unique, "delete")});
        if (!note) continue;
        const std::string kept = parent + set_aside_name(name, unique, kept_suffix);
        renamings.back().kept = DeletedReplica{directory->index, kept, std::move(*note)};
    }
    for (const Leaving& leaving : partitions) {
        // The last step of a move holds this turnstile until the folder has the partition's name.
        io::Turnstile::Pass pass(leaving.partition->writers(), &clock());
        co_await pass.admitted();
    }
    for (auto* journal : journals) {
        const bool written = co_await journal->written();
        static_cast<void>(written);  // If not, the directory is offline.
    }
    // The partition may return on another shard, whose checkpoint must come later.
    if (siblings_.count() > 1) co_await storage_.checkpoints.written();
    io::Disk* disk = &storage_.ports->disk;
    std::function<void(std::size_t, std::size_t)> work = [disk, &renamings](std::size_t first,
                                                                            std::size_t last) {
        for (std::size_t i = first; i < last; ++i) {
            auto& each = renamings[i];
            if (each.kept) each.keeping = each.kept->take_folder(*disk, each.from);
            const auto exists = disk->exists(each.from);
            if (exists.ok() && *exists && !disk->rename(each.from, each.to).ok())
                each.status = remove_partition_directory(*disk, each.from);
        }
    };
    const std::size_t count = renamings.size();
    co_await run_in_chunks(storage_.ports, count, work);
    std::vector<std::string> removable;
    std::vector<DeletedReplica> kept;
    for (auto& each : renamings) {
        if (!each.keeping.ok()) {
            storage_.log->warning(
                "cannot keep a deleted partition, so this replica cannot be undeleted",
                {{"directory", each.from}, {"why", each.keeping.error().message}});
            each.kept.reset();
        }
        if (!each.status.ok()) {
            storage_.log->error("cannot remove a deleted partition, so its space is not freed; "
                                "remove the directory by hand",
                                {{"directory", each.from}, {"why", each.status.error().message}});
            continue;
        }
        if (each.kept) {
            kept.push_back(std::move(*each.kept));
        } else {
            removable.push_back(std::move(each.to));
        }
    }
    const auto keep = [&kept](Partitions* first) { first->deleted_replicas_->keep(kept); };
    if (!kept.empty()) co_await siblings_.call(io::first_shard, keep);
    if (!removable.empty() && !storage_.background.stopping())
        io::detach(remove_directories(&storage_, std::move(removable), delay));
}

}  // namespace pabal::runtime
