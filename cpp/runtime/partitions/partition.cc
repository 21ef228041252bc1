#include "runtime/partitions/partition.h"

#include <algorithm>

#include "base/log.h"
#include "base/probe.h"
#include "io/gate.h"
#include "io/ports.h"
#include "runtime/partitions/partition_context.h"
#include "runtime/partitions/pending_read.h"
#include "runtime/storage/partition_directory.h"

namespace pabal::runtime {

using replication::RequiredAcks;

Partition::Partition(PartitionContext* context, std::shared_ptr<const std::string> topic_name,
                     TopicPartition id, LogDirectory* directory, JournalWriter* journal,
                     std::shared_ptr<const TopicConfig> config)
    : context_(context),
      storage_(context->storage),
      topic_name_(std::move(topic_name)),
      id_(id),
      directory_(directory),
      journal_(journal),
      directory_name_(std::make_shared<const std::string>(
          partition_directory_name(*topic_name_, id.partition))),
      config_(std::move(config)),
      fitness_(context->broker_id) {}

Partition::~Partition() {
    ASSERT(waiters_.empty(), "all waits end before the partition is destroyed");
    ASSERT(waiting_.empty(), "no batch points into a request that has ended");
}

ErrorCode Partition::unavailable() const {
    if (log_) return ErrorCode::none;
    if (moved_away_) return ErrorCode::not_leader_or_follower;
    return deleted_ ? ErrorCode::unknown_topic_or_partition : ErrorCode::kafka_storage_error;
}

Offset Partition::last_stable_offset() const {
    return log_ ? log_->last_stable_offset(high_watermark()) : Offset(0);
}

// Invariant: read-committed-atomic.
Offset Partition::readable_end(replication::Isolation isolation) const {
    return isolation == replication::Isolation::read_committed ? last_stable_offset()
                                                               : high_watermark();
}

ErrorCode Partition::check_leads(LeaderEpoch current) const {
    if (!log_) return unavailable();
    return is_superseded_ ? ErrorCode::not_leader_or_follower : leader_->check_leads(current);
}

ErrorCode Partition::end_is_known() const {
    return leader_ && leader_->leads() && leader_->epoch_start() > leader_->high_watermark()
               ? ErrorCode::offset_not_available
               : ErrorCode::none;
}

std::optional<LeaderEpoch> Partition::latest_epoch() const {
    // Kafka's log has a new epoch from the start of the leadership, ours from its first batch.
    if (leads()) return leader_->epoch();
    return log_ ? log_->latest_epoch() : std::nullopt;
}

std::optional<replication::EpochEnd> Partition::end_of_epoch(LeaderEpoch epoch) const {
    if (!log_ || epoch < LeaderEpoch(0)) return std::nullopt;
    const Offset log_end = log_->log_end_offset();
    if (leads()) {
        if (epoch > leader_->epoch()) return std::nullopt;
        if (epoch == leader_->epoch()) return replication::EpochEnd{epoch, log_end};
        const auto latest = log_->latest_epoch();
        if (!latest) return replication::EpochEnd{epoch, log_end};
        if (epoch > *latest) return replication::EpochEnd{*latest, log_end};
    }
    const auto end = log_->end_of_epoch(epoch);
    if (!end) return std::nullopt;
    return replication::EpochEnd{end->epoch, end->end_offset};
}

ErrorCode Partition::may_append(RequiredAcks acks, log::AppendOrigin origin) const {
    if (!log_) return unavailable();
    if (is_superseded_) return ErrorCode::not_leader_or_follower;
    const metadata::TopicLink& link = config_->link;
    // Invariant: only-the-link-writes. The transactions of a sealed topic may still end.
    const bool refuses =
        origin == log::AppendOrigin::client ? link.refuses_writes() : link.is_copy();
    if (refuses && !SABOTAGED("copy-accepts-writes")) return ErrorCode::policy_violation;
    return awaits_reset_ ? ErrorCode::kafka_storage_error : leader_->prepare(acks);
}

bool Partition::has_open_transaction(ProducerId producer, ProducerEpoch epoch) const {
    if (!log_) return false;
    const auto known = log_->active_producer(producer);
    return known && known->epoch == epoch && known->transaction_start.has_value();
}

replication::LogBounds Partition::bounds() const {
    return {log_->log_start_offset(), log_->log_end_offset()};
}

void Partition::advance() {
    if (!leads()) return;
    const bool alone = leader_->followers().empty();
    const auto now = alone ? Instant() : storage_->ports->clock.now();
    const bool moved = leader_->appended(log_->log_end_offset(), committable_end(), now);
    if (!alone) changed(PartitionObserver::Interest::appended_records);
    if (moved) committed();
}

void Partition::committed() {
    if (!waiters_.empty()) wake(false);
    changed(PartitionObserver::Interest::committed_records);
}

bool Partition::satisfied(const Waiter& waiter) const {
    return waiter.committed <= high_watermark() && waiter.durable <= durable_end_ &&
           waiter.flushed <= log_->recovery_point() &&
           (!waiter.led_at || leader_->led_at(*waiter.led_at)) &&
           (waiter.low_watermark == Offset(0) || waiter.low_watermark <= low_watermark());
}

void Partition::wake(bool all) {
    std::erase_if(waiters_, [&](const Waiter& waiter) {
        if (!all && !satisfied(waiter)) return false;
        waiter.gate->open();
        return true;
    });
}

void Partition::changed(PartitionObserver::Interest what) {
    observers_.notify(what, context_->rack_aware);
}

void Partition::count_unflushed() {
    storage_->unflushed.update(this, log_ ? log_->unflushed_bytes() : 0,
                               config_->log.flush_milliseconds);
}

void Partition::want_isr_change() {
    if (context_->isr_change_due && !storage_->background.stopping())
        context_->isr_change_due(shared_from_this());
}

bool Partition::must_wait(const AppendOutcome& appended, RequiredAcks acks) const {
    if (appended.error != ErrorCode::none || acks == RequiredAcks::none) return false;
    if (SABOTAGED("acknowledges-before-the-sync")) return false;
    if (appended.awaits_flush) return true;
    if (SABOTAGED("acknowledges-before-the-high-watermark")) return false;
    // The high watermark of a later reign may cover other records.
    return acks == RequiredAcks::all && (appended.needs_confirmation || appended.reign != reign_ ||
                                         high_watermark() < appended.end_offset);
}

io::Task<ErrorCode> Partition::acknowledged(Offset end, bool awaits_flush, std::uint32_t reign,
                                            RequiredAcks acks, Instant deadline) {
    const auto self = shared_from_this();
    const bool all = acks == RequiredAcks::all;
    const Waiter waiter{all ? end : Offset(0), awaits_flush ? end : Offset(0), Offset(0), nullptr};
    const auto error = co_await wait_for(waiter, reign, deadline);
    if (awaits_flush && error == ErrorCode::none) ++storage_->traffic.durable_acknowledgements;
    if (error != ErrorCode::none || !all) co_return error;
    co_return leader_->enough_replicas();
}

io::Task<ErrorCode> Partition::confirm_leadership(std::uint32_t reign, Instant deadline) {
    const auto self = shared_from_this();
    if (SABOTAGED("former-leader-answers-duplicates")) co_return ErrorCode::none;
    leadership_doubted_ = storage_->ports->clock.now();
    leader_->await_fetches(*leadership_doubted_);
    changed(PartitionObserver::Interest::appended_records);  // Wakes the followers' fetches.
    const Waiter waiter{Offset(0), Offset(0), Offset(0), nullptr, Offset(0), leadership_doubted_};
    const auto error = co_await wait_for(waiter, reign, deadline);
    if (std::ranges::none_of(waiters_, [](const Waiter& each) { return each.led_at.has_value(); }))
        leadership_doubted_.reset();
    // Below min.insync.replicas, a replica that has left can be elected (KIP-966).
    co_return error == ErrorCode::none ? leader_->enough_replicas() : error;
}

io::Task<ErrorCode> Partition::wait_for(Waiter waiter, std::uint32_t reign, Instant deadline) {
    const auto self = shared_from_this();
    if (!log_) co_return unavailable();
    if (!leads() || reign != reign_) co_return ErrorCode::not_leader_or_follower;
    if (satisfied(waiter)) co_return ErrorCode::none;
    io::Gate gate(storage_->ports->clock);
    waiter.gate = &gate;
    waiters_.push_back(waiter);
    const bool in_time = co_await gate.opened(deadline);
    if (!in_time) {
        std::erase_if(waiters_, [&](const Waiter& other) { return other.gate == &gate; });
        co_return ErrorCode::request_timed_out;
    }
    if (!log_) co_return unavailable();
    if (!leads() || reign != reign_) co_return ErrorCode::not_leader_or_follower;
    co_return satisfied(waiter) ? ErrorCode::none : ErrorCode::kafka_storage_error;
}

ReadOutcome Partition::read(const replication::ReadPlace& place, replication::Isolation isolation,
                            std::int32_t max_bytes, bool at_least_one, replication::Reader reader,
                            std::shared_ptr<PendingRead>* pending) const {
    ReadOutcome outcome;
    outcome.error = unavailable();
    if (outcome.error != ErrorCode::none) return outcome;
    const Offset stable =
        SABOTAGED("reads-past-the-last-stable-offset") ? high_watermark() : last_stable_offset();
    auto readable = leader_->readable(place, isolation, bounds(), stable,
                                      end_of_epoch(place.last_fetched_epoch), reader);
    if (SABOTAGED("reads-past-the-high-watermark")) readable.bound = log_->log_end_offset();
    // Its index of aborted transactions may be wrong, and the leader has everything.
    if (!leads() && (log_->is_damaged() || is_incomplete()))
        readable.error = ErrorCode::not_leader_or_follower;
    if (is_superseded_) readable.error = ErrorCode::not_leader_or_follower;
    return read_up_to(readable, place.offset, isolation, max_bytes, at_least_one, pending);
}

bool Partition::throttled_as_follower() const {
    return config_->throttled_followers.holds(id_.partition, context_->broker_id);
}

ReadOutcome Partition::read_as_follower(const replication::ReadPlace& place,
                                        const replication::FollowerFetch& fetch, bool is_new,
                                        std::int32_t max_bytes, bool at_least_one,
                                        std::shared_ptr<PendingRead>* pending) {
    ReadOutcome outcome;
    outcome.error = unavailable();
    if (outcome.error != ErrorCode::none) return outcome;
    constexpr auto isolation = replication::Isolation::read_uncommitted;
    auto readable =
        leader_->readable(place, isolation, bounds(), Offset(0),
                          end_of_epoch(place.last_fetched_epoch), replication::Reader::follower);
    const bool follows = readable.error == ErrorCode::none && !readable.diverging;
    if (follows) leader_->followed(fetch);
    if (follows && is_new) readable.error = note_follower(fetch);
    // Producers wait for every follower that the high watermark waits for, so it is not throttled.
    auto& clock = storage_->ports->clock;
    const bool is_awaited = leader_->waits_for(fetch.follower, clock.now());
    const bool throttled =
        !is_awaited && config_->throttled_leaders.holds(id_.partition, context_->broker_id);
    const bool held_back = throttled && place.offset < readable.bound &&
                           context_->quotas->leader.exceeded(clock.now());
    if (held_back) readable.bound = place.offset;
    // A follower may have fallen behind because it refuses a damaged batch.
    const bool keeps_up = place.offset >= high_watermark() &&
                          std::ranges::count(leadership_.in_sync, fetch.follower) > 0;
    outcome = read_up_to(readable, place.offset, isolation, max_bytes, at_least_one, pending,
                         keeps_up ? log::Checks::unless_recent : log::Checks::all, is_awaited);
    outcome.throttled = throttled;
    outcome.held_back = held_back;
    if (leadership_doubted_ && follows) {
        outcome.awaits_next_fetch = leader_->may_have_left(fetch.follower, *leadership_doubted_);
        wake(false);
    }
    if (config_->log.compacted || compacted_end_)
        outcome.tombstones = {replicated_end(), tombstones_.intact_from()};
    return outcome;
}

ReadOutcome Partition::read_up_to(const replication::Readable& readable, Offset from,
                                  replication::Isolation isolation, std::int32_t max_bytes,
                                  bool at_least_one, std::shared_ptr<PendingRead>* pending,
                                  log::Checks checks, bool is_urgent) const {
    ReadOutcome outcome;
    outcome.error = readable.error;
    if (outcome.error != ErrorCode::none) return outcome;
    outcome.high_watermark = high_watermark();
    outcome.last_stable_offset = last_stable_offset();
    outcome.log_start_offset = log_->log_start_offset();
    outcome.readable_end = readable.bound;
    outcome.diverging = readable.diverging;
    if (outcome.diverging || from >= outcome.readable_end) return outcome;

    outcome.is_cut_short = true;
    if (pending && max_bytes <= 0 && !at_least_one) return outcome;  // The response is full.
    const auto begin = [&](std::unique_ptr<log::ReadAhead> ahead) {
        const Instant now = storage_->ports->clock.now();
        *pending = std::make_shared<PendingRead>(PendingRead{
            .from = from, .max_bytes = max_bytes, .since = now, .ahead = std::move(ahead)});
    };
    if (pending && *pending && !(*pending)->is_for(from, max_bytes)) pending->reset();
    if (pending && !*pending && !is_urgent) {
        const auto turn_bytes = static_cast<std::int64_t>(context_->turn.bytes());
        auto ahead = log_->plan_read_ahead(from, max_bytes, at_least_one, checks, turn_bytes);
        if (ahead) begin(std::move(ahead));
    }
    PendingRead* prepared = pending ? pending->get() : nullptr;
    outcome.awaits_disk = prepared && prepared->stage != PendingRead::Stage::finished;
    if (outcome.awaits_disk) return outcome;

    io::CacheMisses first_misses;
    io::CacheMisses* misses = prepared ? &prepared->misses : &first_misses;
    std::optional<io::CacheMisses::Scope> without_waiting;
    if (pending) without_waiting.emplace(misses);
    const Status read = read_records(from, isolation, max_bytes, at_least_one, checks,
                                     prepared ? prepared->ahead.get() : nullptr, &outcome);
    without_waiting.reset();
    if (misses->has_miss()) {
        REACHED("read-misses-the-page-cache");
        if (!prepared) {
            begin(log_->plan_read_ahead(from, max_bytes, at_least_one, log::Checks::all, 0));
            (*pending)->misses = std::move(first_misses);
        }
        (*pending)->stage = PendingRead::Stage::due;
        (*pending)->needs_disk = true;
        (*pending)->is_urgent = is_urgent;
        outcome.awaits_disk = true;
    } else if (!read.ok()) {
        outcome = {};
        outcome.error = read.error().code;
        if (outcome.error == ErrorCode::kafka_storage_error) check_disk();
        // Clients retry this error, by when another replica leads.
        if (outcome.error == ErrorCode::corrupt_message && !leadership_.has_one_copy)
            outcome.error = ErrorCode::kafka_storage_error;
    }
    return outcome;
}

// Changes `outcome` only if it succeeds.
Status Partition::read_records(Offset from, replication::Isolation isolation,
                               std::int32_t max_bytes, bool at_least_one, log::Checks checks,
                               const log::ReadAhead* ahead, ReadOutcome* outcome) const {
    const Offset bound = outcome->readable_end;
    PABAL_TRY_ASSIGN(auto found, log_->read(from, bound, max_bytes, at_least_one, checks, ahead));
    if (isolation == replication::Isolation::read_committed && !found.records.empty() &&
        !SABOTAGED("aborted-transactions-are-not-told")) {
        PABAL_TRY_ASSIGN(outcome->aborted_transactions, log_->aborted_transactions(from, bound));
    }
    outcome->records = std::move(found.records);
    outcome->is_cut_short = found.is_cut_short;
    load_bytes_ += batch_overhead_bytes;
    return {};
}

ErrorCode Partition::note_follower(const replication::FollowerFetch& fetch) {
    // A replica that has withdrawn goes on fetching, but nothing may wait for it.
    replication::FollowerFetch judged = fetch;
    if (std::ranges::count(leadership_.in_sync, fetch.follower) == 0)
        judged.eligible &= context_->has_its_directory(id_, fetch.follower);
    const auto fetched = leader_->fetched(judged, bounds(), storage_->ports->clock.now());
    if (fetched.error != ErrorCode::none) return fetched.error;
    if (fetched.high_watermark_moved) {
        committed();
    } else if (fetched.log_start_moved && !waiters_.empty()) {
        wake(false);
    }
    if (fetched.may_join) want_isr_change();
    return ErrorCode::none;
}

bool Partition::is_eligible(const replication::Follower& follower) const {
    return context_->is_eligible(follower.id, follower.broker_epoch) &&
           context_->has_its_directory(id_, follower.id);
}

void Partition::judge_followers() {
    if (!log_ || !leads() || leader_->followers().empty()) return;
    const auto eligible = [this](const replication::Follower& each) { return is_eligible(each); };
    if (leader_->judge(eligible, storage_->ports->clock.now())) committed();
    // DeleteRecords no longer waits for replicas that have died.
    if (!waiters_.empty()) wake(false);
    want_isr_change();
}

void Partition::check_followers() {
    if (awaits_reset_) complete_fail_over();
    if (leads() && !leader_->followers().empty()) want_isr_change();
}

std::optional<replication::IsrChange> Partition::next_isr_change() {
    if (!log_ || !leads()) return std::nullopt;
    if (auto change = leader_->recovered()) return change;
    const Instant now = storage_->ports->clock.now();
    if (auto change = leader_->expand(now)) return change;
    auto change = leader_->shrink(bounds(), now);
    if (change && syncs_each_record()) {
        sync_backlog();
        advance();  // The controller's answer must not commit what is only in memory.
    }
    return change;
}

void Partition::isr_answered(const replication::IsrChange& change,
                             const replication::IsrAnswer& answer) {
    if (!log_ || !leads()) return;
    if (leader_->answered(change, answer, storage_->ports->clock.now())) committed();
    leadership_ = leader_->leadership();
    if (leadership_doubted_) wake(false);
    // Other followers may have caught up meanwhile.
    if (answer.error == ErrorCode::none) want_isr_change();
}

BrokerId Partition::preferred_read_replica(std::string_view rack, Offset offset) const {
    if (rack.empty() || !log_ || !leads()) return no_broker;
    if (context_->rack_of(context_->broker_id) == rack) return no_broker;
    const replication::Follower* best = nullptr;
    for (const auto& follower : leader_->followers()) {
        // A replica that lags would delay its consumers.
        if (!follower.in_sync || !is_eligible(follower)) continue;
        if (follower.log_end < offset || follower.log_start > offset) continue;
        if (context_->rack_of(follower.id) != rack) continue;
        if (!best || follower.log_end > best->log_end) best = &follower;
    }
    return best ? best->id : no_broker;
}

void Partition::opened(std::unique_ptr<log::PartitionLog> log, Offset high_watermark) {
    ASSERT(!log_, "a partition has one log");
    WITNESS(log_taken(context_->broker_id, id_, context_->shard));
    log_ = std::move(log);
    ++log_generation_;
    tombstones_ = replication::Tombstones(log_->log_end_offset());
    flush_target_ = durable_end_ = log_->recovery_point();
    leader_.emplace(context_->broker_id, high_watermark, bounds(), context_->replica_lag_max);
    leader_->set_min_in_sync_replicas(config_->min_in_sync_replicas);
    saved_high_watermark_ = leader_->high_watermark();
    names_synced_ = log_->recovery_point() > Offset(0);
    begin_life();
    watch_log();
    report_findings({});
    lead(leadership_);
}

void Partition::lead(const replication::Leadership& leadership) {
    if (leadership.epoch < leadership_.epoch) return;
    if (leadership.epoch == leadership_.epoch &&
        leadership.partition_epoch < leadership_.partition_epoch)
        return;
    leadership_ = leadership;
    if (!log_) return;
    follow_successors();
    const bool led = leads();
    const bool is_new_epoch = leader_->lead(accepted_leadership(), bounds(), committable_end(),
                                            storage_->ports->clock.now());
    if (!leads()) copy_.reset();
    if (deleted_epoch_ && leads()) abort_transactions("an undeletion", *deleted_epoch_, 0);
    if (is_new_epoch) complete_fail_over();
    if (!log_) return;
    if (led && !leads()) ++reign_;
    wake(led && !leads());
    if (leads() || leadership_.ends_alone) sync_backlog();
    if (leads()) want_isr_change();
    context_->condition_changed(*this);
    changed();
}

void Partition::set_config(std::shared_ptr<const TopicConfig> config) {
    const auto earlier_consent = consent();
    const bool was_paused = config_->link.state == metadata::LinkState::paused;
    config_ = std::move(config);
    if (!config_->link.is_copy()) copy_.reset();
    // What the source agreed to before a pause may no longer hold.
    if (copy_ && was_paused && config_->link.state == metadata::LinkState::copying)
        copy_->failed("");
    if (copy_ && consent() != earlier_consent) copy_->reconsider();
    if (config_->link.is_copy()) awaits_reset_ = false;
    if (!log_) return;
    log_->set_config(config_->log);
    leader_->set_min_in_sync_replicas(config_->min_in_sync_replicas);
    sync_backlog();
    advance();
    count_unflushed();
}

void Partition::resign() {
    if (leads()) ++reign_;
    if (leader_) leader_->resign();
    wake(true);
    changed();
}

std::unique_ptr<log::PartitionLog> Partition::shut() {
    if (log_) WITNESS(log_released(context_->broker_id, id_));
    if (log_) log_->on_suspicion(nullptr);
    auto log = std::move(log_);
    resign();
    context_->condition_changed(*this);
    count_unflushed();
    return log;
}

JournalWriter* Partition::leave(bool moved_away) {
    deleted_ = true;
    moved_away_ = moved_away;
    const auto log = shut();
    storage_->checkpoints.remove(id_);
    if (journal_ && !moved_away) journal_->renew_soon();
    if (!journaled_) return nullptr;
    // The partition may return to this broker later, with an empty log.
    journal_->forget(id_, directory_name_);
    return journal_;
}

}  // namespace pabal::runtime
