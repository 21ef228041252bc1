#include "runtime/partitions/deleted_replicas.h"

#include <algorithm>
#include <span>

#include "base/crc32c.h"
#include "controller/partition_change.h"
#include "metadata/restores.h"
#include "runtime/partitions/partition.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/placer.h"
#include "runtime/storage/last_run.h"
#include "runtime/storage/partition_directory.h"
#include "wire/reader.h"
#include "wire/writer.h"

namespace pabal::runtime {
namespace {

constexpr std::string_view deleted_retention = "pabal.deleted.topics.retention.ms";
constexpr Duration deleted_check_interval = Duration::seconds(1);
// The same in policy time, which matters only while that is being advanced.
constexpr Duration deleted_check_period = Duration::seconds(60);
constexpr std::uint64_t ample_room_bytes = std::uint64_t{10} << 30;
constexpr std::uint64_t most_note_bytes = 16 << 20;
// The file has a checksum, and then a response of DescribeLogDirs with only this note.
constexpr int note_version = 2;

bool is_short_of_room(io::Disk& disk, const std::string& path) {
    const auto total = disk.total_bytes(path);
    const auto free = disk.free_bytes(path);
    return total.ok() && free.ok() && *free < std::min(ample_room_bytes, *total / 4);
}

// A topic that is undeleted under another name has the first half of its old id as its second.
bool continues(const TopicId& topic, const TopicId& deleted) {
    return topic == deleted || std::ranges::equal(std::span(topic.value().bytes).last<8>(),
                                                  std::span(deleted.value().bytes).first<8>());
}

// A restored topic has the id of the original, so the time of its restore tells the two apart.
std::optional<std::int64_t> restored_at(const metadata::TopicLink& link) {
    return metadata::is_from_backup(link) ? std::optional(link.since.milliseconds) : std::nullopt;
}

std::optional<std::int64_t> restored_at(const DeletionNote& note) {
    metadata::ConfigMap settings;
    for (const auto& [name, value] : note.configs) settings[name] = value;
    return restored_at(metadata::TopicLink::of(settings));
}

IoStatus write_note(io::Disk& disk, const std::string& folder, const DeletionNote& note) {
    wire::DescribeLogDirsResponse message;
    message.results.emplace_back().deleted.push_back(note);
    wire::Writer writer;
    encode(writer, message, note_version);
    const Bytes body = writer.take_bytes();
    writer.uint32(crc32c(body));
    return io::replace_file_unsynced(disk, folder + deletion_note_file,
                                     std::string(writer.take_bytes().text()).append(body.text()));
}

}  // namespace

IoStatus DeletedReplica::take_folder(io::Disk& disk, const std::string& folder) const {
    PABAL_TRY(write_note(disk, folder, note));
    return disk.rename(folder, path);
}

// Whatever the folder lacks by now counts as damage, even after a loss of power.
void DeletedReplica::restore(Placement* placement) const {
    placement->kept_folder = path;
    placement->compacted_end =
        note.was_compacted ? std::optional(note.log_start_offset) : std::nullopt;
    placement->checkpoint = {.log_start_offset = note.log_start_offset,
                             .recovery_point = note.recovery_point,
                             .high_watermark = note.high_watermark,
                             .writes_survived = true,
                             .was_compacted = note.was_compacted,
                             .copies = placement->checkpoint.copies,
                             .leader_epoch = note.leader_epoch};
}

std::optional<DeletionNote> deletion_note(const Partition& partition,
                                          const metadata::ConfigView& before, WallTime now) {
    const auto topic = before.image().topic(partition.id().topic);
    const log::PartitionLog* log = partition.log();
    if (!topic || !log || before.broker_integer(deleted_retention) == 0) return std::nullopt;
    const auto link = metadata::TopicLink::of(before.image(), topic->name);
    if (link.is_copy()) return std::nullopt;  // Its source has the records.
    const metadata::PartitionImage& image = *topic->partition(partition.id().partition);
    DeletionNote note;
    note.topic = topic->name;
    note.topic_id = topic->id;
    note.deleted_at = now.milliseconds;
    note.partition_count = static_cast<std::int32_t>(topic->partitions.size());
    for (const auto& [name, value] :
         before.image().config(metadata::ResourceType::topic, note.topic)) {
        // Restored records go on aging from the restore.
        if (!metadata::is_link_setting(name) || metadata::is_from_backup(link))
            note.configs.push_back({name, value});
    }
    note.partition_index = partition.id().partition;
    note.replicas = controller::without(image.replicas, image.adding);
    note.in_sync = image.isr.empty() ? image.eligible_leader_replicas : image.isr;
    note.leader_epoch = image.leader_epoch;
    note.partition_epoch = image.partition_epoch;
    note.unclean_epoch = image.unclean_epoch;
    note.size_bytes = log->size_bytes();
    note.log_start_offset = log->log_start_offset();
    note.recovery_point = log->recovery_point();
    note.high_watermark = partition.high_watermark();
    note.log_end_offset = log->log_end_offset();
    note.was_compacted = log->checkpoint().was_compacted || !link.name.empty();
    for (const log::ActiveProducer& producer : log->active_producers()) {
        if (producer.transaction_start)
            note.open_transactions.push_back(*producer.transaction_start);
    }
    return note;
}

void DeletedReplicas::load(std::size_t directory, const std::string& path) {
    const auto content =
        io::read_file(context_->storage->ports->disk, path + deletion_note_file, most_note_bytes);
    if (!content.ok()) return;
    wire::Reader reader(Bytes::copy_of(*content));
    const std::uint32_t checksum = reader.uint32("checksum");
    wire::DescribeLogDirsResponse message;
    if (!reader.ok() || checksum != crc32c(as_bytes(*content).subspan(sizeof checksum)) ||
        !decode(reader, message, note_version).ok() || message.results.empty())
        return;
    for (DeletionNote& note : message.results.front().deleted)
        replicas_.push_back({directory, path, std::move(note)});
}

void DeletedReplicas::keep(std::vector<DeletedReplica> replicas) {
    std::ranges::move(replicas, std::back_inserter(replicas_));
    if (!replicas_.empty() && !context_->storage->background.stopping() &&
        !std::exchange(is_watching_, true))
        io::detach(watch());
}

std::optional<DeletedReplica> DeletedReplicas::claim(const TopicPartition& id,
                                                     const metadata::ClusterImage& image) {
    const metadata::PartitionImage& partition = *image.partition(id);
    if (partition.leader_epoch == LeaderEpoch(0)) return std::nullopt;
    const auto link = metadata::TopicLink::of(image, image.topic(id.topic)->name);
    DeletedReplica* latest = nullptr;
    for (DeletedReplica& replica : replicas_) {
        const DeletionNote& note = replica.note;
        if (note.partition_index == id.partition && continues(id.topic, note.topic_id) &&
            restored_at(note) == restored_at(link) &&
            (!latest || note.deleted_at > latest->note.deleted_at))
            latest = &replica;
    }
    if (!latest) return std::nullopt;
    // Only an undeletion counts on a new replica in a later leader epoch. A link brings the same
    // id, but its own records.
    if (controller::was_complete(partition, context_->broker_id) &&
        latest->note.leader_epoch < partition.leader_epoch && !link.is_copy()) {
        std::swap(*latest, replicas_.back());
        DeletedReplica claimed = std::move(replicas_.back());
        replicas_.pop_back();
        return claimed;
    }
    if (latest->note.topic_id == id.topic) {
        // The topic goes on without this folder, which must not pass for complete any more.
        io::Disk& disk = context_->storage->ports->disk;
        latest->note.in_sync.clear();
        if (!write_note(disk, latest->path, latest->note).ok())
            (void)disk.remove(latest->path + deletion_note_file);
    }
    return std::nullopt;
}

io::Task<void> DeletedReplicas::list_strays() {
    Storage* storage = context_->storage;
    io::Disk* disk = &storage->ports->disk;
    std::vector<std::string> parents;
    for (const auto& directory : storage->directories.all())
        if (directory->online()) parents.push_back(directory->path);
    const std::function<void()> list = [&] {
        for (const std::string& parent : parents) {
            const auto entries = disk->list(parent);
            if (!entries.ok()) continue;
            for (const io::DirectoryEntry& entry : *entries) {
                if (!is_stray_directory_name(entry.name) || entry.name.ends_with(kept_suffix))
                    continue;
                const std::string path = parent + '/' + entry.name;
                const auto id = read_partition_metadata(*disk, path);
                if (id.ok() && *id) strays_.emplace(**id, path);
            }
        }
    };
    co_await disk->run(list);
}

// Invariant: unknown-data-is-kept. That the metadata lacks a topic does not prove its deletion.
io::Task<void> DeletedReplicas::remove_strays(const std::set<TopicId>* topics) {
    Storage* storage = context_->storage;
    std::vector<std::string> folders;
    for (const TopicId& topic : *topics) {
        if (context_->image->topic(topic)) continue;
        while (auto stray = strays_.extract(topic)) folders.push_back(std::move(stray.mapped()));
    }
    if (folders.empty()) co_return;
    const Uuid unique = Uuid::random(storage->ports->random);
    // Under their new names, the next start finishes the removal.
    const std::function<void()> rename = [&] {
        for (std::string& folder : folders) {
            const std::size_t start = folder.rfind('/') + 1;
            const std::string stem = folder.substr(start, folder.rfind('.') - start);
            std::string doomed = folder.substr(0, start) + set_aside_name(stem, unique, "delete");
            if (storage->ports->disk.rename(folder, doomed).ok()) folder = std::move(doomed);
        }
    };
    co_await storage->ports->disk.run(rename);
    if (storage->background.stopping()) co_return;
    const Duration delay = Duration::milliseconds(
        metadata::ConfigView(*config_, *context_->image).broker_integer(deleted_retention));
    for (const std::string& folder : folders)
        storage->log->info("a stray folder is a deleted topic's", {{"now", folder}});
    io::detach(remove_directories(storage, std::move(folders), delay));
}

io::Task<void> DeletedReplicas::watch() {
    Storage* storage = context_->storage;
    const BackgroundWork::Running task(&storage->background);
    while (!replicas_.empty() && !storage->background.stopping()) {
        bool has_removed = false;
        for (std::size_t directory = 0; directory < storage->directories.all().size();
             ++directory) {
            const bool is_removed = co_await remove_oldest(directory);
            has_removed |= is_removed;
        }
        if (has_removed) continue;
        const io::PeriodicCheck check{deleted_check_period, nullptr};
        const Instant deadline = storage->ports->clock.now() + deleted_check_interval;
        co_await storage->background.sleep_until_check(check.period, check, deadline);
    }
    is_watching_ = false;
}

io::Task<bool> DeletedReplicas::remove_oldest(std::size_t directory) {
    Storage* storage = context_->storage;
    const DeletionNote* oldest = nullptr;
    for (const DeletedReplica& replica : replicas_) {
        if (replica.directory == directory &&
            (!oldest || replica.note.deleted_at < oldest->deleted_at))
            oldest = &replica.note;
    }
    if (!oldest) co_return false;
    const std::string& path = storage->directories.all()[directory]->path;
    const std::int64_t age = storage->ports->clock.wall_now().milliseconds - oldest->deleted_at;
    const bool has_expired =
        context_->allows_expiry() &&
        age >= metadata::ConfigView(*config_, *context_->image).broker_integer(deleted_retention);
    if (!has_expired && !is_short_of_room(storage->ports->disk, path)) co_return false;
    storage->log->info("removing the files of a deleted topic",
                       {{"topic", oldest->topic},
                        {"directory", path},
                        {"why", has_expired ? deleted_retention : "the disk is nearly full"}});
    std::vector<std::string> folders;
    const auto restored = restored_at(*oldest);
    std::erase_if(replicas_, [&, topic = oldest->topic_id](const DeletedReplica& replica) {
        const bool goes = replica.directory == directory && replica.note.topic_id == topic &&
                          restored_at(replica.note) == restored;
        if (goes) folders.push_back(replica.path);
        return goes;
    });
    // Under their new names, the next start finishes an interrupted removal.
    const std::function<void()> rename = [&] {
        for (std::string& folder : folders) {
            std::string doomed = folder.substr(0, folder.size() - kept_suffix.size()) + "delete";
            if (storage->ports->disk.rename(folder, doomed).ok()) folder = std::move(doomed);
        }
    };
    co_await storage->ports->disk.run(rename);
    co_await remove_directories(storage, std::move(folders), Duration());
    co_return true;
}

}  // namespace pabal::runtime
