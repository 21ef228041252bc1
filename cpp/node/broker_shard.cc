#include "node/broker_shard.h"

#include "broker/client_quotas.h"
#include "broker/faults/traffic_meter.h"
#include "broker/producer_ids.h"
#include "broker/topic_creation.h"
#include "controller/placement.h"
#include "metadata/broker_config.h"
#include "node/health.h"
#include "runtime/membership/controller_link.h"
#include "runtime/partitions/directory_moves.h"

namespace pabal::node {
namespace {

// Kafka skips this directory when it looks for partitions, and looks only for files in it, so the
// store does not disturb it.
constexpr std::string_view store_directory = "/__cluster_metadata-0/pabal-store";

// Returns a part of each shard.
template <class Part>
std::vector<Part*> of_all(const io::Siblings<BrokerShard>& shards,
                          std::unique_ptr<Part> BrokerShard::*part) {
    std::vector<Part*> parts;
    for (io::ShardId shard = 0; shard < shards.count(); ++shard)
        parts.push_back((shards[shard]->*part).get());
    return parts;
}

auto alter_partition(BrokerShard* first, wire::AlterPartitionRequest request, Instant deadline) {
    return first->context->link->call<wire::AlterPartitionResponse>(std::move(request), deadline);
}

auto next_producer_id(BrokerShard* first, Instant deadline) {
    return first->context->producer_ids->next(deadline);
}

auto catch_up_with_controller(BrokerShard* first) {
    return first->context->link->catch_up();
}

auto create_own_topic(BrokerShard* first, broker::TopicCreation::Topic topic) {
    return first->context->topic_creation->create_own(std::move(topic));
}

}  // namespace

void BrokerShard::make_parts(runtime::Partitions::Options options, const std::string& cluster_id,
                             const rpc::NodeCredentials& credentials,
                             broker::SharedFaults* shared_faults) {
    store = std::make_unique<runtime::BrokerStore>(
        &ports, config->metadata_log_directory() + std::string(store_directory), *log);
    partitions =
        std::make_unique<runtime::Partitions>(&ports, config, store.get(), log, std::move(options));
    fetchers = std::make_unique<runtime::Fetchers>(&ports, config, partitions.get(), log,
                                                   credentials);
    healer = std::make_unique<runtime::Healer>(config, partitions.get(), credentials);
    isr_changes = std::make_unique<runtime::IsrChanges>(
        &ports, partitions.get(), config->node_id(), log,
        [this](wire::AlterPartitionRequest request, Instant deadline) {
            return siblings.call(io::first_shard, &alter_partition, std::move(request), deadline);
        });
    partitions->on_isr_change([this](std::shared_ptr<runtime::Partition> partition) {
        isr_changes->want(std::move(partition));
    });
    peers = std::make_unique<runtime::Peers>(
        &ports, "pabal-node-" + std::to_string(config->node_id().value()), credentials);
    groups = std::make_unique<runtime::GroupCoordinator>(&ports, config, partitions.get(), log);
    transactions = std::make_unique<runtime::TransactionCoordinator>(
        &ports, config, partitions.get(), groups.get(), peers.get(),
        [this](Instant deadline) {
            return siblings.call(io::first_shard, &next_producer_id, deadline);
        },
        log);
    shares = std::make_unique<runtime::Shares>(
        &ports, config, partitions.get(), groups.get(), peers.get(), log,
        [this](broker::TopicCreation::Topic topic) {
            return siblings.call(io::first_shard, &create_own_topic, std::move(topic));
        },
        [this] { return siblings.call(io::first_shard, &catch_up_with_controller); });
    share_sessions = std::make_unique<broker::ShareSessions>(
        static_cast<std::size_t>(config->integer("group.share.max.share.sessions")),
        [this](const broker::ShareSession& ended) {
            siblings.notify_each([group = ended.group, holder = ended.holder](BrokerShard* each) {
                each->shares->partitions.release_all(group, holder);
            });
        });
    const std::int64_t slots = config->integer("max.incremental.fetch.session.cache.slots");
    fetch_sessions = std::make_unique<broker::FetchSessions>(
        static_cast<std::size_t>(io::share_of(slots, siblings.count())),
        ports.random.fork("fetch sessions"));
    context = std::unique_ptr<broker::Context>(new broker::Context{
        *config, ports.clock, ports.random.fork("handlers"), nullptr, *partitions, *fetch_sessions,
        nullptr, nullptr, *groups, metrics, *log, config->node_id(), cluster_id});
    authorizer = broker::Authorizer::create(context.get());
    context->authorizer = authorizer.get();
    dispatch = std::make_unique<broker::Dispatch>(context.get());
    context->dispatch = dispatch.get();
    if (shared_faults) faults = std::make_unique<broker::FaultHook>(context.get(), shared_faults);
    context->faults = faults.get();
    context->fetchers = fetchers.get();
    context->transactions = transactions.get();
    context->shares = shares.get();
    context->share_sessions = share_sessions.get();
}

void BrokerShard::connect_parts() {
    io::Mailbox* mailbox = siblings.mailbox();
    store->siblings.connect(mailbox, of_all(siblings, &BrokerShard::store));
    partitions->connect(mailbox, of_all(siblings, &BrokerShard::partitions));
    fetchers->siblings.connect(mailbox, of_all(siblings, &BrokerShard::fetchers));
    const auto coordinators = of_all(siblings, &BrokerShard::transactions);
    transactions->siblings.connect(mailbox, coordinators);
    std::vector<runtime::TransactionMarkers*> markers;
    for (auto* coordinator : coordinators) markers.push_back(&coordinator->markers());
    transactions->markers().siblings.connect(mailbox, std::move(markers));
    std::vector<runtime::ShareCoordinator*> share_coordinators;
    for (auto* each : of_all(siblings, &BrokerShard::shares))
        share_coordinators.push_back(&each->coordinator);
    shares->coordinator.siblings.connect(mailbox, std::move(share_coordinators));
    context->siblings.connect(mailbox, of_all(siblings, &BrokerShard::context));
    connections = std::make_unique<broker::Connections>(context.get(), dispatch.get());
}

void BrokerShard::connect_connections() {
    connections->siblings.connect(siblings.mailbox(), of_all(siblings, &BrokerShard::connections));
}

void BrokerShard::apply(const std::shared_ptr<const metadata::ClusterDelta>& delta,
                        const std::shared_ptr<const metadata::ClusterImage>& image) {
    fetchers->apply(*delta);
    groups->apply(*delta, image);
    transactions->apply(image);
    shares->apply(*delta, image);
    if (const auto meter = broker::TrafficMeter::of(*context)) meter->note_leaders(*delta);
    // Debts end with the last quota, so that a test which sets one does not inherit another's.
    if (context->quotas && image->quotas().empty() && context->applied_image &&
        !context->applied_image->quotas().empty() && context->takes_shortcuts())
        *context->quotas = broker::ClientQuotas(*config, &ports.clock);
    context->applied_image = image;
    if (delta->security)
        connections->for_each([&](broker::Connection& each) { each.check_login(*image); });
    for (const BrokerId id : delta->brokers) {
        const auto address = runtime::address_of(id, *image, *config);
        if (address.ok() && !controller::is_active(*image, id)) peers->hang_up_on_leader(*address);
    }
}

void BrokerShard::set_successors(const std::vector<BrokerId>& successors) {
    partitions->set_successors(successors);
    // The coordinators drop the partitions that are superseded, and load those that no longer are.
    apply(std::make_shared<const metadata::ClusterDelta>(), context->applied_image);
}

void BrokerShard::add_metrics(Metrics* sum) {
    sum->add(metrics);
    const auto gauge = [sum](std::string_view name, std::string_view help, std::size_t value,
                             Metrics::Labels labels = {}) {
        sum->gauge(name, help, labels).add(static_cast<std::int64_t>(value));
    };
    const auto total = [sum](std::string_view name, std::string_view help, std::uint64_t value,
                             Metrics::Labels labels = {}) {
        sum->counter(name, help, labels).add(value);
    };
    const std::string shard = std::to_string(siblings.here());
    gauge("pabal_shard_partitions", "Partitions that the shard owns.",
          partitions->partition_count(), {{"shard", shard}});
    total("pabal_shard_messages_total", "Messages that the shard sent to others.",
          siblings.mailbox()->sent_count(), {{"shard", shard}});
    total("pabal_shard_busy_milliseconds_total", "Processor time of the shard.",
          static_cast<std::uint64_t>(ports.clock.busy_time().to_milliseconds()),
          {{"shard", shard}});
    gauge("pabal_partitions", "Partitions with a replica on this broker.",
          partitions->partition_count());
    gauge("pabal_fetch_sessions", "Cached fetch sessions.", fetch_sessions->size());
    gauge("pabal_request_memory_bytes", "Bytes of requests that are in memory.",
          connections->request_bytes());
    gauge("pabal_groups", "Groups that this broker coordinates.", groups->group_count());
    for (const auto& [state, count] : groups->streams_group_counts()) {
        gauge("pabal_streams_groups", "Streams groups with members.", count,
              {{"state", std::string(state)}});
    }
    gauge("pabal_transactional_ids", "Transactional ids that this broker coordinates.",
          transactions->transactional_id_count());
    total("pabal_coordinator_mistakes_total", "Failed checks in coordinators, which are bugs.",
          groups->mistake_count() + transactions->mistake_count() +
              shares->coordinator.mistake_count());
    gauge("pabal_share_sessions", "Members of share groups that fetch from this broker.",
          share_sessions->size());
    shares->partitions.add_metrics(sum);
    const runtime::Traffic& traffic = partitions->traffic();
    total("pabal_log_appended_bytes_total", "Bytes of record batches appended.", traffic.bytes_in);
    total("pabal_log_appended_records_total", "Records appended.", traffic.records_in);
    total("pabal_log_appended_batches_total", "Record batches appended.", traffic.batches_in);
    total("pabal_log_rejected_batches_total", "Record batches rejected.", traffic.batches_rejected);
    total("pabal_log_duplicate_batches_total",
          "Record batches recognized as duplicates and not appended again.",
          traffic.duplicate_batches);
    total("pabal_log_read_bytes_total", "Bytes of record batches handed to readers.",
          traffic.bytes_out);
    total("pabal_log_flushes_total", "Flushes of partitions.", traffic.flushes);
    total("pabal_log_file_syncs_total", "Syncs of files by flushes.", traffic.file_syncs);
    total("pabal_journal_syncs_total", "Syncs of commit journals.", traffic.journal_syncs);
    total("pabal_journal_bytes_total", "Bytes written to commit journals.", traffic.journal_bytes);
    total("pabal_durable_acknowledgements_total", "Acknowledgements that waited for the disk.",
          traffic.durable_acknowledgements);
    total("pabal_log_storage_errors_total", "Failed disk operations.", traffic.storage_errors);
    total("pabal_log_scrubbed_bytes_total", "Bytes that the background pass has checked.",
          traffic.bytes_scrubbed);
    total("pabal_log_repairs_total", "Healed segments, rebuilt files and recovered ends of logs.",
          traffic.repairs);
    total("pabal_log_repair_bytes_total", "Bytes fetched to heal damage.", traffic.bytes_repaired);
    total("pabal_log_set_aside_total", "Times that committed records were set aside.",
          traffic.set_aside);
    add_replica_metrics(*partitions, sum);
    gauge("pabal_log_directory_moves", "Replicas that are being moved to another log directory.",
          partitions->directory_moves().count());
    total("pabal_log_directory_failed_moves_total", "Failed moves to another log directory.",
          partitions->directory_moves().failed_count());
}

io::Task<void> BrokerShard::read_faults() {
    faults->faults();
    co_return;
}

io::Task<void> BrokerShard::carry_out(const broker::Fault* fault) {
    return faults->carry_out(fault, connections.get());
}

io::Task<void> BrokerShard::stop_coordinators() {
    transactions->stop();
    io::Task<void> shares_stopped = shares->stop();
    co_await groups->stop();
    co_await shares_stopped;
}

io::Task<void> BrokerShard::stop_replication(bool killed) {
    if (killed) {
        co_await peers->kill();
        co_await fetchers->kill();
    } else {
        co_await fetchers->stop();
    }
    co_await healer->stop();
    co_await isr_changes->stop();
}

io::Task<void> BrokerShard::stop_peers() {
    co_await peers->stop();
    co_await transactions->ended();
    co_await shares->ended();
}

io::Task<void> BrokerShard::drain() {
    fetch_sessions->close_all();
    co_await siblings.mailbox()->drained();
}

void BrokerShard::release() {
    connections.reset();
    faults.reset();
    dispatch.reset();
    authorizer.reset();
    context.reset();
    fetch_sessions.reset();
    share_sessions.reset();
    shares.reset();
    transactions.reset();
    groups.reset();
    peers.reset();
    isr_changes.reset();
    healer.reset();
    fetchers.reset();
    partitions.reset();
    store.reset();
}

}  // namespace pabal::node
