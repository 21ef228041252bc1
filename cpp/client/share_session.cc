#include "client/share_session.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "client/interruption.h"
#include "client/log_truncation.h"
#include "client/record_cursor.h"
#include "client/refusal.h"
#include "wire/share_acknowledge.h"

namespace pabal::client {
namespace {

// Version 2 has exact limits on the number of records (KIP-1206) and renewals (KIP-1222).
constexpr wire::VersionRange with_record_limit{2, INT16_MAX};
constexpr std::int8_t record_limit_mode = 1;
constexpr std::int32_t closing_epoch = -1;

// Returns the entry of a topic in a list to which the partitions are added in order.
template <class Topic>
Topic& topic_entry(std::vector<Topic>* topics, TopicId id) {
    if (topics->empty() || topics->back().topic_id != id) topics->emplace_back().topic_id = id;
    return topics->back();
}

template <class Topic>
void add_share_partition(std::vector<Topic>* topics, const TopicPartition& partition,
                         const std::vector<HeldRecords::Run>& runs) {
    auto& entry = topic_entry(topics, partition.topic).partitions.emplace_back();
    entry.partition_index = partition.partition;
    for (const HeldRecords::Run& run : runs) {
        entry.acknowledgement_batches.push_back({run.first,
                                                 run.last,
                                                 {static_cast<std::int8_t>(run.type)},
                                                 run.terms.delay_ms,
                                                 run.terms.is_unstarted});
    }
}

bool has_renewal(const HeldRecords::Runs& runs) {
    return std::ranges::any_of(runs, [](const auto& partition) {
        return std::ranges::count(partition.second, Acknowledgement::renew,
                                  &HeldRecords::Run::type) > 0;
    });
}

// Walks the records of decoded batches.
class RecordWalk {
public:
    explicit RecordWalk(const BatchDecoder::Batches* batches) : batches_(*batches) {}

