#include "runtime/coordinators/participation.h"

#include <algorithm>

#include "base/probe.h"
#include "record/record_batch.h"
#include "runtime/partitions/partition.h"

namespace pabal::runtime {

Participation::Participation(TransactionCoordinator* coordinator,
                             std::optional<std::string> transactional_id, bool adds)
    : coordinator_(coordinator), adds_(adds) {
    if (!transactional_id || (coordinator && !adds && !coordinator->verifies()))
        coordinator_ = nullptr;
    if (coordinator_) producer_.transactional_id = std::move(*transactional_id);
}

bool Participation::opens_transaction(const Partition& partition,
                                      const record::RecordBatchView& batch) const {
    if (!coordinator_ || !partition.leads() || SABOTAGED("participation-is-not-asked"))
        return false;
    // The append is refused anyway, with the error that makes the client look for the leader.
    if (partition.is_superseded()) return false;
    if (SABOTAGED("producer-epoch-is-not-checked")) {
        const auto last = partition.log()->active_producer(batch.producer_id());
        if (last && last->epoch > batch.producer_epoch()) return false;
    }
    return !partition.has_open_transaction(batch.producer_id(), batch.producer_epoch());
}

void Participation::include(Partition& partition, const record::RecordBatchView& batch) {
    if (!coordinator_ || !partition.leads()) return;
    if (producer_.id == no_producer_id) {
        producer_.id = batch.producer_id();
        producer_.epoch = batch.producer_epoch();
    }
    if (!opens_transaction(partition, batch)) return;
    if (adds_ && batch.base_sequence() != 0) return;
    const auto index = partition.id().partition;
    partitions_[partition.topic_name()].insert(index);
    asked_[{partition.topic_name(), index}] = {partition.shared_from_this(),
                                               partition.markers().count(), partition.reign()};
}

io::Task<bool> Participation::ask() {
    transaction::Producer producer = producer_;
    transaction::Partitions partitions = partitions_;
    errors_ = co_await coordinator_->take_part(std::move(producer), std::move(partitions), !adds_);
    co_return std::none_of(asked_.begin(), asked_.end(), [this](const auto& each) {
        const Asked& asked = each.second;
        return asked.partition->markers().any_since(asked.marker_count, producer_.id);
    });
}

ErrorCode Participation::check(const Partition& partition,
                               const record::RecordBatchView& batch) const {
    if (!opens_transaction(partition, batch)) return ErrorCode::none;
    if (batch.producer_id() != producer_.id || batch.producer_epoch() != producer_.epoch)
        return ErrorCode::invalid_producer_id_mapping;
    const auto last = partition.log()->active_producer(producer_.id);
    if (last && last->epoch > producer_.epoch) return ErrorCode::invalid_producer_epoch;
    // With Produce 12, sequence numbers begin at 0 in each transaction. The first batch is missing.
    if (adds_ && batch.base_sequence() != 0) return ErrorCode::out_of_order_sequence_number;
    const Key key{partition.topic_name(), partition.id().partition};
    const auto error = errors_.find(key);
    if (error == errors_.end()) return ErrorCode::concurrent_transactions;
    if (error->second != ErrorCode::none) return error->second;
    const Asked& asked = asked_.at(key);
    const bool holds = asked.reign == partition.reign() &&
                       !partition.markers().any_since(asked.marker_count, producer_.id);
    return holds ? ErrorCode::none : ErrorCode::concurrent_transactions;
}

}  // namespace pabal::runtime
