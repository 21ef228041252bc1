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

}  // namespace

io::Task<wire::DescribeLogDirsResponse> handle_describe_log_dirs(
    Context* context, RequestContext* request, wire::DescribeLogDirsRequest message) {
    struct Space {
        std::string path;
        std::int64_t total = -1;
        std::int64_t usable = -1;
        std::vector<std::string> set_aside;
    };
    std::vector<Space> spaces;
    for (const auto& directory : context->partitions.log_directories())
        spaces.push_back({directory->path, -1, -1});
    io::Disk* disk = &context->partitions.ports().disk;
    std::function<void()> measure = [disk, &spaces, &message] {
        for (auto& space : spaces) {
            const auto total = disk->total_bytes(space.path);
            const auto usable = disk->free_bytes(space.path);
            if (total.ok()) space.total = static_cast<std::int64_t>(*total);
            if (usable.ok()) space.usable = static_cast<std::int64_t>(*usable);
            if (!message.is_extended) continue;
            auto folders = runtime::set_aside_before(*disk, space.path, WallTime{INT64_MAX});
            if (folders.ok()) space.set_aside = std::move(*folders);
        }
    };
    co_await disk->run(measure);

    wire::DescribeLogDirsResponse response;
    const RequestedPartitions requested(message);
    std::vector<DescribedPartitions> described(spaces.size());
    io::Turnstile::Pass no_moves(context->partitions.changes(), &context->clock);
    co_await no_moves.admitted();
    const auto add = [&](Context* sibling) {
        add_partitions(sibling, &requested, message.is_extended, &described);
    };
    for (io::ShardId shard = 0; shard < context->siblings.count(); ++shard)
        co_await context->siblings.call(shard, add);
    for (const auto& directory : context->partitions.log_directories()) {
        const auto& space = spaces[directory->index];
        auto& result = response.results.emplace_back();
        result.log_dir = directory->path;
        if (!directory->online()) {
            result.error_code = ErrorCode::kafka_storage_error;
            request->failed(result.error_code);
            continue;
        }
        result.is_cordoned =
            metadata::is_cordoned(context->config, *context->image(), directory->path);
        result.total_bytes = space.total;
        result.usable_bytes = space.usable;
        result.set_aside = space.set_aside;
        for (const auto& [name, partitions] : described[directory->index]) {
            auto& topic = result.topics.emplace_back();
            topic.name = name;
            for (const auto& [index, partition] : partitions) topic.partitions.push_back(partition);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
