#include "runtime/partitions/partition_context.h"

#include "controller/partition_change.h"
#include "metadata/broker_config.h"

namespace pabal::runtime {
namespace {

constexpr std::string_view rack_aware_selector =
    "org.apache.kafka.common.replica.RackAwareReplicaSelector";

}  // namespace

PartitionContext::PartitionContext(Storage* shared_storage, const metadata::BrokerConfig* config)
    : storage(shared_storage),
      broker_id(config->node_id()),
      turn(static_cast<std::size_t>(config->integer("pabal.shards.turn.bytes"))),
      replica_lag_max(Duration::milliseconds(config->integer("replica.lag.time.max.ms"))),
      rack_aware(config->text("replica.selector.class") == rack_aware_selector) {}

io::Task<void> PartitionContext::between_writes() {
    writes_awaited = true;
    while (open_write_count > 0) co_await writes_ended.wait(&storage->ports->clock);
    writes_awaited = false;
}

bool PartitionContext::is_eligible(BrokerId broker, BrokerEpoch epoch) const {
    const auto* registration = image ? image->broker(broker) : nullptr;
    if (!registration || registration->fenced || registration->in_controlled_shutdown) return false;
    return epoch == BrokerEpoch(-1) || epoch == registration->epoch;
}

bool PartitionContext::has_its_directory(const TopicPartition& id, BrokerId broker) const {
    const auto* partition = image ? image->partition(id) : nullptr;
    return !partition || controller::Electable{*image}(*partition, broker);
}

std::string_view PartitionContext::rack_of(BrokerId broker) const {
    const auto* registration = image ? image->broker(broker) : nullptr;
    return registration && registration->rack ? std::string_view(*registration->rack)
                                              : std::string_view();
}

}  // namespace pabal::runtime