    // Returns the next record with an offset from `first` to `last`, and that offset.
    std::optional<std::pair<Offset, FetchedSlice>> next(Offset first, Offset last) {
        for (; index_ < batches_.size(); ++index_, at_ = 0) {
            const std::shared_ptr<FetchedBatch>& batch = batches_[index_];
            RecordCursor cursor({batch, at_, batch->records.size()});
            while (!cursor.at_end()) {
                const Offset offset(cursor.next().offset);
                if (offset > last) return std::nullopt;
                const auto end = static_cast<std::size_t>(cursor.at() - batch->records.data());
                const std::size_t begin = std::exchange(at_, end);
                if (offset >= first) return std::pair(offset, FetchedSlice{batch, begin, end, 1});
            }
        }
        return std::nullopt;
    }

private:
    const BatchDecoder::Batches& batches_;
    std::size_t index_ = 0;
    std::size_t at_ = 0;  // The start of the next record in that batch.
};

}  // namespace

ShareSession::ShareSession(Context* context, BrokerId broker)
    : context_(*context), broker_(broker), held_(context->records, context->longest_hold) {}

void ShareSession::fetch(Partitions partitions, std::size_t count, Duration wait) {
    if (channel_ && !channel_->is_open()) {
        reset({ErrorCode::network_exception, "the connection to its broker was closed"});
    }
    // Held records need their session, and their acknowledgement makes the leader write.
    if (std::exchange(has_member_left_, false) && held_.empty()) epoch_ = 0;
    HeldRecords::Runs runs = held_.take_due(context_.clock->now());
    // A fetch reads each partition that it names, and acquires nothing if it renews a lock.
    const bool fits = !has_renewal(runs) && std::ranges::all_of(runs, [&](const auto& one) {
        return partitions->contains(one.first);
    });
    asked_count_ = fits ? count : 0;
    expected_at_ = context_.clock->now() + wait;
    context_.tasks->start(run(fits ? send_fetch(std::move(partitions), wait, std::move(runs))
                                   : send_acknowledgements(std::move(runs), epoch_)));
}

void ShareSession::acknowledge() {
    const Instant now = context_.clock->now();
    if (held_.next_due() > now) return;
    HeldRecords::Runs runs = held_.take_due(now);
    if (!runs.empty()) context_.tasks->start(run(send_acknowledgements(std::move(runs), epoch_)));
}

void ShareSession::interrupt() {
    if (std::exchange(may_interrupt_, false)) context_.tasks->start(send_interruption());
}

io::Task<void> ShareSession::send_interruption() {
    const std::shared_ptr<Channel> channel = channel_;
    // The fetch before it has a deadline, which closes the connection.
    auto ignored =
        co_await channel->call<wire::ApiVersionsResponse>(interruption(), Instant::never());
    static_cast<void>(ignored);
}

io::Task<void> ShareSession::close() {
    if (epoch_ == 0) co_return;
    HeldRecords::Runs none;
    auto closed = co_await send_acknowledgements(std::move(none), closing_epoch);
    static_cast<void>(closed);  // Closing the connection has the same effect.
}

io::Task<void> ShareSession::run(io::Task<Status> request) {
    is_busy_ = true;
    const Status status = co_await request;
    is_busy_ = false;
    asked_count_ = 0;
    if (status.ok()) {
        failures_ = 0;
    } else {
        const Error& error = status.error();
        reset(error);
        not_before_ = context_.clock->now() + context_.brokers->short_backoff(++failures_);
        const Partitions failed = std::exchange(partitions_, std::make_shared<PartitionSet>());
        for (const TopicPartition& partition : *failed) context_.partition_failed(partition, error);
    }
    context_.ended();
}

void ShareSession::reset(const Error& error) {
    if (channel_) std::exchange(channel_, nullptr)->fail(error);
    held_.lose_all(error.message);
    epoch_ = 0;
    is_dry_ = true;
}

wire::ShareFetchRequest ShareSession::fetch_request(const Partitions& partitions, Duration wait,
                                                    const HeldRecords::Runs& runs) const {
    wire::ShareFetchRequest request;
    request.group_id = context_.group_id;
    request.member_id = context_.member_id;
    request.share_session_epoch = epoch_;
    request.max_wait_ms = static_cast<std::int32_t>(wait.to_milliseconds());
    request.min_bytes = 1;
    request.max_bytes = context_.max_bytes;
    request.max_records = static_cast<std::int32_t>(std::min<std::size_t>(asked_count_, INT32_MAX));
    request.batch_size = request.max_records;
    request.share_acquire_mode = record_limit_mode;
    request.is_extended = true;
    if (epoch_ != 0 && partitions == partitions_) {
        for (const auto& [partition, due] : runs) {
            add_share_partition(&request.topics, partition, due);
        }
        return request;
    }
    for (const TopicPartition& partition : *partitions) {
        if (const auto found = runs.find(partition); found != runs.end()) {
            add_share_partition(&request.topics, partition, found->second);
        } else if (epoch_ == 0 || !partitions_->contains(partition)) {
            add_share_partition(&request.topics, partition, {});
        }
    }
    for (const TopicPartition& partition : *partitions_) {
        if (epoch_ == 0 || partitions->contains(partition)) continue;
        topic_entry(&request.forgotten_topics_data, partition.topic)
            .partitions.push_back(partition.partition);
    }
    return request;
}

template <class Response, class Take>
Status ShareSession::take_response(Result<Response>& response, HeldRecords::Runs* runs, Take take) {
    Brokers& brokers = *context_.brokers;
    if (!response.ok()) return brokers.unanswered(broker_, response.error());
    if (const ErrorCode code = response->error_code; code != ErrorCode::none) {
        return not_authorized(code, "READ", context_.group_id)
            .value_or(brokers.answered(broker_, "group " + context_.group_id, code,
                                       response->error_message.value_or("")));
    }
    epoch_ = epoch_ == INT32_MAX ? 1 : epoch_ + 1;
    if (response->acquisition_lock_timeout_ms > 0) {
        held_.set_lock_duration(Duration::milliseconds(response->acquisition_lock_timeout_ms));
    }
    for (auto& endpoint : response->node_endpoints) {
        brokers.learn(endpoint.node_id, std::move(endpoint.host), endpoint.port);
    }
    for (auto& topic : response->responses) {
        const Brokers::Topic* known = brokers.topic(topic.topic_id);
        for (auto& data : topic.partitions) {
            const NamedPartition name{known ? known->name : "", data.partition_index};
            take({topic.topic_id, data.partition_index}, name, data);
        }
    }
    const Error omitted{ErrorCode::invalid_request, "the broker's response omits its partition"};
    for (const auto& [partition, sent] : *runs) {
        held_.answered(partition, omitted, context_.clock->now());
    }
    return {};
}

io::Task<Status> ShareSession::send_fetch(Partitions partitions, Duration wait,
                                          HeldRecords::Runs runs) {
    Brokers& brokers = *context_.brokers;
    InVersions<wire::ShareFetchRequest> request{fetch_request(partitions, wait, runs)};
    request.usable = with_record_limit;
    partitions_ = std::move(partitions);
    if (!channel_) {
        auto opened = co_await brokers.channel(broker_, Purpose::data);
        if (!opened.ok()) co_return opened.error();
        channel_ = *opened;
    }
    const std::shared_ptr<Channel> channel = channel_;
    may_interrupt_ = wait > Duration();
    auto response = co_await channel->call<wire::ShareFetchResponse>(
        std::move(request), context_.clock->now() + wait + brokers.options().request_timeout);
    may_interrupt_ = false;
    expected_at_ = context_.clock->now();
    is_dry_ = true;
    if (response.ok() && epoch_ == 0) is_extended_ = response->is_extended;
    const auto take = [&](const TopicPartition& partition, const NamedPartition& name, auto& data) {
        if (runs.erase(partition) > 0) {
            held_.answered(
                partition,
                status_of(name, data.acknowledge_error_code, data.acknowledge_error_message),
                context_.clock->now());
        }
        if (data.deleted_count > 0) {
            context_.records->warn(fmt::format(
                "unfinished jobs of group {} were deleted from {}: {}; raise the topic's "
                "retention, or work the jobs off sooner",
                context_.group_id, text(name), data.deleted_count));
        }
        const Status fetched = status_of(name, data.error_code, data.error_message);
        if (fetched.ok()) return take_records(partition, name, data);
        const auto& leader = data.current_leader;
        const bool has_moved = leader_may_have_moved(data.error_code) &&
                               brokers.update_leader(name.topic, name.partition, leader.leader_id,
                                                     leader.leader_epoch);
        if (!has_moved) context_.partition_failed(partition, fetched.error());
    };
    co_return take_response(response, &runs, take);
}

io::Task<Status> ShareSession::send_acknowledgements(HeldRecords::Runs runs, std::int32_t epoch) {
    InVersions<wire::ShareAcknowledgeRequest> request;
    request.usable = with_record_limit;
    request.group_id = context_.group_id;
    request.member_id = context_.member_id;
    request.share_session_epoch = epoch;
    request.is_renew_ack = has_renewal(runs);
    for (const auto& [partition, sent] : runs) {
        add_share_partition(&request.topics, partition, sent);
    }
    const std::shared_ptr<Channel> channel = channel_;
    auto response = co_await channel->call<wire::ShareAcknowledgeResponse>(
        std::move(request), context_.clock->now() + context_.brokers->options().request_timeout);
    const auto take = [&](const TopicPartition& partition, const NamedPartition& name, auto& data) {
        if (runs.erase(partition) == 0) return;
        held_.answered(partition, status_of(name, data.error_code, data.error_message),
                       context_.clock->now());
    };
    co_return take_response(response, &runs, take);
}

Status ShareSession::status_of(const NamedPartition& name, ErrorCode code,
                               const std::optional<std::string>& message) const {
    if (code == ErrorCode::none) return {};
    if (code == ErrorCode::invalid_record_state) {
        return Error{code, "its lock has expired, or its partition has a new leader"};
    }
    if (code == log_truncation) {
        return Error{code, fmt::format("group {} in {}: {}", context_.group_id, text(name),
                                       message.value_or(""))};
    }
    return not_authorized(code, "READ", name.topic)
        .value_or(context_.brokers->answered(broker_, text(name), code, message.value_or("")));
}

// A response may have whole batches, of which only the acquired offsets are this member's. Acquired
// offsets without a record belong to control batches, or were compacted.
void ShareSession::take_records(const TopicPartition& partition, const NamedPartition& name,
                                wire::ShareFetchResponse::PartitionData& data) {
    if (data.acquired_records.empty()) return;
    is_dry_ = false;
    std::ranges::sort(data.acquired_records, {}, [](const auto& one) { return one.first_offset; });
    Assigned source;
    source.topic = std::make_shared<const std::string>(name.topic);
    source.partition = name.partition;
    wire::FetchResponse::PartitionData fetched;
    fetched.records = std::move(data.records);
    auto decoded = context_.decoder->decode(
        source, data.acquired_records.front().first_offset.value(), fetched);
    if (!decoded.ok()) context_.records->warn("cannot read " + decoded.error().message);
    // The name is unknown if the topic was replaced during the fetch.
    const bool is_readable = decoded.ok() && !name.topic.empty();
    const auto batches = is_readable ? std::move(*decoded) : BatchDecoder::Batches();
    const Offset read_end(batches.empty() ? 0 : batches.back()->next_offset);
    const Instant now = context_.clock->now();
    context_.acquired_at = now;
    const auto give_back = [&](Offset first, Offset end, Acknowledgement type) {
        if (first < end) held_.add(partition, {first, end - 1, type}, now);
    };
    RecordWalk walk(&batches);
    std::vector<AcquiredRecord> records;
    for (const auto& range : data.acquired_records) {
        Offset next = range.first_offset;
        const Offset last = std::min(range.last_offset, Offset(INT64_MAX - 1));
        while (auto found = walk.next(next, last)) {
            const Offset offset = found->first;
            give_back(std::exchange(next, offset + 1), offset, Acknowledgement::gap);
            Receipt receipt{broker_, partition, offset, ++context_.last_serial, source.topic};
            if (is_extended_) receipt.was_abandoned = range.was_abandoned;
            context_.delivered(receipt);
            held_.add(receipt, now);
            records.push_back({std::move(receipt), std::move(found->second), range.delivery_count});
        }
        // Offsets that could not be read may have records, so they use up a try instead.
        give_back(next, std::min(last + 1, read_end), Acknowledgement::gap);
        give_back(std::max(next, read_end), last + 1, Acknowledgement::release);
    }
    context_.records->deliver(std::move(records));
}

}  // namespace pabal::client
