#include "runtime/coordinators/transaction_markers.h"

#include <algorithm>
#include <utility>

#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "record/control_record.h"
#include "runtime/coordinators/group_coordinator.h"
#include "runtime/partitions/partitions.h"
#include "runtime/quorum/peers.h"

namespace pabal::runtime {
namespace {

using replication::RequiredAcks;

constexpr Duration marker_pause = Duration::milliseconds(20);
// How long a leader waits until its markers are committed, and a coordinator for the response.
constexpr Duration write_timeout = Duration::seconds(5);
constexpr Duration marker_timeout = Duration::seconds(10);

std::size_t count(const transaction::Partitions& partitions) {
    std::size_t sum = 0;
    for (const auto& [topic, indexes] : partitions) sum += indexes.size();
    return sum;
}

void remove(transaction::Partitions* from, const std::string& topic, PartitionIndex index) {
    const auto found = from->find(topic);
    if (found == from->end()) return;
    found->second.erase(index);
    if (found->second.empty()) from->erase(found);
}

}  // namespace

// A transaction with partitions that still need their marker.
struct TransactionMarkers::Ending {
    transaction::Markers markers;  // Has the remaining partitions.
    std::shared_ptr<CoordinatorLog> coordinator;
    std::function<void()> done;

    bool is_wanted() const { return !coordinator->closed() && done; }
    void end_if_all_have_it() {
        if (!markers.partitions.empty() || !is_wanted()) return;
        const auto callback = std::exchange(done, nullptr);
        callback();
    }
};

TransactionMarkers::TransactionMarkers(io::Ports* ports, const metadata::BrokerConfig* config,
                                       Partitions* partitions, GroupCoordinator* groups,
                                       Peers* peers, const Logger* log)
    : ports_(ports),
      config_(config),
      partitions_(partitions),
      groups_(groups),
      peers_(peers),
      log_(log),
      queues_(&ports->clock, [this](BrokerId broker, std::vector<PendingMarkers> batch) {
          return send_batch(broker, std::move(batch));
      }) {}

// --- as the coordinator

void TransactionMarkers::send(transaction::Markers markers,
                              std::shared_ptr<CoordinatorLog> coordinator,
                              std::function<void()> done) {
    auto ending = std::make_shared<Ending>();
    ending->markers = std::move(markers);
    ending->coordinator = std::move(coordinator);
    ending->done = std::move(done);
    const transaction::Partitions all = ending->markers.partitions;
    distribute(ending, all);
}

void TransactionMarkers::distribute(const std::shared_ptr<Ending>& ending,
                                    const transaction::Partitions& to) {
    if (stopped_ || !ending->is_wanted()) return;
    std::map<BrokerId, PendingMarkers> by_leader;
    PendingMarkers without_leader{ending, {}};
    for (const auto& [name, indexes] : to) {
        const auto topic = image_ ? image_->topic(name) : nullptr;
        for (const PartitionIndex index : indexes) {
            const auto* partition = topic ? topic->partition(index) : nullptr;
            if (!partition) {
                // The partition was deleted.
                remove(&ending->markers.partitions, name, index);
            } else if (partition->leader == no_broker) {
                without_leader.partitions[name].insert(index);
            } else {
                PendingMarkers& pending = by_leader[partition->leader];
                pending.ending = ending;
                pending.partitions[name].insert(index);
            }
        }
    }
    for (auto& [broker, pending] : by_leader) queues_.push(broker, std::move(pending));
    if (!without_leader.partitions.empty()) try_later(ending, std::move(without_leader.partitions));
    ending->end_if_all_have_it();
}

io::Task<void> TransactionMarkers::send_batch(BrokerId broker, std::vector<PendingMarkers> batch) {
    std::erase_if(batch, [](const PendingMarkers& each) { return !each.ending->is_wanted(); });
    if (stopped_ || batch.empty()) co_return;
    wire::WriteTxnMarkersRequest request;
    for (const PendingMarkers& pending : batch) {
        const transaction::Markers& markers = pending.ending->markers;
        auto& marker = request.markers.emplace_back();
        marker.producer_id = markers.producer.id;
        marker.producer_epoch = markers.producer.epoch;
        marker.transaction_result = markers.commit;
        marker.coordinator_epoch = pending.ending->coordinator->epoch().value();
        marker.transaction_version = static_cast<std::int8_t>(markers.transaction_version);
        for (const auto& [topic, indexes] : pending.partitions) {
            auto& named = marker.topics.emplace_back();
            named.name = topic;
            named.partition_indexes.assign(indexes.begin(), indexes.end());
        }
    }
    auto response = co_await deliver(broker, std::move(request));
    for (PendingMarkers& pending : batch) {
        if (response.ok()) take(&pending, *response);
        if (!pending.partitions.empty()) {
            try_later(pending.ending, std::move(pending.partitions));
        } else {
            pending.ending->end_if_all_have_it();
        }
    }
}

io::Task<Result<wire::WriteTxnMarkersResponse>> TransactionMarkers::deliver(
    BrokerId broker, wire::WriteTxnMarkersRequest request) {
    if (broker == config_->node_id()) {
        auto written = co_await write(std::move(request));
        co_return written;
    }
    Result<io::Address> address = address_of(broker, *image_, *config_);
    if (!address.ok()) co_return address.error();
    const Instant deadline = ports_->clock.now() + marker_timeout;
    auto response = co_await peers_->call<wire::WriteTxnMarkersResponse>(
        std::move(*address), Purpose::markers, std::move(request), deadline, broker);
    co_return response;
}

// Removes the partitions from `errand` that need no retry.
void TransactionMarkers::take(PendingMarkers* pending,
                              const wire::WriteTxnMarkersResponse& response) {
    Ending& ending = *pending->ending;
    for (const auto& marker : response.markers) {
        if (marker.producer_id != ending.markers.producer.id) continue;
        for (const auto& topic : marker.topics) {
            for (const auto& answered : topic.partitions) {
                const ErrorCode error = answered.error_code;
                if (error == ErrorCode::transaction_coordinator_fenced) {
                    log_->info("another broker coordinates a transaction now",
                               {{"transactional_id", ending.markers.producer.transactional_id}});
                    ending.done = nullptr;
                    pending->partitions.clear();
                    return;
                }
                // A later epoch of the producer has ended the transaction there.
                const bool has_it =
                    error == ErrorCode::none || error == ErrorCode::invalid_producer_epoch;
                if (!has_it) continue;
                remove(&pending->partitions, topic.name, answered.partition_index);
                remove(&ending.markers.partitions, topic.name, answered.partition_index);
            }
        }
    }
}

void TransactionMarkers::try_later(std::shared_ptr<Ending> ending,
                                   transaction::Partitions partitions) {
    if (stopped_ || !ending->is_wanted()) return;
    log_->debug("retrying the markers of a transaction",
                {{"transactional_id", ending->markers.producer.transactional_id},
                 {"partitions", count(partitions)}});
    later_.push_back({std::move(ending), std::move(partitions)});
    if (retry_timer_ != 0) return;
    retry_timer_ = ports_->clock.at(ports_->clock.now() + marker_pause, [this] { try_again(); });
}

void TransactionMarkers::try_again() {
    ports_->clock.cancel(retry_timer_);
    retry_timer_ = 0;
    for (const PendingMarkers& pending : std::exchange(later_, {}))
        distribute(pending.ending, pending.partitions);
}

void TransactionMarkers::learn(std::shared_ptr<const metadata::ClusterImage> image) {
    image_ = std::move(image);
    if (!later_.empty()) try_again();
}

void TransactionMarkers::stop() {
    stopped_ = true;
    ports_->clock.cancel(retry_timer_);
    retry_timer_ = 0;
    later_.clear();
}

io::Task<void> TransactionMarkers::ended() {
    return queues_.emptied();
}

// --- as the leader of partitions

AppendOutcome TransactionMarkers::append(
    const wire::WriteTxnMarkersRequest::WritableTxnMarker& marker, Partition* partition) {
    const ErrorCode error = partition->check_leads(no_leader_epoch);
    if (error != ErrorCode::none) return {error};
    // The transaction is older than the link, whose source has ended it.
    if (partition->config()->link.is_copy()) {
        AppendOutcome skipped;
        skipped.reign = partition->reign();
        return skipped;
    }
    // A late marker must not end the producer's next transaction.
    if (marker.transaction_version >= transaction::version_with_epoch_bump &&
        partition->has_open_transaction(marker.producer_id, marker.producer_epoch))
        return {ErrorCode::invalid_producer_epoch};
    const auto type = marker.transaction_result ? record::ControlRecordType::commit
                                                : record::ControlRecordType::abort;
    const Bytes batch =
        record::end_transaction_marker(type, marker.producer_id, marker.producer_epoch,
                                       marker.coordinator_epoch, ports_->clock.wall_now());
    return partition->append_trusted(batch, RequiredAcks::all, log::AppendOrigin::coordinator);
}

io::Task<wire::WriteTxnMarkersResponse> TransactionMarkers::write(
    wire::WriteTxnMarkersRequest request) {
    wire::WriteTxnMarkersResponse response;
    Split<Marking> split(partitions_);
    response.markers.reserve(request.markers.size());
    for (const auto& marker : request.markers) {
        auto& result = response.markers.emplace_back();
        result.producer_id = marker.producer_id;
        result.topics.reserve(marker.topics.size());
        for (const auto& topic : marker.topics) {
            auto& topic_result = result.topics.emplace_back();
            topic_result.name = topic.name;
            topic_result.partitions.reserve(topic.partition_indexes.size());
            for (const PartitionIndex index : topic.partition_indexes) {
                auto& answered = topic_result.partitions.emplace_back();
                answered.partition_index = index;
                answered.error_code = split.add(partitions_->topic(topic.name), index,
                                                {&marker, &answered.error_code});
            }
        }
    }
    Split<Marking>::Work work = [this](io::ShardId shard, auto parts) {
        return siblings[shard]->write_here(parts);
    };
    co_await split.run(work);
    co_return response;
}

io::Task<void> TransactionMarkers::write_here(std::span<Split<Marking>::Part> parts) {
    const Instant deadline = ports_->clock.now() + write_timeout;
    std::vector<AppendOutcome> outcomes(parts.size());
    for (std::size_t i = 0; i < parts.size(); ++i) {
        Partition* partition = parts[i].partition.get();
        if (partition->topic_name() == group_topic) continue;
        io::Turnstile::Pass pass(partition->writers(), &ports_->clock);
        co_await pass.admitted();
        outcomes[i] = append(*parts[i].item.marker, partition);
    }
    for (std::size_t i = 0; i < parts.size(); ++i) {
        Partition* partition = parts[i].partition.get();
        const AppendOutcome& appended = outcomes[i];
        ErrorCode error = appended.error;
        if (partition->topic_name() == group_topic) {
            const auto& marker = *parts[i].item.marker;
            CoordinatorLog::Marker end;
            end.producer = {marker.producer_id, marker.producer_epoch};
            end.coordinator_epoch = marker.coordinator_epoch;
            end.commit = marker.transaction_result;
            end.bumps_epoch = marker.transaction_version >= transaction::version_with_epoch_bump;
            error = co_await groups_->end_transaction(parts[i].id.partition, end);
        } else if (error == ErrorCode::none) {
            error = co_await partition->acknowledged(appended.end_offset, appended.awaits_flush,
                                                     appended.reign, RequiredAcks::all, deadline);
        }
        *parts[i].item.error = error;
    }
}

}  // namespace pabal::runtime
