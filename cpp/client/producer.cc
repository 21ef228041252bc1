#include "client/producer.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/crc32c.h"
#include "client/refusal.h"
#include "client/topic_recreation.h"
#include "record/record_batch.h"
#include "wire/init_producer_id.h"
#include "wire/produce.h"

namespace pabal::client {
namespace {

// Ends the error of a batch that a broker may have appended without acknowledging it.
constexpr const char* may_be_written = "; the records were sent, so they may have been written";

// Returns whether a batch may be in the log after an attempt that ended with this error. Brokers
// give the other errors before they append.
bool leaves_doubt(ErrorCode code) {
    switch (code) {
        case ErrorCode::network_exception:
        case ErrorCode::request_timed_out:
        case ErrorCode::broker_not_available:
        case ErrorCode::invalid_request:         // The response was malformed.
        case ErrorCode::not_leader_or_follower:  // It may have lost its lead after the append.
        case ErrorCode::not_enough_replicas_after_append:
        case ErrorCode::kafka_storage_error: return true;
        default: return false;
    }
}

std::string partition_name(const Batch& batch) {
    return *batch.lane->topic->name + "-" + std::to_string(batch.lane->partition.value());
}

std::vector<PartitionIndex> with_leader(const Brokers::Topic& topic) {
    std::vector<PartitionIndex> partitions;
    for (std::size_t index = 0; index < topic.partitions.size(); ++index) {
        if (topic.partitions[index].leader == no_broker) continue;
        partitions.emplace_back(static_cast<std::int32_t>(index));
    }
    return partitions;
}

}  // namespace

Producer::Producer(const io::Ports* ports, Prng random, Options options,
                   std::shared_ptr<RecordAccumulator> accumulator)
    : clock_(ports->clock),
      options_(std::move(options)),
      accumulator_(std::move(accumulator)),
      brokers_(ports, random.fork("brokers"), options_.brokers),
      tasks_(&clock_),
      metadata_(
          &clock_, &brokers_, &tasks_, [this] { return accumulator_->topic_names(); },
          std::bind_front(&Producer::metadata_refreshed, this)),
      timer_(&clock_, [this] { pump(); }) {
    if (options_.transactional_id.empty()) return;
    Transactions::Options transaction_options;
    transaction_options.transactional_id = options_.transactional_id;
    transaction_options.transaction_timeout = options_.transaction_timeout;
    transactions_.emplace(&brokers_, std::move(transaction_options));
}

Producer::~Producer() = default;

io::Task<void> Producer::stop() {
    stopping_ = true;
    timer_.stop();
    metadata_.stop();
    brokers_.close();
    co_await tasks_.ended();
    const Error closed{ErrorCode::network_exception,
                       brokers_.explain("the producer was closed before delivery")};
    for (auto& batch : take_waiting(Instant::never())) {
        Error error = closed;
        if (!is_transactional() && batch->may_be_written) error.message += may_be_written;
        accumulator_->fail(std::move(batch), std::move(error));
    }
    accumulator_->close(closed);
    co_await brokers_.stop();
}

void Producer::pump() {
    if (stopping_) return;
    // A request that fails immediately calls `pump` again before this call has returned.
    if (std::exchange(pumping_, true)) {
        timer_.wake_at(clock_.now());
        return;
    }
    expire();
    while (pump_once()) {
    }
    pumping_ = false;
    const Instant began = std::min(accumulator_->earliest(), [&] {
        Instant earliest = Instant::never();
        for (Lane* lane : retrying_) {
            if (!lane->retries.empty()) earliest = std::min(earliest, lane->retries.front()->began);
        }
        return earliest;
    }());
    if (began != Instant::never()) timer_.wake_at(began + options_.delivery_timeout);
}

// Sends one request to each leader that can take one. Returns false if nothing was sent.
bool Producer::pump_once() {
    follow_cluster();
    auto work = accumulator_->survey();
    if (work.metadata_requested) metadata_.request();
    if (work.metadata_missing) metadata_.retry();
    std::erase_if(retrying_, [](Lane* lane) { return lane->retries.empty(); });
    std::vector<Lane*> lanes = retrying_;
    for (Lane* lane : work.lanes) {
        if (lane->retries.empty()) lanes.push_back(lane);
    }
    if (!lanes.empty() && options_.idempotent && !ready_for_idempotence()) return false;
    if (!lanes.empty()) metadata_.retry_if_old();
    if (is_transactional() && !transaction_failed_) hold_back_until_added(&lanes);
    std::map<BrokerId, Draft> drafts;
    ++turn_;
    for (std::size_t index = 0; index < lanes.size(); ++index) {
        add(lanes[(turn_ + index) % lanes.size()], &drafts);
    }
    for (auto& [broker, draft] : drafts) send(std::move(draft));
    return !drafts.empty();
}

// Removes the lanes whose partitions are not part of the transaction yet, and has them added.
void Producer::hold_back_until_added(std::vector<Lane*>* lanes) {
    std::set<NamedPartition> missing;
    std::erase_if(*lanes, [&](const Lane* lane) {
        NamedPartition name{*lane->topic->name, lane->partition};
        if (!transactions_->must_add(name)) return false;
        missing.insert(std::move(name));
        return true;
    });
    if (!missing.empty() && !adding_partitions_)
        tasks_.start(add_to_transaction(std::move(missing)));
}

io::Task<void> Producer::add_to_transaction(std::set<NamedPartition> partitions) {
    adding_partitions_ = transaction_begun_ = true;
    const ProducerIdentity self{producer_id_, producer_epoch_};
    const Instant deadline =
        clock_.now() + std::min(options_.delivery_timeout, options_.transaction_timeout);
    Status added = co_await transactions_->add_partitions(self, std::move(partitions), deadline);
    adding_partitions_ = false;
    partitions_added_.notify_all();
    if (!added.ok()) fail_transaction(added.error());
    pump();
}

bool Producer::add(Lane* lane, std::map<BrokerId, Draft>* drafts) {
    const Instant now = clock_.now();
    if (transaction_failed_) {
        fail_lane(lane, {transaction_failed_->code, "not sent because the transaction failed: " +
                                                        transaction_failed_->message});
        return false;
    }
    if (lane->cluster_changes != cluster_changes_) {
        if (lane->in_flight > 0) return false;
        lane->cluster_changes = cluster_changes_;
        lane->producer_id = lane->acknowledged_id = no_producer_id;
        lane->restart_sequence = options_.idempotent;
    }
    if (lane->in_flight > 0 && lane->recovering) return false;
    if (lane->in_flight == 0) {
        lane->recovering = false;
        if (lane->restart_sequence) restart_sequences(lane);
        if (options_.idempotent && producer_id_ == no_producer_id) return false;
    }
    if (lane->not_before > now) {
        timer_.wake_at(lane->not_before);
        return false;
    }
    const auto metadata = brokers_.partition(*lane->topic->name, lane->partition);
    if (!metadata && brokers_.topic(*lane->topic->name)->error == ErrorCode::none) {
        fail_lane(lane, {ErrorCode::unknown_topic_or_partition,
                         "the topic was recreated with fewer partitions; send the records again"});
        return false;
    }
    if (!metadata || metadata->leader == no_broker) {
        const std::string& topic = *lane->topic->name;
        brokers_.note("topic " + topic, brokers_.leaderless({topic, lane->partition}));
        metadata_.retry();
        return false;
    }
    // Requests to the previous leader have to end first. Otherwise later batches could overtake
    // them.
    if (lane->in_flight > 0 && lane->sent_to != metadata->leader) return false;
    // A broker without state for this producer accepts any first sequence number. A new leader
    // could therefore reject the first of several batches and accept the next one. To prevent this,
    // the first batch has to be acknowledged before another one is sent.
    if (options_.idempotent && lane->in_flight > 0 && lane->acknowledged_id != producer_id_)
        return false;
    Link* link = link_to(metadata->leader);
    // A connection that this pass has chosen already must stay.
    const bool is_chosen = drafts->contains(metadata->leader);
    if (!is_chosen &&
        (!link->channel || !link->channel->keep_unless_idle(options_.brokers.max_idle))) {
        link->channel.reset();
        if (link->connecting) return false;
        if (link->not_before > now) {
            timer_.wake_at(link->not_before);
            return false;
        }
        link->connecting = true;
        tasks_.start(connect(link));
        if (!link->channel) return false;
    }
    if (link->in_flight >= options_.max_in_flight) return false;
    Draft& draft = (*drafts)[metadata->leader];
    draft.link = link;
    if (draft.size_bytes >= options_.max_request_size) return false;
    std::unique_ptr<Batch> batch;
    if (!lane->retries.empty()) {
        batch = std::move(lane->retries.front());
        lane->retries.pop_front();
    } else {
        Instant due = Instant::never();
        batch = accumulator_->pull(lane, now, &due);
        if (!batch) {
            if (due != Instant::never()) timer_.wake_at(due);
            if (draft.batches.empty()) drafts->erase(metadata->leader);
            return false;
        }
    }
    draft.size_bytes += batch->size_bytes;
    draft.batches.push_back(std::move(batch));
    ++lane->in_flight;
    lane->sent_to = metadata->leader;
    return true;
}

Producer::Link* Producer::link_to(BrokerId broker) {
    auto& link = links_[broker];
    if (!link) {
        link = std::make_unique<Link>();
        link->broker = broker;
    }
    return link.get();
}

bool Producer::ready_for_idempotence() {
    if (producer_id_ != no_producer_id) return true;
    // With a transactional id, `init_transactions` provides the producer id.
    if (requesting_producer_id_ || is_transactional()) return transaction_failed_.has_value();
    if (producer_id_not_before_ > clock_.now()) {
        timer_.wake_at(producer_id_not_before_);
        return false;
    }
    requesting_producer_id_ = true;
    tasks_.start(init_producer_id());
    return false;
}

// Gives the producer id up when another cluster has taken the addresses. That cluster assigns the
// same id to another producer, and would take these batches for its duplicates.
void Producer::follow_cluster() {
    if (cluster_changes_ == brokers_.cluster_changes()) return;
    cluster_changes_ = brokers_.cluster_changes();
    options_.brokers.outages->events().warn(
        "another cluster has replaced the one that this producer has sent its records to");
    if (is_transactional() && producer_id_ != no_producer_id) {
        transaction_failed_ = Error{ErrorCode::producer_fenced,
                                    "another cluster has replaced the one that this producer "
                                    "began with; create a new producer"};
    }
    producer_id_ = no_producer_id;
}

// Moves the partition to a producer epoch whose sequence numbers start at zero (KIP-360). This is
// needed after a batch was lost, because its sequence numbers are missing.
void Producer::restart_sequences(Lane* lane) {
    lane->restart_sequence = false;
    if (lane->producer_id == producer_id_ && lane->producer_epoch == producer_epoch_) {
        if (producer_epoch_.value() == INT16_MAX) {
            producer_id_ = no_producer_id;  // The next pump requests a new one.
            lane->producer_id = no_producer_id;
        } else {
            producer_epoch_ = ProducerEpoch(static_cast<std::int16_t>(producer_epoch_.value() + 1));
        }
    }
    if (producer_id_ != no_producer_id) {
        lane->producer_id = producer_id_;
        lane->producer_epoch = producer_epoch_;
        lane->next_sequence = 0;
    }
    for (auto& batch : lane->retries) batch->base_sequence = record::no_sequence;
}

// Returns the header and the records of a batch that is about to be sent.
Rope Producer::seal(Batch* batch) {
    Lane* lane = batch->lane;
    if (!batch->sealed) {
        const Bytes content(std::move(batch->content));
        const Bytes records = content.slice(0, batch->size_bytes);
        if (options_.compression == record::Compression::none) {
            batch->records = records;
        } else {
            std::vector<std::uint8_t> compressed;
            codecs_.compress(options_.compression, options_.compression_level, records, compressed);
            batch->records = Bytes::copy_of(ByteView(compressed));
        }
        batch->sealed = true;
    }
    if (options_.idempotent && batch->base_sequence == record::no_sequence) {
        // The end of a transaction may bring a new epoch, whose sequence numbers start at zero.
        const bool is_new = is_transactional() && (lane->producer_id != producer_id_ ||
                                                   lane->producer_epoch != producer_epoch_);
        if (lane->producer_id == no_producer_id || is_new) {
            lane->producer_id = producer_id_;
            lane->producer_epoch = producer_epoch_;
            lane->next_sequence = 0;
        }
        batch->producer_id = lane->producer_id;
        batch->producer_epoch = lane->producer_epoch;
        batch->base_sequence = lane->next_sequence;
        lane->next_sequence = record::sequence_after(lane->next_sequence, batch->record_count);
    }
    Buffer header(record::header_size);
    std::uint8_t* at = header.data();
    const std::size_t size = record::header_size + batch->records.size();
    store_big_endian(at + record::base_offset_position, std::int64_t{0});
    store_big_endian(at + record::batch_length_position,
                     static_cast<std::int32_t>(size - record::log_overhead));
    store_big_endian(at + record::leader_epoch_position, no_leader_epoch.value());
    store_big_endian(at + record::magic_position, record::magic_v2);
    auto attributes = static_cast<std::int16_t>(options_.compression);
    if (is_transactional()) attributes |= record::transactional_bit;
    store_big_endian(at + record::attributes_position, attributes);
    store_big_endian(at + record::last_offset_delta_position, batch->record_count - 1);
    store_big_endian(at + record::base_timestamp_position, batch->base_timestamp);
    store_big_endian(at + record::max_timestamp_position, batch->max_timestamp);
    store_big_endian(at + record::producer_id_position, batch->producer_id.value());
    store_big_endian(at + record::producer_epoch_position, batch->producer_epoch.value());
    store_big_endian(at + record::base_sequence_position, batch->base_sequence);
    store_big_endian(at + record::record_count_position, batch->record_count);
    const std::uint32_t crc =
        crc32c(crc32c(header.view().subspan(record::attributes_position)), batch->records);
    store_big_endian(at + record::crc_position, crc);
    Rope rope{Bytes(std::move(header))};
    rope.append(batch->records);
    return rope;
}

void Producer::send(Draft draft) {
    std::vector<Rope> records;
    transaction_begun_ = is_transactional();
    for (auto& batch : draft.batches) {
        ++batch->attempts;
        records.push_back(seal(batch.get()));
    }
    ++draft.link->in_flight;
    tasks_.start(deliver(draft.link, std::move(draft.batches), std::move(records)));
}

io::Task<void> Producer::deliver(Link* link, std::vector<std::unique_ptr<Batch>> batches,
                                 std::vector<Rope> records) {
    InVersions<wire::ProduceRequest> request;
    request.acks = options_.acks;
    if (is_transactional()) {
        request.transactional_id = options_.transactional_id;
        request.usable = transactions_->produce_versions();
    }
    request.timeout_ms =
        static_cast<std::int32_t>(options_.brokers.request_timeout.to_milliseconds());
    // The request groups partitions by topic. `batches` keep their order.
    std::vector<std::size_t> order(batches.size());
    for (std::size_t index = 0; index < order.size(); ++index) order[index] = index;
    std::stable_sort(order.begin(), order.end(), [&](std::size_t a, std::size_t b) {
        return *batches[a]->lane->topic->name < *batches[b]->lane->topic->name;
    });
    for (const std::size_t index : order) {
        const Lane& lane = *batches[index]->lane;
        const std::string& name = *lane.topic->name;
        if (request.topic_data.empty() || request.topic_data.back().name != name) {
            auto& topic = request.topic_data.emplace_back();
            topic.name = name;
            topic.topic_id = brokers_.topic_id(name);
        }
        batches[index]->topic_id = request.topic_data.back().topic_id;
        auto& data = request.topic_data.back().partition_data.emplace_back();
        data.index = lane.partition;
        data.records = std::move(records[index]);
    }
    const std::shared_ptr<Channel> channel = link->channel;
    const Instant deadline = clock_.now() + options_.brokers.request_timeout;
    if (options_.acks == 0) {
        const Status accepted = channel->send(request);
        const Status written = co_await channel->written(deadline);
        --link->in_flight;
        for (auto& batch : batches) {
            --batch->lane->in_flight;
            if (!accepted.ok()) {
                refused(std::move(batch), accepted.error(), false);
            } else if (!written.ok()) {  // It may have arrived, so it is not sent again.
                accumulator_->fail(std::move(batch), written.error());
            } else {
                accumulator_->complete(std::move(batch), -1, WallTime{});
            }
        }
        pump();
        co_return;
    }
    auto response = co_await channel->call<wire::ProduceResponse>(std::move(request), deadline);
    --link->in_flight;
    for (auto& batch : batches) --batch->lane->in_flight;
    if (response.ok()) {
        answered(link->broker, *response, std::move(batches));
    } else {
        const Error error = brokers_.unanswered(link->broker, response.error());
        for (auto& batch : batches) refused(std::move(batch), error, false);
    }
    pump();
}

void Producer::answered(BrokerId broker, wire::ProduceResponse& response,
                        std::vector<std::unique_ptr<Batch>> batches) {
    for (auto& node : response.node_endpoints) {
        brokers_.learn(node.node_id, std::move(node.host), node.port);
    }
    for (auto& topic : response.responses) {
        for (auto& partition : topic.partition_responses) {
            const auto found = std::find_if(batches.begin(), batches.end(), [&](const auto& batch) {
                if (!batch || batch->lane->partition != partition.index) return false;
                return topic.name.empty() ? topic.topic_id == batch->topic_id
                                          : topic.name == *batch->lane->topic->name;
            });
            if (found == batches.end()) continue;
            auto batch = std::move(*found);
            const ErrorCode code = partition.error_code;
            if (code == ErrorCode::none || code == ErrorCode::duplicate_sequence_number) {
                const bool has_offset = code == ErrorCode::none;
                batch->lane->acknowledged_id = batch->producer_id;
                accumulator_->complete(std::move(batch),
                                       has_offset ? partition.base_offset.value() : -1,
                                       WallTime{partition.log_append_time_ms});
                continue;
            }
            const bool leader_known = brokers_.update_leader(
                *batch->lane->topic->name, partition.index, partition.current_leader.leader_id,
                partition.current_leader.leader_epoch);
            std::string message = partition.error_message.value_or("");
            if (message.empty() && (code == ErrorCode::not_enough_replicas ||
                                    code == ErrorCode::not_enough_replicas_after_append)) {
                message =
                    "fewer replicas are in sync than min.insync.replicas requires; start the "
                    "missing brokers, or lower that setting of the topic";
            }
            if (is_retriable(code)) {
                const Error error =
                    brokers_.answered(broker, partition_name(*batch), code, message);
                brokers_.note("topic " + *batch->lane->topic->name, error);
                message = error.message;
            }
            if (message.empty())
                message = refusal_text(code, "WRITE",
                                       code == ErrorCode::topic_authorization_failed
                                           ? *batch->lane->topic->name
                                           : options_.transactional_id);
            refused(std::move(batch), Error{code, std::move(message)}, leader_known);
        }
    }
    for (auto& batch : batches) {
        if (!batch) continue;
        refused(std::move(batch),
                Error{ErrorCode::unknown_server_error,
                      "the broker's response does not mention the batch"},
                false);
    }
}

void Producer::refused(std::unique_ptr<Batch> batch, Error error, bool leader_known) {
    Lane* lane = batch->lane;
    if (leaves_doubt(error.code)) batch->may_be_written = true;
    if (error.code == ErrorCode::message_too_large && batch->record_count > 1 && !stopping_) {
        return split(std::move(batch));
    }
    if (leader_may_have_moved(error.code) && !leader_known) metadata_.request();
    // A recreated topic has no state for this producer.
    if (error.code == ErrorCode::unknown_topic_id ||
        error.code == ErrorCode::unknown_topic_or_partition)
        lane->acknowledged_id = no_producer_id;
    // INVALID_REQUEST means that the response was malformed. Its connection is closed by now.
    bool should_retry = may_succeed_later(error.code) || error.code == ErrorCode::invalid_request;
    if (options_.idempotent) {
        if (error.code == ErrorCode::out_of_order_sequence_number) {
            // An earlier batch is missing. If it is not going to be sent again, the sequence
            // numbers start anew (KIP-360); a transaction has to be aborted for that.
            const bool earlier_is_retried = lane->recovering || lane->restart_sequence;
            should_retry = earlier_is_retried || !is_transactional();
            if (should_retry && !earlier_is_retried) lane->restart_sequence = true;
        }
        const bool is_unknown = error.code == ErrorCode::unknown_producer_id ||
                                error.code == ErrorCode::invalid_producer_epoch ||
                                error.code == ErrorCode::invalid_producer_id_mapping;
        if (is_unknown && is_transactional() && error.code != ErrorCode::unknown_producer_id) {
            // Another producer uses the transactional id now, or the transaction has timed out.
            error.code = ErrorCode::producer_fenced;
            error.message = error_message(error.code);
        } else if (is_unknown && !is_transactional()) {
            // The broker has no state for this producer any more, or knows a later epoch of it.
            lane->restart_sequence = true;
            should_retry = true;
        }
    }
    if (should_retry && !stopping_) {
        retry(std::move(batch), std::move(error), leader_known);
    } else {
        give_up(std::move(batch), std::move(error));
    }
}

void Producer::retry(std::unique_ptr<Batch> batch, Error error, bool at_once) {
    const Instant now = clock_.now();
    if (batch->attempts > options_.retries) {
        error.message = partition_name(*batch) + ": not delivered after " +
                        std::to_string(batch->attempts) + " attempts: " + error.message;
        return give_up(std::move(batch), std::move(error));
    }
    Lane* lane = batch->lane;
    if (!at_once) lane->not_before = now + brokers_.backoff(batch->attempts);
    batch->last_error = std::move(error);
    queue_retry(std::move(batch));
    if (lane->in_flight == 0 && lane->restart_sequence) restart_sequences(lane);
    timer_.wake_at(at_once ? now : lane->not_before);
}

// Splits a batch that is too large for the broker. This does not count as a retry (KIP-126).
void Producer::split(std::unique_ptr<Batch> batch) {
    Bytes records = batch->records;
    if (options_.compression != record::Compression::none) {
        auto inflated = codecs_.decompress(options_.compression, records, batch->size_bytes);
        ASSERT(inflated.ok(), "records that were compressed here can be decompressed");
        records = std::move(*inflated);
    }
    for (auto& half : accumulator_->split(std::move(batch), records)) queue_retry(std::move(half));
    timer_.wake_at(clock_.now());
}

// Queues a batch to be sent again, in its original order. The lane sends nothing until all its
// requests in flight have ended.
void Producer::queue_retry(std::unique_ptr<Batch> batch) {
    Lane* lane = batch->lane;
    lane->recovering = true;
    if (std::find(retrying_.begin(), retrying_.end(), lane) == retrying_.end()) {
        retrying_.push_back(lane);
    }
    const auto place = [](const Batch& one) { return std::tuple(one.id, one.first_index); };
    const auto later =
        std::find_if(lane->retries.begin(), lane->retries.end(),
                     [&](const auto& other) { return place(*other) > place(*batch); });
    lane->retries.insert(later, std::move(batch));
}

void Producer::give_up(std::unique_ptr<Batch> batch, Error error) {
    Lane* lane = batch->lane;
    if (is_transactional()) {
        fail_transaction(error);
    } else if (options_.idempotent && batch->base_sequence != record::no_sequence) {
        lane->restart_sequence = true;
        lane->recovering = true;
        if (lane->in_flight == 0) restart_sequences(lane);
    }
    if (error.message.find(partition_name(*batch)) == std::string::npos) {
        error.message =
            partition_name(*batch) + ": " +
            (error.message.empty() ? std::string(error_message(error.code)) : error.message);
    }
    if (!is_transactional() && batch->may_be_written) error.message += may_be_written;
    // The commit of a transaction raises its failures, and `close` those that it causes.
    if (!is_transactional() && !stopping_) {
        options_.brokers.outages->events().warn("records were not delivered: " + error.message);
    }
    accumulator_->fail(std::move(batch), std::move(error));
}

// Marks the transaction as failed: it can only be aborted, and the rest of it is not sent.
void Producer::fail_transaction(const Error& error) {
    if (transaction_failed_) return;
    transaction_failed_ = error;
    timer_.wake_at(clock_.now());
}

void Producer::fail_lane(Lane* lane, const Error& error) {
    for (auto& batch : std::exchange(lane->retries, {})) give_up(std::move(batch), error);
    Instant due = Instant::never();
    while (auto batch = accumulator_->pull(lane, clock_.now(), &due))
        give_up(std::move(batch), error);
    if (due != Instant::never()) timer_.wake_at(due);
}

// Runs `call` after the earlier ones, whose retries could otherwise hit a later transaction.
io::Task<Status> Producer::in_turn(io::Task<Status> call, Instant deadline) {
    const auto own = calls_.insert(calls_.end(), deadline);
    while (own != calls_.begin() && clock_.now() < deadline) {
        co_await call_ended_.wait(&clock_, deadline);
    }
    Status status;
    if (own == calls_.begin()) {
        auto ended = co_await call;
        status = std::move(ended);
    } else {
        status = Error{ErrorCode::request_timed_out,
                       brokers_.explain("an interrupted call is still waiting for the coordinator "
                                        "of transactional id " +
                                        options_.transactional_id)};
    }
    calls_.erase(own);
    call_ended_.notify_all();
    co_return status;
}

io::Task<Status> Producer::init_transactions(Duration timeout) {
    const Instant deadline = clock_.now() + timeout;
    return in_turn(send_init(deadline), deadline);
}

io::Task<Status> Producer::send_init(Instant deadline) {
    auto identity = co_await transactions_->init(deadline);
    if (!identity.ok()) co_return identity.error();
    producer_id_ = identity->id;
    producer_epoch_ = identity->epoch;
    co_return Status();
}

io::Task<Status> Producer::send_positions(GroupPositions positions, Duration timeout) {
    if (transaction_failed_) co_return *transaction_failed_;
    const Instant deadline = clock_.now() + timeout;
    const ProducerIdentity self{producer_id_, producer_epoch_};
    transaction_begun_ = true;
    const bool follows = positions.follows_generations;
    Status sent = co_await transactions_->send_positions(self, std::move(positions), deadline);
    if (sent.ok() || (follows && sent.error().code == ErrorCode::illegal_generation))
        co_return sent;
    // If the caller was interrupted and has aborted, the next transaction is open by now.
    if (self.id == producer_id_ && self.epoch == producer_epoch_) fail_transaction(sent.error());
    co_return sent;
}

namespace {

io::Task<void> report_end(io::Task<Status> call, std::function<void(Status)> done) {
    Status ended = co_await call;
    done(std::move(ended));
}

}  // namespace

void Producer::carry_out(io::Task<Status> call, std::function<void(Status)> done) {
    tasks_.start(report_end(std::move(call), std::move(done)));
}

void Producer::give_transaction_up() {
    fail_transaction({ErrorCode::transaction_abortable, "the application is aborting it"});
    pump();
}

io::Task<Status> Producer::end_transaction(bool commit, Duration timeout, bool is_repeated) {
    const Instant deadline = clock_.now() + timeout;
    return in_turn(send_end(commit, is_repeated, deadline), deadline);
}

io::Task<Status> Producer::send_end(bool commit, bool is_repeated, Instant deadline) {
    if (is_repeated && !transaction_begun_ && !transaction_failed_ && commit != was_committed_) {
        co_return Error{ErrorCode::invalid_txn_state, was_committed_
                                                          ? "the transaction was committed"
                                                          : "the transaction was aborted"};
    }
    if (transaction_failed_ && ((commit && !commit_unanswered_) || producer_id_ == no_producer_id))
        co_return *transaction_failed_;
    if (transaction_begun_) {
        const ProducerIdentity self{producer_id_, producer_epoch_};
        if (adding_partitions_) co_await partitions_added_.wait(&clock_, deadline);
        if (adding_partitions_) {
            co_return Error{ErrorCode::request_timed_out,
                            brokers_.explain("cannot end the transaction yet: its coordinator has "
                                             "not added its partitions")};
        }
        auto next = co_await transactions_->end(self, commit, deadline);
        if (!next.ok()) {
            if (commit) {
                fail_transaction(next.error());
                commit_unanswered_ = may_succeed_later(next.error().code);
            }
            co_return next.error();
        }
        producer_id_ = next->id;
        producer_epoch_ = next->epoch;
    }
    was_committed_ = commit;
    transaction_begun_ = commit_unanswered_ = false;
    transaction_failed_.reset();
    co_return Status();
}

// Returns the batches that were started at or before `instant` and are not in flight.
std::vector<std::unique_ptr<Batch>> Producer::take_waiting(Instant instant) {
    std::vector<std::unique_ptr<Batch>> batches = accumulator_->take_begun_before(instant);
    for (Lane* lane : retrying_) {
        while (!lane->retries.empty() && lane->retries.front()->began <= instant) {
            batches.push_back(std::move(lane->retries.front()));
            lane->retries.pop_front();
        }
    }
    return batches;
}

// Fails batches that are older than delivery.timeout.ms. Batches in flight are left alone until
// their request ends.
void Producer::expire() {
    for (auto& batch : take_waiting(clock_.now() + (Duration() - options_.delivery_timeout))) {
        Error error{ErrorCode::request_timed_out,
                    partition_name(*batch) + ": delivery timed out after " +
                        std::to_string(options_.delivery_timeout.to_milliseconds()) +
                        " ms (delivery.timeout.ms): " + why_undelivered(*batch)};
        give_up(std::move(batch), std::move(error));
    }
}

std::string Producer::why_undelivered(const Batch& batch) const {
    const NamedPartition name{*batch.lane->topic->name, batch.lane->partition};
    const auto metadata = brokers_.partition(name.topic, name.partition);
    const BrokerId leader = metadata ? metadata->leader : no_broker;
    if (leader != no_broker) {
        // This is newer than the batch's own error.
        if (auto error = options_.brokers.outages->of(leader, clock_.now())) return error->message;
    }
    if (!batch.last_error.message.empty()) return batch.last_error.message;
    if (leader == no_broker) return brokers_.leaderless(name).message;
    const auto address = brokers_.addresses().find(leader);
    return brokers_.explain(
        "no request could be sent to the leader, broker " + std::to_string(leader.value()) +
        (address == brokers_.addresses().end() ? "" : " at " + io::text(address->second)));
}

io::Task<void> Producer::connect(Link* link) {
    auto opened = co_await brokers_.channel(link->broker, Purpose::data);
    link->connecting = false;
    if (opened.ok()) {
        link->channel = std::move(*opened);
        link->failures = 0;
    } else {
        ++link->failures;
        link->not_before = clock_.now() + brokers_.backoff(link->failures);
        metadata_.request();
        if (rpc::is_login_failure(opened.error().code))
            for (auto& batch : take_waiting(Instant::never()))
                give_up(std::move(batch), opened.error());
    }
    timer_.wake_at(clock_.now());
}

void Producer::metadata_refreshed(const std::vector<std::string>& topics, const Status& status) {
    if (stopping_) return;
    for (const auto& name : topics) {
        const auto* topic = brokers_.topic(name);
        const ErrorCode code = topic != nullptr ? topic->error : ErrorCode::none;
        if (!status.ok()) {
            accumulator_->set_error(name, status.error());
        } else if (topic != nullptr && code == ErrorCode::none && !topic->partitions.empty()) {
            accumulator_->set_partitions(name, topic->partitions.size(), with_leader(*topic));
        } else {
            accumulator_->set_error(name, Error{code, refusal_text(code, "WRITE", name)});
        }
    }
    // By now, a deleted topic is listed only if a record waits for it.
    for (const auto& name : accumulator_->topic_names()) {
        if (status.ok()) tasks_.start(recreate_if_deleted(&brokers_, name, Instant::never()));
    }
    pump();
}

io::Task<void> Producer::init_producer_id() {
    wire::InitProducerIdRequest request;
    request.transaction_timeout_ms = INT32_MAX;
    auto response = co_await brokers_.call_any<wire::InitProducerIdResponse>(
        std::move(request), options_.brokers.request_timeout);
    requesting_producer_id_ = false;
    if (response.ok() && response->error_code == ErrorCode::none) {
        producer_id_ = response->producer_id;
        producer_epoch_ = response->producer_epoch;
        producer_id_failures_ = 0;
    } else {
        ++producer_id_failures_;
        producer_id_not_before_ = clock_.now() + brokers_.backoff(producer_id_failures_);
        Error error = response.ok()
                          ? Error{response->error_code,
                                  refusal_text(response->error_code,
                                               "WRITE on any topic, nor for IDEMPOTENT_WRITE", "")}
                          : response.error();
        error.message =
            "cannot get a producer id, which enable_idempotence needs: " + error.message;
        if (may_succeed_later(error.code)) {
            brokers_.note("producer id", error);
        } else {
            for (auto& batch : take_waiting(Instant::never())) give_up(std::move(batch), error);
        }
    }
    if (!stopping_) pump();
}

}  // namespace pabal::client
