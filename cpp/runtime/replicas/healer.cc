#include "runtime/replicas/healer.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "io/gate.h"
#include "log/segment_rewrite.h"
#include "metadata/broker_config.h"
#include "runtime/replicas/repair_fetch.h"

namespace pabal::runtime {
namespace {

constexpr Duration first_healing_pause = Duration::milliseconds(50);
constexpr Duration longest_healing_pause = Duration::seconds(2);
constexpr Duration repair_timeout = Duration::seconds(5);

IoError interrupted() {
    return {ECANCELED, "the log was closed or has changed"};
}

}  // namespace

Healer::Healer(const metadata::BrokerConfig* config, Partitions* partitions,
               const rpc::NodeCredentials& credentials)
    : config_(config),
      partitions_(partitions),
      peers_(&partitions->ports(), fmt::format("broker-{}-healer", config->node_id().value()),
             credentials) {
    partitions->on_damage([this](Partition& partition) { admit(partition); });
}

void Healer::admit(Partition& partition) {
    if (stopping_) return;
    Patient& patient = patients_[partition.id()];
    patient.partition = partition.shared_from_this();
    patient.due = Instant();
    changed_.notify_all();
    if (!std::exchange(running_, true)) io::detach(run());
}

io::Task<void> Healer::stop() {
    stopping_ = true;
    changed_.notify_all();
    co_await peers_.stop();
    while (running_) co_await changed_.wait(&partitions_->clock());
}

io::Task<void> Healer::run() {
    io::Clock* clock = &partitions_->clock();
    io::Turn turn(*clock);
    co_await turn;
    while (!stopping_ && !patients_.empty()) {
        const auto next = std::ranges::min_element(
            patients_, {}, [](const auto& entry) { return entry.second.due; });
        Patient& patient = next->second;
        const Instant began = clock->now();
        if (patient.due > began) {
            co_await changed_.wait(clock, patient.due);
            continue;
        }
        partition_ = patient.partition;
        generation_ = partition_->log_generation();
        const IoStatus healed = co_await heal();
        if (!patient.partition->log() || (healed.ok() && !patient.partition->log()->is_damaged())) {
            patients_.erase(next);
            continue;
        }
        // An attempt may have written most of a segment, so long ones are followed by long pauses.
        patient.pause =
            std::clamp(patient.pause + patient.pause, first_healing_pause, longest_healing_pause);
        patient.due = clock->now() + patient.pause + (clock->now() - began);
        if (healed.ok() || healed.error().errno_value == ECANCELED) continue;
        if (patient.obstacle == healed.error().message) continue;
        patient.obstacle = healed.error().message;
        partition_->logger().error("damage cannot be healed now", {{"why", patient.obstacle}});
    }
    patients_.clear();
    partition_.reset();
    running_ = false;
    changed_.notify_all();
}

bool Healer::goes_on() const {
    return !stopping_ && partition_->log() && partition_->log_generation() == generation_;
}

io::Task<IoStatus> Healer::heal() {
    if (!goes_on()) co_return interrupted();
    const std::vector<log::Damage> damage = partition_->log()->damage();
    IoStatus status;
    BrokerId source = no_broker;
    std::set<Offset> damaged;
    std::set<Offset> hopeless;
    for (const log::Damage& range : damage) {
        const IoResult<BrokerId> found = co_await find_source(range);
        if (!goes_on()) co_return interrupted();
        damaged.insert(range.segment);
        if (found.ok() && source == no_broker) source = *found;
        if (found.ok()) continue;
        hopeless.insert(range.segment);
        status = found.error();
    }
    std::vector<Offset> segments;
    const BrokerId preferred = partition_->log()->is_compacted() ? source : no_broker;
    if (preferred != no_broker) {
        if (!status.ok()) co_return status;
        // The damaged segments come last, so that a restart in between begins again.
        segments = partition_->log()->segment_bases();
        segments.pop_back();
        std::erase_if(segments, [&](Offset base) { return damaged.contains(base); });
    }
    std::ranges::set_difference(damaged, hopeless, std::back_inserter(segments));
    for (const Offset segment : segments) {
        IoStatus rewritten = co_await rewrite(segment, preferred);
        if (!rewritten.ok()) co_return rewritten;
    }
    if (!status.ok()) co_return status;
    io::Turnstile::Pass pass(partition_->writers(), &partitions_->clock());
    co_await pass.admitted();
    if (!goes_on()) co_return interrupted();
    co_return partition_->finish_healing();
}

io::Task<IoResult<BrokerId>> Healer::find_source(log::Damage damage) {
    const Offset first = std::max(damage.extent.first, partition_->log()->log_start_offset());
    if (first >= damage.extent.end) co_return no_broker;
    const Supply supply = co_await ask_all(first, damage.extent.end);
    if (supply.kind == Supply::Kind::found) co_return supply.source;
    if (supply.kind == Supply::Kind::lacking && partition_->gives_up(first)) co_return no_broker;
    co_return no_copy(first, supply);
}

IoError Healer::no_copy(Offset first, const Supply& supply) const {
    if (supply.kind == Supply::Kind::unreachable) return {0, "a replica does not answer"};
    if (supply.kind == Supply::Kind::unknown) {
        return {0,
                fmt::format("another replica may have offsets {} to {}, but it runs Kafka or an "
                            "older pabal, which sends no repairs; stop this broker, so that "
                            "the other one leads, and move {} out of the log directory",
                            first.value(), supply.end.value() - 1, partition_->log()->directory())};
    }
    return {0, fmt::format("no running replica has offsets {} to {}; start one that has them, "
                           "restore the file, or drop them with pabal cluster give-up {} {}",
                           first.value(), supply.end.value() - 1, partition_->topic_name(),
                           partition_->id().partition.value())};
}

io::Task<IoStatus> Healer::rewrite(Offset segment, BrokerId preferred) {
    auto prepared = partition_->writable_log()->prepare_rewrite(segment);
    if (!prepared.ok()) co_return prepared.error();
    log::SegmentRewrite* rewrite = prepared->get();
    const Instant deadline = partitions_->clock().now() + repair_timeout;
    const bool is_settled = co_await partition_->settle_below(rewrite->end(), deadline);
    if (!is_settled || !goes_on()) co_return interrupted();

    IoStatus status = co_await fill(rewrite, preferred);
    const std::function<IoStatus()> finish = [rewrite] { return rewrite->finish(); };
    if (status.ok()) status = co_await on_pool(finish);
    if (status.ok() && rewrite->has_given_up())
        status = co_await partition_->set_aside(segment, rewrite->end(), SetAside::given_up);
    if (status.ok()) {
        io::Turnstile::Pass pass(partition_->writers(), &partitions_->clock());
        co_await pass.admitted();
        status = goes_on() ? partition_->rewritten(*rewrite) : interrupted();
    }
    const std::function<IoStatus()> discard = [rewrite] { return rewrite->discard(); };
    if (status.ok()) co_return status;
    const IoStatus discarded = co_await on_pool(discard);
    static_cast<void>(discarded);  // Otherwise the next attempt or start removes the file.
    co_return status;
}

io::Task<IoStatus> Healer::fill(log::SegmentRewrite* rewrite, BrokerId preferred) {
    while (rewrite->next() < rewrite->end()) {
        const Offset first = rewrite->next();
        const Supply supply = co_await next_batches(first, rewrite->end(), preferred);
        if (!goes_on()) co_return interrupted();
        std::function<IoStatus()> write = [&] { return rewrite->append(supply.batches); };
        if (supply.kind == Supply::Kind::found && supply.batches.empty()) {
            rewrite->skip_to(supply.end);
        } else if (!rewrite->accepts(supply.batches)) {
            const bool may_have_copy =
                supply.kind == Supply::Kind::unknown || supply.kind == Supply::Kind::unreachable;
            if (may_have_copy || !partition_->gives_up(first)) co_return no_copy(first, supply);
            const Offset end = std::min(supply.end, *partition_->gives_up(first));
            partition_->logger().warning("giving up damaged records, as an operator has asked",
                                         {{"first_offset", first}, {"end_offset", end}});
            write = [rewrite, end] { return rewrite->give_up_to(end); };
        }
        IoStatus written = co_await on_pool(write);
        if (!written.ok()) co_return written;
    }
    co_return IoStatus();
}

io::Task<Healer::Supply> Healer::next_batches(Offset first, Offset end, BrokerId preferred) {
    if (preferred != no_broker) {
        Supply supply = co_await ask(preferred, first, end);
        if (supply.kind != Supply::Kind::lacking || !goes_on()) co_return supply;
        end = supply.end;
    }
    const log::PartitionLog* log = partition_->log();
    const std::optional<log::Damage> damage = log->damage_after(first);
    if (damage && damage->extent.first <= first) {
        const Offset damaged_end = std::min(end, damage->extent.end);
        co_return co_await ask_all(first, damaged_end);
    }
    const auto read = co_await partition_->read_log(first, end, repair_step_bytes);
    std::optional<Bytes> batches;
    if (read.ok()) batches = read->records.flatten();
    co_return Supply{batches ? Supply::Kind::found : Supply::Kind::unreachable,
                     batches.value_or(Bytes()), end};
}

io::Task<Healer::Supply> Healer::ask_all(Offset first, Offset end) {
    std::vector<BrokerId> replicas = partition_->leadership().replicas;
    std::erase(replicas, config_->node_id());
    std::ranges::partition(replicas, [this](BrokerId id) { return id == partition_->leader(); });
    Supply none{Supply::Kind::lacking, {}, end};
    for (const BrokerId replica : replicas) {
        Supply supply = co_await ask(replica, first, end);
        if (supply.kind == Supply::Kind::found || !goes_on()) co_return supply;
        none.kind = std::max(none.kind, supply.kind);
        none.end = std::min(none.end, supply.end);
    }
    co_return none;
}

io::Task<Healer::Supply> Healer::ask(BrokerId replica, Offset first, Offset end) {
    Supply supply{Supply::Kind::lacking, {}, end, replica};
    const metadata::BrokerImage* broker = partitions_->image()->broker(replica);
    const auto* endpoint = broker ? broker->endpoint(config_->inter_broker_listener()) : nullptr;
    if (!endpoint || broker->fenced) co_return supply;
    io::Address address{endpoint->host, endpoint->port};
    wire::FetchRequest request = repair_request(*partition_, first, end);
    const Instant deadline = partitions_->clock().now() + repair_timeout;
    const auto response = co_await peers_.call<wire::FetchResponse>(
        std::move(address), Purpose::repair, std::move(request), deadline, replica);
    if (!response.ok() || response->error_code != ErrorCode::none) {
        supply.kind = Supply::Kind::unreachable;
        co_return supply;
    }
    if (response->responses.empty() || response->responses[0].partitions.empty()) {
        supply.kind = Supply::Kind::unknown;
        co_return supply;
    }
    const auto& answer = response->responses[0].partitions[0];
    if (answer.error_code == ErrorCode::none) {
        supply.kind = Supply::Kind::found;
        if (answer.records) supply.batches = answer.records->flatten().value_or(Bytes());
        partitions_->count_repaired(supply.batches.size());
    } else if (answer.error_code == ErrorCode::kafka_storage_error) {
        supply.kind = Supply::Kind::unreachable;
    } else if (answer.error_code == ErrorCode::corrupt_message && response->damaged_end > first) {
        supply.end = std::min(end, response->damaged_end);
    }
    co_return supply;
}

io::Task<IoStatus> Healer::on_pool(std::function<IoStatus()> work) {
    IoStatus status = interrupted();
    const std::function<void()> job = [&] { status = work(); };
    co_await partitions_->ports().disk.run_in(io::DiskQueue::background, job);
    if (!goes_on()) co_return interrupted();
    co_return status;
}

}  // namespace pabal::runtime
