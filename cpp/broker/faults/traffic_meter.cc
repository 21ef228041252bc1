#include "broker/faults/traffic_meter.h"

#include <algorithm>
#include <array>

#include "broker/context.h"
#include "broker/faults/fault_hook.h"
#include "metadata/cluster_delta.h"
#include "record/record_batch.h"
#include "runtime/partitions/partitions.h"
#include "wire/consumer_group_heartbeat.h"
#include "wire/consumer_protocol.h"
#include "wire/heartbeat.h"
#include "wire/join_group.h"
#include "wire/leave_group.h"
#include "wire/offset_commit.h"
#include "wire/sync_group.h"

namespace pabal::broker {
namespace {

// Returns the first offset of the epoch in which the partition is led.
Offset start_of_epoch(const runtime::Partition& partition) {
    const LeaderEpoch previous(partition.leader_epoch().value() - 1);
    const auto end = partition.end_of_epoch(previous);
    return end ? end->end_offset : Offset(0);
}

// Returns the offset after the last of these whole batches. It reads only their headers, several
// at a time if the batches are small. The broker has just found them in the page cache.
Offset end_of_batches(const Rope::Piece& piece) {
    std::array<std::uint8_t, 2048> buffer;
    Offset end(-1);
    for (std::size_t position = 0; position < size_of(piece);) {
        ByteView window;
        if (const auto* range = std::get_if<FileRange>(&piece)) {
            const MutableByteView into(buffer.data(),
                                       std::min(buffer.size(), range->length - position));
            if (!range->file->read_exactly(range->position + position, into)) break;
            window = into;
        } else {
            window = std::get<Bytes>(piece).view().subspan(position);
        }
        do {
            const auto batch = record::RecordBatchView::parse(window, record::Formats::all);
            if (!batch.ok()) return end;
            end = batch->next_offset();
            position += batch->size();
            window = window.subspan(std::min(window.size(), batch->size()));
        } while (window.size() >= record::header_size);
    }
    return end;
}

// Adds the partitions of a subscription or an assignment, in either group protocol.
template <class Topics>
void add_partitions(const Context& context, const Topics& topics, Traffic* step) {
    for (const auto& each : topics) {
        std::string_view name;
        if constexpr (requires { each.topic_id; }) {
            name = topic_of(context, {.topic_id = each.topic_id});
        } else {
            name = each.topic;
        }
        if (name.empty()) continue;
        for (const PartitionIndex index : each.partitions) {
            step->topics.emplace_back(name);
            step->partitions.push_back(index.value());
        }
    }
}

}  // namespace

std::optional<TrafficMeter> TrafficMeter::of(const Context& context) {
    SharedFaults* shared = context.faults ? context.faults->shared() : nullptr;
    if (!shared || !shared->is_metered()) return std::nullopt;
    return TrafficMeter(&context, shared);
}

Traffic TrafficMeter::step(Traffic::Kind kind) const {
    return {.kind = kind, .broker = context_->broker_id.value()};
}

Traffic TrafficMeter::step(Traffic::Kind kind, const runtime::Partition& partition) const {
    Traffic made = step(kind);
    made.topic = partition.topic_name();
    made.records.partition = partition.id().partition.value();
    made.records.epoch = partition.leader_epoch().value();
    return made;
}

Traffic TrafficMeter::step(Traffic::Kind kind, const RequestContext& request) const {
    Traffic made = step(kind);
    made.connection = request.peer->address;
    made.process = request.peer->trace.process.id;
    made.client_id = request.client_id;
    return made;
}

// --- records

void TrafficMeter::note_leaders(const metadata::ClusterDelta& delta) const {
    for (const auto& [id, topic] : delta.topics) {
        for (const PartitionIndex index : topic.partitions) {
            const auto partition = context_->partitions.find({id, index});
            if (!partition || !partition->leads() || !partition->log()) continue;
            Traffic led = step(Traffic::Kind::led, *partition);
            led.records.bound = start_of_epoch(*partition).value();
            led.records.end = partition->log()->log_end_offset().value();
            shared_->log(std::move(led));
        }
    }
}

void TrafficMeter::note_written(const runtime::Partition& partition, const Bytes& batch,
                                Offset begin, Offset end) const {
    Traffic written = step(Traffic::Kind::written, partition);
    written.records.begin = begin.value();
    written.records.end = end.value();
    written.records.bound = start_of_epoch(partition).value();
    if (const auto header = record::RecordBatchView::parse(batch.view()); header.ok()) {
        written.records.first_timestamp = header->base_timestamp();
        written.records.last_timestamp = header->max_timestamp();
    }
    shared_->log(std::move(written));
}

void TrafficMeter::note_acknowledged(const runtime::Partition& partition, Offset begin,
                                     Offset end) const {
    Traffic acknowledged = step(Traffic::Kind::acknowledged, partition);
    acknowledged.records.begin = begin.value();
    acknowledged.records.end = end.value();
    shared_->log(std::move(acknowledged));
}

void TrafficMeter::note_fetched(const RequestContext& request, std::string_view topic,
                                PartitionIndex index, Offset from,
                                const runtime::ReadOutcome& outcome) const {
    if (outcome.records.empty() || !request.peer->application || request.peer->is_closed()) return;
    Traffic fetched = step(Traffic::Kind::fetched, request);
    fetched.topic = topic;
    fetched.records.partition = index.value();
    fetched.records.begin = from.value();
    const Offset end = outcome.is_cut_short ? end_of_batches(outcome.records.pieces().back())
                                            : outcome.readable_end;
    fetched.records.end = std::max(from, end).value();
    fetched.records.bound = outcome.high_watermark.value();
    shared_->log(std::move(fetched));
}

// --- members

void TrafficMeter::note_end_of_connection(const Peer& peer, bool is_by_client) const {
    if (!peer.application) return;
    Traffic ended = step(is_by_client ? Traffic::Kind::hung_up : Traffic::Kind::disconnected);
    ended.connection = peer.address;
    shared_->log(std::move(ended));
}

std::string TrafficMeter::note_request(const RequestContext& request, Exchange& exchange) const {
    const auto of_member = [&](Traffic::Kind kind, const auto& message) {
        Traffic made = step(kind, request);
        made.group = message.group_id;
        made.member = message.member_id;
        return made;
    };
    if (const auto* join = exchange.messages<wire::JoinGroupRequest, wire::JoinGroupResponse>()) {
        const auto& message = join->request;
        if (message.protocol_type != wire::consumer_protocol_type || message.protocols.empty())
            return {};
        // An eager member has given up all its partitions, and so lists none.
        Traffic holds = of_member(Traffic::Kind::holds, message);
        if (const auto subscription = wire::parse_subscription(message.protocols.front().metadata))
            add_partitions(*context_, subscription->owned_partitions, &holds);
        if (!holds.member.empty()) shared_->log(std::move(holds));
    } else if (const auto* beat =
                   exchange.messages<wire::HeartbeatRequest, wire::HeartbeatResponse>()) {
        shared_->log(of_member(Traffic::Kind::heard, beat->request));
    } else if (const auto* leave =
                   exchange.messages<wire::LeaveGroupRequest, wire::LeaveGroupResponse>()) {
        Traffic left = of_member(Traffic::Kind::left, leave->request);
        if (!left.member.empty()) shared_->log(left);
        for (const auto& each : leave->request.members) {
            left.member = each.member_id;
            shared_->log(left);
        }
    } else if (const auto* newer = exchange.messages<wire::ConsumerGroupHeartbeatRequest,
                                                     wire::ConsumerGroupHeartbeatResponse>()) {
        const auto& message = newer->request;
        Traffic said = of_member(Traffic::Kind::heard, message);
        if (message.member_epoch < 0) {
            said.kind = Traffic::Kind::left;
        } else if (message.topic_partitions) {
            said.kind = Traffic::Kind::holds;
            add_partitions(*context_, *message.topic_partitions, &said);
        }
        if (!said.member.empty()) shared_->log(std::move(said));
        return message.member_id;
    } else if (const auto* sync =
                   exchange.messages<wire::SyncGroupRequest, wire::SyncGroupResponse>()) {
        return sync->request.member_id;
    } else if (const auto* commit =
                   exchange.messages<wire::OffsetCommitRequest, wire::OffsetCommitResponse>()) {
        return commit->request.member_id;
    }
    return {};
}

void TrafficMeter::note_response(const RequestContext& request, Exchange& exchange,
                                 const LoggedRequest& logged, const std::string& member) const {
    if (logged.error != ErrorCode::none || logged.was_dropped) return;
    const wire::ApiKey api{logged.api};
    if (api == wire::ApiKey::end_txn) {
        Traffic ended = step(logged.aborts ? Traffic::Kind::transaction_aborted
                                           : Traffic::Kind::transaction_committed);
        ended.transactional_id = logged.transactional_id;
        shared_->log(std::move(ended));
    }
    if (logged.groups.empty()) return;
    Traffic done = step(Traffic::Kind::assigned, request);
    done.group = logged.groups.front();
    done.member = member;
    if (api == wire::ApiKey::offset_commit || api == wire::ApiKey::txn_offset_commit) {
        done.kind = Traffic::Kind::committed;
        done.transactional_id = logged.transactional_id;
        for (const auto& partition : logged.partitions) {
            done.topic = logged.topics[static_cast<std::size_t>(partition.topic)];
            done.records.partition = partition.index;
            done.records.end = partition.offset;
            shared_->log(done);
        }
    } else if (const auto* sync =
                   exchange.messages<wire::SyncGroupRequest, wire::SyncGroupResponse>()) {
        const auto assignment = wire::parse_assignment(sync->response.assignment);
        if (!assignment) return;
        add_partitions(*context_, assignment->assigned_partitions, &done);
        shared_->log(std::move(done));
    } else if (const auto* beat = exchange.messages<wire::ConsumerGroupHeartbeatRequest,
                                                    wire::ConsumerGroupHeartbeatResponse>()) {
        if (!beat->response.assignment) return;
        done.member = beat->response.member_id.value_or(member);
        add_partitions(*context_, beat->response.assignment->topic_partitions, &done);
        shared_->log(std::move(done));
    }
}

}  // namespace pabal::broker
