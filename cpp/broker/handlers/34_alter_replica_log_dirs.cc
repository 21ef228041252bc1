// AlterReplicaLogDirs (KIP-113): starts to move replicas to other log directories of this broker.
// DescribeLogDirs shows the progress. For a replica that the broker does not have, the response is
// an error, but the directory is used if the replica arrives later.
#include <algorithm>
#include <map>

#include "broker/dispatch.h"
#include "metadata/cordon.h"
#include "runtime/partitions/partitions.h"
#include "wire/alter_replica_log_dirs.h"

namespace pabal::broker {
namespace {

io::Task<ErrorCode> move_replica(Context* context, runtime::NamedPartition name,
                                 const std::string* path) {
    if (!runtime::has_future_name(name)) co_return ErrorCode::invalid_topic_exception;
    const auto& directories = context->partitions.log_directories();
    const auto found =
        std::ranges::find_if(directories, [path](const auto& one) { return one->path == *path; });
    if (found == directories.end()) co_return ErrorCode::log_dir_not_found;
    if (!(*found)->online()) co_return ErrorCode::kafka_storage_error;
    if (metadata::is_cordoned(context->config, *context->image(), *path))
        co_return ErrorCode::invalid_replica_assignment;
    const ErrorCode error = co_await context->partitions.move_to_directory(name, (*found)->index);
    co_return error;
}

}  // namespace

io::Task<wire::AlterReplicaLogDirsResponse> handle_alter_replica_log_dirs(
    Context* context, RequestContext* request, wire::AlterReplicaLogDirsRequest message) {
    // As in Kafka, the last directory counts for a partition that is listed twice.
    std::map<std::string_view, std::map<PartitionIndex, const std::string*>> paths;
    for (const auto& directory : message.dirs) {
        for (const auto& topic : directory.topics) {
            for (const PartitionIndex index : topic.partitions)
                paths[topic.name][index] = &directory.path;
        }
    }
    wire::AlterReplicaLogDirsResponse response;
    for (const auto& topic : paths) {
        auto& result = response.results.emplace_back();
        result.topic_name = topic.first;
        for (const auto& partition : topic.second) {
            const runtime::NamedPartition name(topic.first, partition.first.value());
            const ErrorCode error = co_await move_replica(context, name, partition.second);
            request->failed(error);
            result.partitions.push_back({partition.first, error});
        }
    }
    co_return response;
}

}  // namespace pabal::broker
