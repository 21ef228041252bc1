// DescribeLogDirs (KIP-113): returns the partitions in each of log.dirs, and their sizes. If the
// topics are null, returns all partitions. A replica that is being moved is listed in both
// directories.
//
// 3     a top-level error · 4 total and usable bytes (KIP-827)
// 5     cordoned directories (KIP-1066)
#include <map>
#include <set>

#include "broker/dispatch.h"
#include "io/ports.h"
#include "metadata/cordon.h"
#include "runtime/partitions/deleted_replicas.h"
#include "runtime/partitions/directory_moves.h"
#include "runtime/partitions/partitions.h"
#include "runtime/storage/set_aside.h"
#include "wire/describe_log_dirs.h"

namespace pabal::broker {
namespace {

// The partitions to describe: all of them if the request's topics are null.
class RequestedPartitions {
public:
    explicit RequestedPartitions(const wire::DescribeLogDirsRequest& message) {
        if (!message.topics) return;
        all_ = false;
        for (const auto& topic : *message.topics)
            topics_[topic.topic].insert(topic.partitions.begin(), topic.partitions.end());
    }
    bool includes(const std::string& topic, PartitionIndex index) const {
        if (all_) return true;
        const auto found = topics_.find(topic);
        return found != topics_.end() && found->second.count(index) > 0;
    }

private:
    bool all_ = true;
    std::map<std::string, std::set<PartitionIndex>> topics_;
};

// The partitions of one log directory, by topic and index.
using DescribedPartitions =
    std::map<std::string,
             std::map<PartitionIndex, wire::DescribeLogDirsResponse::DescribeLogDirsPartition>>;

void add_condition(const runtime::Partition& partition,
                   wire::DescribeLogDirsResponse::DescribeLogDirsPartition* described) {
    const log::PartitionLog& log = *partition.log();
    described->log_start_offset = log.log_start_offset();
    described->log_end_offset = log.log_end_offset();
    described->high_watermark = partition.high_watermark();
    described->last_epoch = log.latest_epoch().value_or(no_leader_epoch);
    described->is_incomplete = partition.is_incomplete();
    described->contradicts_leader = partition.fitness().contradicts_leader();
    described->cannot_write = partition.fitness().is_unwritable();
    described->repair_count = partition.repair_count();
    for (const log::Damage& damage : log.damage()) {
        described->damage.push_back(
            {damage.extent.first, damage.extent.end, log.file_of(damage.segment), damage.reason});
    }
}

// Adds the partitions of one shard.
void add_partitions(Context* context, const RequestedPartitions* requested, bool is_extended,
                    std::vector<DescribedPartitions>* by_directory) {
    for (const auto* topic : context->partitions.topics()) {
        for (const auto& partition : topic->partitions) {
            if (!partition || !partition->log()) continue;
            const auto index = partition->id().partition;
            if (!requested->includes(topic->name(), index)) continue;
            auto& described = (*by_directory)[partition->directory()->index][topic->name()][index];
            described.partition_index = index;
            described.partition_size = partition->log()->size_bytes();
            // The distance from the log end offset to the high watermark; 0 on a leader.
            described.offset_lag = std::max<std::int64_t>(
                partition->high_watermark() - partition->log()->log_end_offset(), 0);
            if (is_extended) add_condition(*partition, &described);
            const auto future = context->partitions.directory_moves().future_of(*partition);
            if (!future) continue;
            auto& copy = (*by_directory)[future->directory][topic->name()][index];
            copy.partition_index = index;
            copy.partition_size = future->size_bytes;
            copy.offset_lag = future->offset_lag;
            copy.is_future_key = true;
        }
    }
}

using DescribedDirectory = wire::DescribeLogDirsResponse::DescribeLogDirsResult;
using DeletionNotes = std::map<std::string, runtime::DeletionNote>;  // By folder.

// Adds the folders that belong to no partition. Blocks.
void add_leftovers(io::Disk& disk, const DeletionNotes& notes, DescribedDirectory* described) {
    const auto entries = disk.list(described->log_dir);
    if (!entries.ok()) return;
    for (const io::DirectoryEntry& entry : *entries) {
        if (!runtime::is_stray_directory_name(entry.name)) continue;
        const std::string path = described->log_dir + '/' + entry.name;
        if (runtime::set_aside_time(entry.name, runtime::SetAside::replaced)) continue;
        if (runtime::set_aside_time(entry.name, runtime::SetAside::removed)) {
            described->set_aside.push_back(path);
        } else if (notes.contains(path)) {
            described->deleted.push_back(notes.at(path));
        } else if (const auto files = disk.list(path); files.ok()) {
            described->strays.push_back({path, 0});
            for (const io::DirectoryEntry& file : *files)
                described->strays.back().size_bytes += static_cast<std::int64_t>(file.size);
        }
    }
}

}  // namespace

io::Task<wire::DescribeLogDirsResponse> handle_describe_log_dirs(
    Context* context, RequestContext* request, wire::DescribeLogDirsRequest message) {
    wire::DescribeLogDirsResponse response;
    for (const auto& directory : context->partitions.log_directories())
        response.results.emplace_back().log_dir = directory->path;
    DeletionNotes notes;
    if (message.is_extended) {
        // A deletion that is under way comes first.
        io::Turnstile::Pass settled(context->partitions.changes(), &context->clock);
        co_await settled.admitted();
        for (const auto& replica : context->partitions.deleted_replicas().all())
            notes.emplace(replica.path, replica.note);
    }
    io::Disk* disk = &context->partitions.ports().disk;
    std::function<void()> measure = [disk, &response, &notes, &message] {
        for (DescribedDirectory& result : response.results) {
            const auto total = disk->total_bytes(result.log_dir);
            const auto usable = disk->free_bytes(result.log_dir);
            if (total.ok()) result.total_bytes = static_cast<std::int64_t>(*total);
            if (usable.ok()) result.usable_bytes = static_cast<std::int64_t>(*usable);
            if (message.is_extended) add_leftovers(*disk, notes, &result);
        }
    };
    co_await disk->run(measure);

    const RequestedPartitions requested(message);
    std::vector<DescribedPartitions> described(response.results.size());
    io::Turnstile::Pass no_moves(context->partitions.changes(), &context->clock);
    co_await no_moves.admitted();
    const auto add = [&](Context* sibling) {
        add_partitions(sibling, &requested, message.is_extended, &described);
    };
    for (io::ShardId shard = 0; shard < context->siblings.count(); ++shard)
        co_await context->siblings.call(shard, add);
    for (const auto& directory : context->partitions.log_directories()) {
        DescribedDirectory& result = response.results[directory->index];
        if (!directory->online()) {
            result = {ErrorCode::kafka_storage_error, directory->path};
            request->failed(result.error_code);
            continue;
        }
        result.is_cordoned =
            metadata::is_cordoned(context->config, *context->image(), directory->path);
        for (const auto& [name, partitions] : described[directory->index]) {
            auto& topic = result.topics.emplace_back();
            topic.name = name;
            for (const auto& [index, partition] : partitions) topic.partitions.push_back(partition);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
