// ListOffsets: looks up the offset for a timestamp or for a special value such as earliest or
// latest.
//
// 1     one offset for each partition · 2 isolation level (KIP-98) · 4 leader epoch (KIP-320)
// 5     OFFSET_NOT_AVAILABLE from a new leader (KIP-207)
// 7     max timestamp (KIP-734) · 8 earliest local (KIP-405) · 9 latest tiered (KIP-1005)
// 10    timeout for tiered look-ups (KIP-1075) · 11 earliest pending upload (KIP-1023)
//
// A follower gets the log end offset as the latest offset. There is no tiered storage: all records
// are local.
#include <set>

#include "broker/access.h"
#include "broker/dispatch.h"
#include "io/stored_reads.h"
#include "metadata/links.h"
#include "runtime/partitions/split.h"
#include "wire/list_offsets.h"

namespace pabal::broker {
namespace {

using OffsetResponse = wire::ListOffsetsResponse::ListOffsetsPartitionResponse;
using replication::Isolation;

constexpr std::int64_t latest = -1;
constexpr std::int64_t earliest = -2;
constexpr std::int64_t max_timestamp = -3;
constexpr std::int64_t earliest_local = -4;
constexpr std::int64_t latest_tiered = -5;
constexpr std::int64_t earliest_pending_upload = -6;

// Tools that compare replicas send this id, which followers answer too.
constexpr BrokerId debugging_replica_id{-2};

struct LookUp {
    const wire::ListOffsetsRequest::ListOffsetsPartition* requested;
    OffsetResponse* response;
};

// Returns the first version that supports this special timestamp.
int first_version_of(std::int64_t timestamp) {
    switch (timestamp) {
        case max_timestamp: return 7;
        case earliest_local: return 8;
        case latest_tiered: return 9;
        case earliest_pending_upload: return 11;
        default: return timestamp < earliest_pending_upload ? INT32_MAX : 1;
    }
}

LeaderEpoch epoch_at(const runtime::Partition& partition, Offset offset) {
    const auto* log = partition.log();
    if (const auto epoch = log->epoch_of(offset)) return *epoch;
    if (offset == log->log_end_offset()) return partition.latest_epoch().value_or(no_leader_epoch);
    return no_leader_epoch;
}

void look_up(const runtime::Partition& partition, std::int64_t timestamp, Isolation isolation,
             bool by_follower, OffsetResponse* response) {
    const auto* log = partition.log();
    const auto end = by_follower ? log->log_end_offset() : partition.readable_end(isolation);
    // A new leader may not know yet which records are committed (KIP-207).
    const auto end_error = by_follower ? ErrorCode::none : partition.end_is_known();
    const auto found = [&](const Result<std::optional<log::TimestampAndOffset>>& result) {
        if (!result.ok()) {
            response->error_code = result.error().code;
        } else if (!*result || (*result)->offset >= end) {
            response->error_code = end_error;
        } else {
            response->timestamp = (*result)->timestamp.milliseconds;
            response->offset = (*result)->offset;
            response->leader_epoch = (*result)->leader_epoch;
        }
    };
    switch (timestamp) {
        case latest:
            response->error_code = end_error;
            if (end_error != ErrorCode::none) break;
            response->offset = end;
            response->leader_epoch = partition.latest_epoch().value_or(no_leader_epoch);
            break;
        case earliest:
        case earliest_local:
            response->offset = log->log_start_offset();
            response->leader_epoch = epoch_at(partition, response->offset);
            break;
        case latest_tiered:
        case earliest_pending_upload:
            // The offset stays -1: there is no tiered storage.
            break;
        case max_timestamp:
            // As in Kafka, there is no answer while the client cannot read that record.
            found(log->find_max_timestamp(log->log_end_offset()));
            break;
        default: found(log->find_timestamp(WallTime{timestamp}, end));
    }
}

using LookUpStep = runtime::Split<LookUp>::Visit;
using Part = runtime::Split<LookUp>::Part;

// Runs `attempt` once, and returns whether the page cache had all that it needs.
bool needs_no_disk(const std::function<void()>& attempt) {
    io::CacheMisses misses;
    const io::CacheMisses::Scope without_waiting(&misses);
    attempt();
    return !misses.has_miss();
}

io::Task<void> visit_all(const LookUpStep* visit, const Peer* peer, std::span<Part> parts) {
    for (Part& part : parts) {
        const std::int64_t timestamp = part.item.requested->timestamp;
        if (timestamp < 0 && timestamp != max_timestamp) {
            (*visit)(*part.partition, part.item);
            continue;
        }
        const OffsetResponse blank = *part.item.response;
        const std::function<void()> attempt = [&] {
            *part.item.response = blank;
            (*visit)(*part.partition, part.item);
        };
        if (!peer->has_given_up()) {
            co_await part.partition->without_blocking(attempt);
        } else if (!needs_no_disk(attempt)) {  // A client may only have closed its sending side.
            *part.item.response = blank;
            part.item.response->error_code = ErrorCode::request_timed_out;
        }
    }
}

}  // namespace

io::Task<wire::ListOffsetsResponse> handle_list_offsets(Context* context, RequestContext* request,
                                                        wire::ListOffsetsRequest message) {
    const Access access(context, request);
    wire::ListOffsetsResponse response;
    const auto isolation =
        message.isolation_level == 1 ? Isolation::read_committed : Isolation::read_uncommitted;
    std::set<std::pair<std::string_view, PartitionIndex>> seen;
    std::set<std::pair<std::string_view, PartitionIndex>> duplicates;
    for (const auto& topic : message.topics) {
        for (const auto& requested : topic.partitions) {
            const std::pair key(std::string_view(topic.name), requested.partition_index);
            if (!seen.insert(key).second) duplicates.insert(key);
        }
    }
    runtime::Split<LookUp> split(&context->partitions);
    response.topics.reserve(message.topics.size());
    for (const auto& requested_topic : message.topics) {
        auto& topic_response = response.topics.emplace_back();
        topic_response.name = requested_topic.name;
        topic_response.partitions.reserve(requested_topic.partitions.size());
        const Status allowed = access.check(AclResource::topic, requested_topic.name);
        const auto* topic = context->partitions.topic(requested_topic.name);
        for (const auto& requested : requested_topic.partitions) {
            auto& partition_response = topic_response.partitions.emplace_back();
            partition_response.partition_index = requested.partition_index;
            if (!allowed.ok()) {
                partition_response.error_code = allowed.error().code;
            } else if (duplicates.count({requested_topic.name, requested.partition_index}) > 0) {
                partition_response.error_code = ErrorCode::invalid_request;
            } else if (request->version < first_version_of(requested.timestamp)) {
                partition_response.error_code = ErrorCode::unsupported_version;
            } else {
                partition_response.error_code =
                    split.add(topic, requested.partition_index, {&requested, &partition_response});
            }
        }
    }
    const bool is_debugging = message.replica_id == debugging_replica_id;
    const bool by_follower = is_debugging || message.replica_id >= BrokerId(0);
    const LookUpStep visit = [&](runtime::Partition& partition, LookUp& each) {
        each.response->error_code = partition.check_leads(each.requested->current_leader_epoch);
        if (is_debugging && each.response->error_code == ErrorCode::not_leader_or_follower)
            each.response->error_code = partition.unavailable();
        if (each.response->error_code != ErrorCode::none) return;
        if (message.replica_id == metadata::link_replica_id &&
            !(partition.copies() && partition.copy().is_agreed())) {
            each.response->error_code = ErrorCode::offset_not_available;
            return;
        }
        look_up(partition, each.requested->timestamp, isolation, by_follower, each.response);
    };
    const runtime::Split<LookUp>::Work work = [&](io::ShardId, std::span<Part> parts) {
        return visit_all(&visit, request->peer, parts);
    };
    co_await split.run(work);
    for (auto& topic_response : response.topics) {
        for (auto& partition_response : topic_response.partitions) {
            // Older clients do not know OFFSET_NOT_AVAILABLE.
            if (partition_response.error_code == ErrorCode::offset_not_available &&
                request->version < 5)
                partition_response.error_code = ErrorCode::leader_not_available;
            if (request->version < 4) partition_response.leader_epoch = no_leader_epoch;
            request->failed(partition_response.error_code);
        }
    }
    co_return response;
}

}  // namespace pabal::broker
