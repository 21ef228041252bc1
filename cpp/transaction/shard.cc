#include "transaction/shard.h"

#include <algorithm>

#include "base/assert.h"
#include "base/mistake.h"
#include "base/probe.h"

namespace pabal::transaction {
namespace {

// Kafka marks a two-phase commit by this timeout. Only its producer may end it (KIP-939).
constexpr std::int32_t two_phase_timeout_ms = INT32_MAX;

constexpr int first_end_version_with_bump = 5;
constexpr Duration overdue_pause = Duration::milliseconds(100);

ProducerEpoch epoch_after(ProducerEpoch epoch) {
    CHECK_STATE(epoch.value() < INT16_MAX, "one epoch is left for fencing");
    return ProducerEpoch(static_cast<std::int16_t>(epoch.value() + 1));
}

bool is_exhausted(ProducerEpoch epoch) {
    Transaction transaction;
    transaction.producer_epoch = epoch;
    return transaction.is_epoch_exhausted();
}

// Such an epoch is never given to a producer, because it could not be fenced.
bool is_for_fencing(ProducerEpoch epoch) {
    return epoch.value() == INT16_MAX;
}

bool is_open(State state) {
    return state == State::ongoing || is_prepared(state);
}

// Records do not hold the last epoch, but an end that has bumped the epoch implies it (KIP-890).
ProducerEpoch implied_last_epoch(const Transaction& transaction) {
    const bool bumped = transaction.state != State::empty && transaction.state != State::ongoing &&
                        transaction.client_transaction_version >= version_with_epoch_bump;
    if (!bumped) return no_producer_epoch;
    return ProducerEpoch(static_cast<std::int16_t>(transaction.producer_epoch.value() - 1));
}

bool holds(const Partitions& all, const Partitions& some) {
    for (const auto& [topic, partitions] : some) {
        const auto found = all.find(topic);
        if (found == all.end() || !std::includes(found->second.begin(), found->second.end(),
                                                 partitions.begin(), partitions.end()))
            return false;
    }
    return true;
}

}  // namespace

const Transaction* Shard::find(const std::string& transactional_id) const {
    const auto found = transactions_.find(transactional_id);
    return found == transactions_.end() ? nullptr : &found->second.transaction;
}

void Shard::set(const std::string& transactional_id, Transaction next, Moment moment) {
    Entry& entry = transactions_[transactional_id];
    entry.transaction = std::move(next);
    Instant due = Instant::never();
    const bool times_out = entry.transaction.timeout_ms != two_phase_timeout_ms;
    if (entry.transaction.state == State::ongoing && times_out) {
        const std::int64_t ends = entry.transaction.start_timestamp + entry.transaction.timeout_ms;
        // The clock of the previous coordinator may have been far ahead.
        const std::int64_t left = std::clamp<std::int64_t>(
            ends - moment.wall.milliseconds + 1, 0, std::int64_t{entry.transaction.timeout_ms} + 1);
        // A transaction that has timed out is tried again after a pause if its end cannot be
        // written.
        due = moment.now + (left > 0 ? Duration::milliseconds(left) : overdue_pause);
    }
    if (due == entry.armed) return;
    if (entry.armed != Instant::never()) timers_.erase({entry.armed, transactional_id});
    entry.armed = due;
    if (due != Instant::never()) timers_.emplace(due, transactional_id);
}

void Shard::write(const std::string& transactional_id, Transaction next, Moment moment,
                  Effects* effects) {
    next.last_update_timestamp = moment.wall.milliseconds;
    // As in Kafka: the producer id before this record, which is mostly the same.
    if (const Transaction* current = find(transactional_id)) {
        const bool same_epoch = current->producer_id == next.producer_id &&
                                current->producer_epoch == next.producer_epoch;
        if (!same_epoch || current->state != next.state)
            next.previous_producer_id = current->producer_id;
    } else {
        next.previous_producer_id = next.producer_id;
    }
    effects->records.push_back(transaction_record(transactional_id, next, transaction_version_));
    set(transactional_id, std::move(next), moment);
}

// --- loading

Status Shard::replay(const record::KeyValue& record, Moment moment) {
    PABAL_TRY_ASSIGN(auto parsed, parse_transaction_record(record.key, record.value));
    if (!parsed) return Status();
    if (parsed->transaction) {
        parsed->transaction->last_producer_epoch = implied_last_epoch(*parsed->transaction);
        set(parsed->transactional_id, std::move(*parsed->transaction), moment);
    } else {
        evict(parsed->transactional_id);
    }
    return Status();
}

Markers Shard::markers_of(const std::string& transactional_id,
                          const Transaction& transaction) const {
    Markers markers;
    markers.producer = {transactional_id, transaction.producer_id, transaction.producer_epoch};
    markers.commit = transaction.state == State::prepare_commit;
    markers.transaction_version = transaction.client_transaction_version;
    markers.partitions = transaction.partitions;
    return markers;
}

void Shard::loaded(Effects* effects) const {
    for (const auto& [id, entry] : transactions_) {
        if (!is_prepared(entry.transaction.state)) continue;
        REACHED("transaction-ends-after-its-coordinator-moved");
        if (SABOTAGED("markers-are-forgotten-at-load")) continue;
        effects->markers.push_back(markers_of(id, entry.transaction));
    }
}

// --- eviction

std::vector<std::string> Shard::ids() const {
    std::vector<std::string> all;
    for (const auto& [id, entry] : transactions_) all.push_back(id);
    return all;
}

std::optional<std::size_t> Shard::idle_bytes(const std::string& transactional_id) const {
    const Transaction* current = find(transactional_id);
    if (!current) return 0;
    if (is_open(current->state) || current->last_producer_epoch != implied_last_epoch(*current))
        return std::nullopt;
    constexpr std::size_t key_and_links_bytes = 80;
    return key_and_links_bytes + sizeof(Entry) + transactional_id.size();
}

bool Shard::evict(const std::string& transactional_id) {
    const auto removed = transactions_.extract(transactional_id);
    if (removed) timers_.erase({removed.mapped().armed, transactional_id});
    return !removed.empty();
}

void Shard::adopt(Shard* other) {
    if (transactions_.empty()) transactions_.swap(other->transactions_);
    transactions_.merge(other->transactions_);
    ASSERT(other->transactions_.empty(), "a transactional id is in one shard at a time");
    timers_.merge(other->timers_);
}

record::KeyValue Shard::snapshot(const std::string& transactional_id) const {
    return transaction_record(transactional_id, *must_exist(find(transactional_id)),
                              version_with_epoch_bump);
}

// --- producers

bool Shard::needs_producer_id(const std::string& transactional_id) const {
    const Transaction* current = find(transactional_id);
    return !current || current->is_epoch_exhausted();
}

bool Shard::is_ending(const std::string& transactional_id) const {
    const Transaction* current = find(transactional_id);
    return current && is_prepared(current->state);
}

wire::InitProducerIdResponse Shard::init_producer_id(const wire::InitProducerIdRequest& request,
                                                     std::optional<ProducerId> fresh, Moment moment,
                                                     Effects* effects) {
    wire::InitProducerIdResponse response;
    response.producer_epoch = no_producer_epoch;
    const auto refuse = [&](ErrorCode error) {
        response.error_code = error;
        return response;
    };
    const std::string& id = *request.transactional_id;
    if (id.empty()) return refuse(ErrorCode::invalid_request);
    if (request.transaction_timeout_ms <= 0 ||
        request.transaction_timeout_ms > settings_->max_timeout_ms)
        return refuse(ErrorCode::invalid_transaction_timeout);
    // KIP-360: after an error, the producer continues with its previous id.
    const bool goes_on = request.producer_id != no_producer_id;
    const ProducerEpoch had = request.producer_epoch;
    Transaction next;
    if (const Transaction* current = find(id)) {
        if (is_prepared(current->state)) return refuse(ErrorCode::concurrent_transactions);
        const bool is_retry_of_rotation =
            request.producer_id == current->previous_producer_id && is_exhausted(had);
        if (goes_on && request.producer_id != current->producer_id && !is_retry_of_rotation)
            return refuse(ErrorCode::producer_fenced);
        const bool is_current = !goes_on || had == current->producer_epoch;
        const bool is_retry = goes_on && had == current->last_producer_epoch;
        if (!is_current && !is_retry) return refuse(ErrorCode::producer_fenced);
        if (current->state == State::ongoing) {
            // Its producer has stopped or given up, so its transaction is aborted first.
            REACHED("producer-is-fenced-by-another");
            fence(id, moment, effects);
            return refuse(ErrorCode::concurrent_transactions);
        }
        next = *current;
        const bool rotates =
            is_current ? current->is_epoch_exhausted() : is_for_fencing(current->producer_epoch);
        if (rotates) {
            CHECK_STATE(fresh, "a new producer id is available when one is needed");
            next.producer_id = *fresh;
            next.producer_epoch = ProducerEpoch(0);
            next.last_producer_epoch = goes_on ? had : no_producer_epoch;
        } else if (!is_current) {
            // A retry of an earlier request gets the same response.
        } else {
            if (!SABOTAGED("producer-epoch-is-given-twice"))
                next.producer_epoch = epoch_after(current->producer_epoch);
            next.last_producer_epoch = goes_on ? current->producer_epoch : no_producer_epoch;
        }
    } else {
        CHECK_STATE(fresh, "a new producer id is available when one is needed");
        next.producer_id = *fresh;
        next.producer_epoch = ProducerEpoch(0);
    }
    next.state = State::empty;
    next.timeout_ms = std::min(request.transaction_timeout_ms, two_phase_timeout_ms - 1);
    next.partitions.clear();
    next.start_timestamp = -1;
    response.producer_id = next.producer_id;
    response.producer_epoch = next.producer_epoch;
    write(id, std::move(next), moment, effects);
    return response;
}

// Fences the producer with a new epoch before its transaction is aborted. No producer ever gets
// that epoch.
void Shard::fence(const std::string& transactional_id, Moment moment, Effects* effects) {
    Transaction next = *must_exist(find(transactional_id));
    const bool bumps = transaction_version_ >= version_with_epoch_bump;
    next.last_producer_epoch = bumps ? next.producer_epoch : no_producer_epoch;
    // Earlier versions of pabal and Kafka let a transaction begin in the last epoch.
    if (!is_for_fencing(next.producer_epoch))
        next.producer_epoch = epoch_after(next.producer_epoch);
    next.next_producer_id = no_producer_id;
    next.client_transaction_version = bumps ? transaction_version_ : std::int16_t{0};
    begin_end(transactional_id, std::move(next), false, moment, effects);
}

// --- transactions

ErrorCode Shard::add_partitions(const Producer& producer, const Partitions& partitions,
                                std::int16_t client_transaction_version, Moment moment,
                                Effects* effects) {
    if (producer.transactional_id.empty()) return ErrorCode::invalid_request;
    const Transaction* current = find(producer.transactional_id);
    if (!current) return ErrorCode::invalid_producer_id_mapping;
    // Checked first: a producer that gets a new id at the end of a transaction can use it only
    // after that end is complete.
    if (is_prepared(current->state)) return ErrorCode::concurrent_transactions;
    if (current->producer_id != producer.id) return ErrorCode::invalid_producer_id_mapping;
    if (current->producer_epoch != producer.epoch || is_for_fencing(producer.epoch))
        return ErrorCode::producer_fenced;
    if (current->state == State::ongoing && holds(current->partitions, partitions))
        return ErrorCode::none;
    Transaction next = *current;
    if (current->state != State::ongoing) {
        next.start_timestamp = moment.wall.milliseconds;
        next.partitions.clear();
    }
    next.state = State::ongoing;
    next.client_transaction_version = client_transaction_version;
    for (const auto& [topic, added] : partitions)
        next.partitions[topic].insert(added.begin(), added.end());
    write(producer.transactional_id, std::move(next), moment, effects);
    return ErrorCode::none;
}

ErrorCode Shard::verify(const Producer& producer, const std::string& topic,
                        PartitionIndex partition) const {
    if (producer.transactional_id.empty()) return ErrorCode::invalid_request;
    const Transaction* current = find(producer.transactional_id);
    if (!current || current->producer_id != producer.id)
        return ErrorCode::invalid_producer_id_mapping;
    if (current->producer_epoch != producer.epoch) return ErrorCode::producer_fenced;
    if (is_prepared(current->state)) return ErrorCode::concurrent_transactions;
    const auto found = current->partitions.find(topic);
    const bool takes_part = current->state == State::ongoing &&
                            found != current->partitions.end() && found->second.contains(partition);
    return takes_part ? ErrorCode::none : ErrorCode::transaction_abortable;
}

wire::EndTxnResponse Shard::end(const wire::EndTxnRequest& request, int version,
                                std::optional<ProducerId> fresh, Moment moment, Effects* effects) {
    wire::EndTxnResponse response;
    const auto refuse = [&](ErrorCode error) {
        response.error_code = error;
        return response;
    };
    const std::string& id = request.transactional_id;
    if (id.empty()) return refuse(ErrorCode::invalid_request);
    const Transaction* current = find(id);
    if (!current) return refuse(ErrorCode::invalid_producer_id_mapping);

    const bool bumps = version >= first_end_version_with_bump;
    // Checked first: the producer gets its next epoch or id before this end is complete, and may
    // already want to end another transaction with it.
    if (bumps && is_prepared(current->state)) return refuse(ErrorCode::concurrent_transactions);
    // If the response was lost, the client repeats the request with its previous epoch or id.
    const bool is_retry_of_bump =
        bumps && current->client_transaction_version >= version_with_epoch_bump &&
        request.producer_epoch.value() + 1 == current->producer_epoch.value();
    const bool is_retry_of_rotation =
        bumps && current->previous_producer_id == request.producer_id &&
        is_exhausted(request.producer_epoch) && current->producer_epoch == ProducerEpoch(0);
    const bool is_retry = is_retry_of_bump || is_retry_of_rotation;
    if (current->producer_id != request.producer_id && !is_retry_of_rotation)
        return refuse(ErrorCode::invalid_producer_id_mapping);
    const bool is_current = current->producer_epoch == request.producer_epoch &&
                            current->producer_id == request.producer_id;
    const bool may_be_retry =
        bumps && current->state != State::empty && current->state != State::ongoing && is_retry;
    if ((!is_current && !may_be_retry) || is_for_fencing(request.producer_epoch))
        return refuse(ErrorCode::producer_fenced);

    const bool is_again = bumps ? may_be_retry : true;  // If the state confirms it.
    // With KIP-890, a producer may abort a transaction without partitions.
    const bool may_abort_nothing = bumps && !request.committed && !may_be_retry;
    const auto respond = [&](const Transaction& transaction) {
        const bool rotates = transaction.next_producer_id != no_producer_id;
        response.producer_id = rotates ? transaction.next_producer_id : transaction.producer_id;
        response.producer_epoch = rotates ? ProducerEpoch(0) : transaction.producer_epoch;
        return response;
    };
    switch (current->state) {
        case State::ongoing: break;
        case State::empty:
            if (may_abort_nothing) break;
            return refuse(ErrorCode::invalid_txn_state);
        case State::prepare_commit:
        case State::prepare_abort: return refuse(ErrorCode::concurrent_transactions);
        case State::complete_commit:
        case State::complete_abort:
            if (is_again && request.committed == (current->state == State::complete_commit)) {
                // The coordinator's own abort has used up the epochs, and the producer goes on.
                if (is_for_fencing(current->producer_epoch)) {
                    Transaction rotated = *current;
                    rotated.producer_id = *must_exist(fresh);
                    rotated.producer_epoch = ProducerEpoch(0);
                    write(id, std::move(rotated), moment, effects);
                }
                return respond(*current);
            }
            if (may_abort_nothing) break;
            return refuse(ErrorCode::invalid_txn_state);
        case State::dead:
        case State::prepare_epoch_fence: CHECK_STATE(false, "no record holds this state");
    }
    Transaction next = *current;
    next.client_transaction_version = bumps ? version_with_epoch_bump : std::int16_t{0};
    if (current->state != State::ongoing) {
        next.partitions.clear();
        next.start_timestamp = moment.wall.milliseconds;
    }
    if (bumps) {
        if (current->is_epoch_exhausted()) {
            CHECK_STATE(fresh, "a new producer id is available when one is needed");
            REACHED("producer-gets-another-id");
            next.next_producer_id = *fresh;
        }
        next.last_producer_epoch = current->producer_epoch;
        next.producer_epoch = epoch_after(current->producer_epoch);
    }
    respond(next);
    begin_end(id, std::move(next), request.committed, moment, effects);
    return response;
}

void Shard::begin_end(const std::string& transactional_id, Transaction next, bool commit,
                      Moment moment, Effects* effects) {
    next.state = commit ? State::prepare_commit : State::prepare_abort;
    write(transactional_id, std::move(next), moment, effects);
    const Transaction& begun = *must_exist(find(transactional_id));
    const bool is_marked = begun.partitions.empty();
    if (!is_marked) effects->markers.push_back(markers_of(transactional_id, begun));
    if (is_marked || SABOTAGED("completes-before-the-markers"))
        complete(transactional_id, moment, effects);
}

void Shard::complete(const std::string& transactional_id, Moment moment, Effects* effects) {
    Transaction next = *must_exist(find(transactional_id));
    next.state =
        next.state == State::prepare_commit ? State::complete_commit : State::complete_abort;
    if (next.next_producer_id != no_producer_id) {
        next.producer_id = next.next_producer_id;
        next.producer_epoch = ProducerEpoch(0);
        next.next_producer_id = no_producer_id;
    }
    next.partitions.clear();
    write(transactional_id, std::move(next), moment, effects);
}

void Shard::marked(const Markers& markers, Moment moment, Effects* effects) {
    const Transaction* current = find(markers.producer.transactional_id);
    if (!current || !is_prepared(current->state) || current->producer_id != markers.producer.id ||
        current->producer_epoch != markers.producer.epoch)
        return;
    complete(markers.producer.transactional_id, moment, effects);
}

// --- what operators see

wire::DescribeTransactionsResponse::TransactionState Shard::describe(
    const std::string& transactional_id) const {
    wire::DescribeTransactionsResponse::TransactionState described;
    described.transactional_id = transactional_id;
    const Transaction* current = find(transactional_id);
    if (transactional_id.empty()) {
        described.error_code = ErrorCode::invalid_request;
    } else if (!current) {
        described.error_code = ErrorCode::transactional_id_not_found;
    } else {
        described.transaction_state = state_name(current->state);
        described.transaction_timeout_ms = current->timeout_ms;
        described.transaction_start_time_ms = current->start_timestamp;
        described.producer_id = current->producer_id;
        described.producer_epoch = current->producer_epoch;
        for (const auto& [topic, partitions] : current->partitions) {
            auto& each = described.topics.emplace_back();
            each.topic = topic;
            each.partitions.assign(partitions.begin(), partitions.end());
        }
    }
    return described;
}

void Shard::list(const Filter& filter, Moment moment,
                 std::vector<wire::ListTransactionsResponse::TransactionState>* listed) const {
    for (const auto& [id, entry] : transactions_) {
        const Transaction& each = entry.transaction;
        if (!filter.states.empty() && !filter.states.contains(each.state)) continue;
        if (!filter.producer_ids.empty() && !filter.producer_ids.contains(each.producer_id))
            continue;
        if (filter.longer_than_ms >= 0 &&
            moment.wall.milliseconds - each.start_timestamp <= filter.longer_than_ms)
            continue;
        auto& described = listed->emplace_back();
        described.transactional_id = id;
        described.producer_id = each.producer_id;
        described.transaction_state = state_name(each.state);
    }
}

// --- time

bool Shard::has_expired(const std::string& transactional_id, Moment moment) const {
    const std::int64_t limit =
        moment.wall.milliseconds - settings_->id_expiration.to_milliseconds();
    const Transaction* current = find(transactional_id);
    return current && !is_open(current->state) && current->last_update_timestamp <= limit;
}

void Shard::expire(const std::string& transactional_id, Moment moment, Effects* effects) {
    if (!has_expired(transactional_id, moment)) return;
    effects->records.push_back(transaction_tombstone(transactional_id));
    transactions_.erase(transactional_id);
}

void Shard::expire_ids(Moment moment, Effects* effects) {
    for (const std::string& id : ids()) expire(id, moment, effects);
}

Instant Shard::deadline() const {
    return timers_.empty() ? Instant::never() : timers_.begin()->first;
}

void Shard::elapsed(Moment moment, Effects* effects) {
    while (!timers_.empty() && timers_.begin()->first <= moment.now) {
        REACHED("transaction-lasts-too-long");
        const std::string id = timers_.begin()->second;
        fence(id, moment, effects);
    }
}

ErrorCode Shard::time_out(const std::string& transactional_id, Moment moment, Effects* effects) {
    const Transaction* current = find(transactional_id);
    if (!current || current->state != State::ongoing) return ErrorCode::invalid_txn_state;
    fence(transactional_id, moment, effects);
    return ErrorCode::none;
}

}  // namespace pabal::transaction
