#include "client/consumer.h"

#include <algorithm>

#include <fmt/format.h>
#include "client/log_truncation.h"
#include "client/refusal.h"
#include "client/topic_recreation.h"
#include "wire/list_offsets.h"
#include "wire/offset_for_leader_epoch.h"

namespace pabal::client {
namespace {

// The first wait of a fetch that leaves out a full or paused partition, which the poller may soon
// want again. The wait grows while that does not happen.
constexpr Duration crowded_wait = Duration::milliseconds(5);
// How long a resumed partition may wait for a running fetch, to keep the connection.
constexpr Duration longest_resume_delay = Duration::milliseconds(500);
// Each further part of a response costs a walk over its earlier batches.
constexpr std::size_t smallest_unpacked_bytes = 256 << 10;
// With a very short metadata.max.age.ms, the preferred replica still has to get a fetch.
constexpr Duration shortest_preference = Duration::seconds(1);

// For clusters that are being upgraded and have no topic ids yet.
constexpr wire::VersionRange fetch_by_name{0, 12};
constexpr wire::VersionRange fetch_with_epoch{12, INT16_MAX};

// Returns the leader epoch of the record before the next fetch, if that record was seen. A link
// cuts a log within one leader epoch, so each fetch has the leader confirm it.
LeaderEpoch epoch_to_confirm(const Assigned& partition, LeaderEpoch leader_epoch) {
    const LeaderEpoch seen(partition.ready.empty() ? partition.leader_epoch
                                                   : partition.ready.back()->leader_epoch);
    const bool can_confirm = partition.preferred_replica == no_broker && seen <= leader_epoch;
    return can_confirm && seen == partition.fetch_epoch ? seen : no_leader_epoch;
}

// Returns true if a fetch of these partitions would wait at the broker.
bool are_at_their_ends(const FetchSession& session, const FetchedRecords::Lock&) {
    return std::ranges::all_of(session.targets(),
                               [](const auto& each) { return each.second.partition->is_at_end(); });
}

bool is_session_lost(ErrorCode code) {
    return code == ErrorCode::fetch_session_id_not_found ||
           code == ErrorCode::invalid_fetch_session_epoch ||
           code == ErrorCode::fetch_session_topic_id_error;
}

// Tells the user that a position was looked up. `from` is -1 unless it was out of range.
void note_reset(Events* events, const NamedPartition& name, std::int64_t from, std::int64_t to,
                std::int64_t reset_to) {
    if (from < 0 || from == to) {
        events->info(fmt::format("{} starts at offset {}", text(name), to));
    } else if (reset_to == Assigned::log_start) {
        events->warn(fmt::format("offsets {} to {} of {} were deleted before they were read", from,
                                 to - 1, text(name)));
    } else {
        events->warn(fmt::format(
            "offset {} of {} is out of range, and the consumer skips to offset {}; with "
            "since=\"earliest\" it would read the records that remain",
            from, text(name), to));
    }
}

}  // namespace

Consumer::Consumer(const io::Ports* ports, Prng random, Options options,
                   std::shared_ptr<FetchedRecords> records)
    : clock_(ports->clock),
      options_(std::move(options)),
      member_random_(random.fork("member")),
      records_(std::move(records)),
      brokers_(ports, random.fork("brokers"), options_.brokers),
      tasks_(&clock_),
      metadata_(
          &clock_, &brokers_, &tasks_, [this] { return assigned_topics(); },
          std::bind_front(&Consumer::metadata_refreshed, this)),
      membership_(GroupMembership::make(&clock_, member_random_, options_.group, &brokers_,
                                        records_.get(), &tasks_)),
      decoder_({options_.read_committed, options_.check_crcs}),
      timer_(&clock_, [this] { pump(); }) {}

Consumer::~Consumer() = default;

io::Task<void> Consumer::stop() {
    if (membership_->is_subscribed()) co_await membership_->leave();
    stopping_ = true;
    pumped_.notify_all();
    membership_->stop();
    timer_.stop();
    metadata_.stop();
    brokers_.close();
    co_await tasks_.ended();
    co_await brokers_.stop();
    records_->close();
}

void Consumer::use_classic_protocol() {
    if (options_.group.protocol == GroupMembership::Protocol::classic) return;
    options_.group.protocol = GroupMembership::Protocol::classic;
    refused_membership_ = std::move(membership_);
    refused_membership_->stop();
    membership_ = GroupMembership::make(&clock_, member_random_, options_.group, &brokers_,
                                        records_.get(), &tasks_);
}

void Consumer::pump() {
    if (stopping_) return;
    membership_->wake();
    pumped_.notify_all();
    start_requests();
}

void Consumer::start_requests() {
    if (std::exchange(pumping_, true)) {
        timer_.wake_at(clock_.now());
        return;
    }
    plan();
    if (!lookups_.empty() && !looking_up_) {
        looking_up_ = true;
        std::vector<Lookup> lookups;
        for (const auto& [name, lookup] : lookups_) lookups.push_back(lookup);
        tasks_.start(look_up(std::move(lookups)));
    }
    for (auto& [broker, node] : nodes_) {
        if (!may_fetch(node)) continue;
        if (!node.running) {
            if (node.not_before > clock_.now()) {
                timer_.wake_at(node.not_before);
                continue;
            }
            node.running = true;
            tasks_.start(fetch_from(&node));
        } else if (must_replace_fetch(node)) {
            node.replaced = true;
            node.channel->fail({ErrorCode::network_exception, "a newer fetch replaces this one"});
        }
    }
    pumping_ = false;
}

// Returns true if the broker holds back a fetch that lacks a partition or position for which the
// poller waits. Only a new connection can replace that fetch.
bool Consumer::must_replace_fetch(const Node& node) const {
    if (!node.waiting || !node.channel) return false;
    const Duration left = node.due_at - clock_.now();
    if (node.crowded && left <= crowded_wait) return false;
    const std::vector<const FetchTarget*> changed = node.session.changed_targets();
    const auto lock = records_->lock();
    return std::ranges::any_of(changed, [&](const FetchTarget* target) {
        if (!target->partition->ready.empty() || node.session.includes(*target)) return false;
        return !node.crowded || !target->partition->was_paused || left > longest_resume_delay;
    });
}

// Updates the sessions and lookups for the partitions that have changed. All count as changed after
// new metadata, and when a delay has ended.
void Consumer::plan() {
    const Instant now = clock_.now();
    const auto lock = records_->lock();
    if (options_.manages_buffer) records_->make_room(lock, options_.buffer_bytes);
    if (planned_metadata_ != brokers_.changes() || plan_expires_at_ <= now) {
        planned_metadata_ = brokers_.changes();
        plan_expires_at_ = Instant::never();
        for (const auto& [name, partition] : records_->assigned(lock)) {
            records_->touch(lock, partition.get());
        }
    }
    for (const auto& partition : records_->take_removed(lock)) {
        lookups_.erase(partition->name());
        set_source(partition.get(), no_broker);
    }
    for (const auto& partition : records_->changed_since(lock, planned_revision_)) {
        plan_partition(lock, partition, now);
    }
    planned_revision_ = records_->revision(lock);
    timer_.wake_at(plan_expires_at_);
    is_full_ = records_->ready_bytes(lock) > options_.buffer_bytes;
    if (is_full_) records_->request_room(lock);
    if (!records_->assigned(lock).empty()) metadata_.retry_if_old();
}

void Consumer::plan_partition(const FetchedRecords::Lock& lock,
                              const std::shared_ptr<Assigned>& shared, Instant now) {
    Assigned& partition = *shared;
    const NamedPartition name = partition.name();
    lookups_.erase(name);
    if (partition.fetch_version != partition.version) {
        partition.fetch_version = partition.version;
        partition.fetch_offset = partition.position;
        partition.fetch_epoch = partition.checked_epoch = LeaderEpoch(partition.leader_epoch);
        partition.preferred_replica = no_broker;
        partition.not_before = Instant();
        partition.was_paused = false;
    }
    const auto* topic = brokers_.topic(name.topic);
    const auto metadata = brokers_.partition(name.topic, name.partition);
    if (topic == nullptr) metadata_.request();
    if (!metadata || metadata->leader == no_broker) {
        if (topic != nullptr) brokers_.note("topic " + name.topic, brokers_.leaderless(name));
        metadata_.retry();
        return set_source(&partition, no_broker);
    }
    // Invariant: position-belongs-to-one-topic.
    const bool is_replaced = brokers_.is_gone(name.topic, partition.topic_id);
    if (std::exchange(partition.is_replaced, is_replaced) != is_replaced) {
        records_->touch(lock, &partition);
        records_->changed();
    }
    if (is_replaced) {
        metadata_.retry();  // It may have come from a broker that lags behind.
        return set_source(&partition, no_broker);
    }
    if (partition.position < 0 && partition.reset_to != Assigned::no_reset) {
        partition.topic_id = topic->id;
        lookups_[name] = {{name, partition.reset_to}, shared, partition.version};
    }
    if (partition.position < 0 || partition.fetch_offset >= partition.stop) {
        return set_source(&partition, no_broker);
    }
    const bool must_check = partition.fetch_epoch != no_leader_epoch &&
                            partition.checked_epoch < metadata->leader_epoch;
    // Only the leader knows whether the replica is still in sync (KIP-392).
    if (must_check || partition.preferred_until <= now) partition.preferred_replica = no_broker;
    BrokerId from = metadata->leader;
    if (partition.preferred_replica != no_broker) {
        from = partition.preferred_replica;
        plan_expires_at_ = std::min(plan_expires_at_, partition.preferred_until);
    }
    partition.was_paused = partition.was_paused || partition.paused;
    const std::size_t most_ready = 2 * static_cast<std::size_t>(options_.partition_max_bytes);
    if (partition.paused || partition.ready_bytes > most_ready) {
        return set_source(&partition, from, true);
    }
    if (partition.not_before > now) {
        plan_expires_at_ = std::min(plan_expires_at_, partition.not_before);
        return set_source(&partition, no_broker);
    }
    set_source(&partition, from);
    nodes_.at(from).session.want({name, shared, partition.version, partition.fetch_offset,
                                  metadata->leader_epoch, topic->id,
                                  must_check ? partition.fetch_epoch : no_leader_epoch});
}

// Takes the partition out of its session, unless nothing changes. The caller holds the lock.
void Consumer::set_source(Assigned* partition, BrokerId source, bool is_held_back) {
    if (partition->source == source && partition->is_held_back == is_held_back) return;
    if (partition->source != no_broker) {
        Node& former = nodes_.at(partition->source);
        former.session.drop(partition->name());
        former.held_back_count -= partition->is_held_back;
    }
    partition->source = source;
    partition->is_held_back = is_held_back;
    partition->is_in_session = false;
    partition->end_seen_at.reset();
    if (source == no_broker) return;
    Node& node = nodes_[source];
    node.broker = source;
    node.held_back_count += is_held_back;
}

io::Task<void> Consumer::fetch_from(Node* node) {
    while (!stopping_ && may_fetch(*node)) {
        auto channel = co_await brokers_.channel(node->broker, Purpose::data);
        if (stopping_) break;
        bool served = channel.ok();
        std::size_t held_back_count = 0;
        if (!served && rpc::is_login_failure(channel.error().code)) records_->fail(channel.error());
        if (served) {
            if (node->channel != *channel) {
                node->channel = *channel;
                node->session.reset();
            }
            plan();  // Connecting may have taken a while.
            if (!may_fetch(*node)) break;
            held_back_count = node->held_back_count;
            io::Task<bool> request = next_request(node);
            const bool answered = co_await request;
            if (stopping_) break;
            served = answered;
        }
        if (served) {
            node->failures = 0;
            start_requests();
            // If the response has filled the only busy partitions, the next fetch would just wait.
            // Waiting here instead ends as soon as the poller has made room.
            const Instant until = clock_.now() + crowded_wait;
            while (node->held_back_count > held_back_count && !stopping_ && clock_.now() < until) {
                if (!may_fetch(*node) || !are_at_their_ends(node->session, records_->lock())) break;
                co_await pumped_.wait(&clock_, until);
            }
            continue;
        }
        ++node->failures;
        node->not_before = clock_.now() + brokers_.backoff(node->failures);
        return_to_leaders(*node);
        metadata_.request();
        timer_.wake_at(node->not_before);
        break;
    }
    node->running = false;
    timer_.wake_at(clock_.now() + Duration::milliseconds(1));
}

// Returns false if the request failed and the next one has to wait.
io::Task<bool> Consumer::next_request(Node* node) {
    std::vector<FetchTarget> unchecked;
    for (const FetchTarget* target : node->session.changed_targets()) {
        if (target->epoch_to_check != no_leader_epoch) unchecked.push_back(*target);
    }
    return unchecked.empty() ? fetch(node) : check_epochs(node, std::move(unchecked));
}

io::Task<bool> Consumer::fetch(Node* node) {
    node->crowded = node->held_back_count > 0;
    Entries named;  // By the request or by its response.
    InVersions<wire::FetchRequest> request{request_of(node, &named)};
    if (!node->session.has_topic_ids()) request.usable = fetch_by_name;
    const std::shared_ptr<Channel> open = node->channel;
    node->waiting = true;
    node->due_at = clock_.now() + Duration::milliseconds(request.max_wait_ms);
    // A busy shard reads the response later than the broker has sent it.
    const WallTime latest{clock_.wall_now().milliseconds + request.max_wait_ms};
    auto response = co_await open->call<wire::FetchResponse>(
        std::move(request), clock_.now() + options_.max_wait + options_.brokers.request_timeout);
    node->waiting = false;
    const bool was_replaced = std::exchange(node->replaced, false);
    if (stopping_) co_return false;
    if (response.ok() && response->error_code == ErrorCode::none) {
        const WallTime sent_at = std::min(latest, clock_.wall_now());
        std::vector<Arrival> arrivals = take(node, *response, &named);
        co_await unpack_all(node, &arrivals);
        note_ends(node, named, sent_at);
        co_return true;
    }
    node->session.reset();
    if (response.ok()) co_return is_session_lost(response->error_code);
    if (was_replaced) co_return true;
    static_cast<void>(brokers_.unanswered(node->broker, response.error()));
    co_return false;
}

// Asks a new leader where the epochs of the last fetched records end. After an unclean election,
// its log may have other records at their offsets (KIP-320). Returns false if the request failed.
io::Task<bool> Consumer::check_epochs(Node* node, std::vector<FetchTarget> targets) {
    wire::OffsetForLeaderEpochRequest request;
    request.replica_id = no_broker;
    std::map<NamedPartition, const FetchTarget*> unanswered;
    for (const FetchTarget& one : targets) {
        if (request.topics.empty() || request.topics.back().topic != one.name.topic) {
            request.topics.emplace_back().topic = one.name.topic;
        }
        request.topics.back().partitions.push_back(
            {one.name.partition, one.leader_epoch, one.epoch_to_check});
        unanswered[one.name] = &one;
    }
    const std::shared_ptr<Channel> open = node->channel;
    auto response = co_await open->call<wire::OffsetForLeaderEpochResponse>(
        std::move(request), clock_.now() + options_.brokers.request_timeout);
    if (!response.ok()) {
        if (response.error().code != ErrorCode::unsupported_version) co_return false;
        for (const auto& [name, target] : unanswered) take_epoch_end(*target, -1);
        co_return true;
    }
    for (const auto& topic : response->topics) {
        for (const auto& end : topic.partitions) {
            const auto found = unanswered.extract({topic.topic, end.partition});
            if (found.empty()) continue;
            if (end.error_code == ErrorCode::none) {
                take_epoch_end(*found.mapped(), end.end_offset.value());
            } else {
                postpone(*found.mapped(), end.error_code, false);
            }
        }
    }
    co_return unanswered.empty();
}

// `end_offset` is -1 if the leader does not know it.
void Consumer::take_epoch_end(const FetchTarget& target, std::int64_t end_offset) {
    auto lock = records_->lock();
    Assigned& partition = *target.partition;
    if (partition.version != target.version) return;
    partition.checked_epoch = target.leader_epoch;
    records_->touch(lock, &partition);
    if (end_offset < 0 || end_offset >= target.offset) return;
    const std::int64_t position = partition.position;
    if (position <= end_offset)
        return records_->seek(lock, &partition, position, options_.reset_to);
    const bool may_reset = options_.reset_to != Assigned::no_reset;
    records_->seek(lock, &partition, may_reset ? end_offset : -1, options_.reset_to);
    partition.is_reported = !may_reset;
    lock.unlock();
    const std::string what = text(target.name) + " was truncated to offset " +
                             std::to_string(end_offset) + " after the consumer had read up to " +
                             std::to_string(position);
    if (may_reset) return records_->fail({log_truncation, what});
    records_->fail({ErrorCode::offset_out_of_range,
                    what + ", and auto_offset_reset is none: seek to an offset"});
}

// Fetches the partitions that prefer this broker's replicas from their leaders again.
void Consumer::return_to_leaders(const Node& node) {
    const auto lock = records_->lock();
    for (const auto& [name, target] : node.session.targets()) {
        target.partition->preferred_replica = no_broker;
        records_->touch(lock, target.partition.get());
    }
}

wire::FetchRequest Consumer::request_of(Node* node, Entries* named) {
    wire::FetchRequest request;
    const std::size_t target_count = node->session.targets().size();
    if (std::exchange(node->target_count, target_count) != target_count) {
        node->target_count_since = clock_.now();
    }
    const Duration grown_wait = std::max(crowded_wait, clock_.now() - node->target_count_since);
    const Duration wait =
        node->crowded ? std::min(grown_wait, options_.max_wait) : options_.max_wait;
    request.max_wait_ms = static_cast<std::int32_t>(wait.to_milliseconds());
    request.min_bytes = options_.min_bytes;
    request.max_bytes = options_.max_bytes;
    if (options_.manages_buffer) {
        // The responses that wait for room take half as much again as the buffer.
        const std::size_t share = std::max(options_.buffer_bytes / 2 / nodes_.size(),
                                           static_cast<std::size_t>(options_.min_bytes));
        request.max_bytes = static_cast<std::int32_t>(
            std::min(share, static_cast<std::size_t>(options_.max_bytes)));
    }
    request.isolation_level = options_.read_committed ? 1 : 0;
    request.rack_id = options_.rack;
    *named = node->session.begin_request(&request);
    const Channel& channel = *node->channel;
    const bool has_epochs =
        channel.served().version_of(wire::ApiKey::fetch, channel.address(), fetch_with_epoch).ok();
    const auto lock = records_->lock();
    for (const FetchSession::Entry* entry : *named) {
        const FetchTarget& one = entry->target;
        one.partition->was_paused = false;
        one.partition->is_in_session = true;
        if (request.topics.empty() || request.topics.back().topic != one.name.topic) {
            auto& topic = request.topics.emplace_back();
            topic.topic = one.name.topic;
            topic.topic_id = one.topic_id;
        }
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition = one.name.partition;
        partition.current_leader_epoch = one.leader_epoch;
        partition.fetch_offset = Offset(one.offset);
        if (has_epochs && one.partition->version == one.version)
            partition.last_fetched_epoch = epoch_to_confirm(*one.partition, one.leader_epoch);
        partition.partition_max_bytes = options_.partition_max_bytes;
    }
    return request;
}

// Adds the partitions of the response to `named`, and returns those with records.
std::vector<Consumer::Arrival> Consumer::take(Node* node, wire::FetchResponse& response,
                                              Entries* named) {
    node->session.answered(response.session_id);
    for (auto& endpoint : response.node_endpoints) {
        brokers_.learn(endpoint.node_id, std::move(endpoint.host), endpoint.port);
    }
    std::vector<Arrival> arrivals;
    for (auto& topic : response.responses) {
        for (auto& data : topic.partitions) {
            auto* entry = node->session.find(topic.topic, topic.topic_id, data.partition_index);
            if (entry == nullptr) continue;
            named->push_back(entry);
            take_partition(node, data, entry, &arrivals);
            records_->touch(records_->lock(), entry->target.partition.get());
        }
    }
    return arrivals;
}

// Notes which of these partitions are fetched to their ends. For the session's other partitions,
// the response has confirmed what was known.
void Consumer::note_ends(Node* node, const Entries& named, WallTime at) {
    const auto lock = records_->lock();
    *node->answered_at = at;
    for (const FetchSession::Entry* entry : named) {
        Assigned& partition = *entry->target.partition;
        if (partition.version != entry->target.version) continue;
        const bool is_known = !entry->has_failed && entry->high_watermark >= 0;
        if (is_known) {
            partition.high_watermark = entry->high_watermark;
            partition.last_stable_offset = entry->last_stable_offset;
        }
        records_->touch(lock, &partition);
        if (partition.source != node->broker || !partition.is_in_session) continue;
        const std::int64_t end =
            options_.read_committed ? partition.last_stable_offset : partition.high_watermark;
        const bool is_at_end = is_known && partition.fetch_offset >= end;
        partition.end_seen_at = is_at_end ? node->answered_at : nullptr;
        partition.taken_end = WallTime();
    }
    records_->ends_changed(lock);
}

void Consumer::take_failure(const wire::FetchResponse::PartitionData& data,
                            const FetchTarget& target) {
    if (data.error_code != ErrorCode::offset_out_of_range) {
        const bool leader_known =
            brokers_.update_leader(target.name.topic, target.name.partition,
                                   data.current_leader.leader_id, data.current_leader.leader_epoch);
        postpone(target, data.error_code, leader_known);
        return;
    }
    // A former leader lacks the records of later epochs, so its answer says nothing (KIP-320).
    if (target.leader_epoch != no_leader_epoch &&
        target.leader_epoch < target.partition->fetch_epoch) {
        postpone(target, ErrorCode::not_leader_or_follower, false);
        return;
    }
    const auto lock = records_->lock();
    Assigned& partition = *target.partition;
    if (partition.version != target.version) return;
    if (partition.preferred_replica != no_broker) {
        partition.preferred_replica = no_broker;
    } else if (partition.ready.empty()) {
        // A read up to a stop wants all records that remain.
        const bool wants_rest =
            partition.stop != Assigned::no_stop && options_.reset_to != Assigned::no_reset;
        records_->seek(lock, &partition, -1, wants_rest ? Assigned::log_start : options_.reset_to);
        partition.fetch_version = partition.version;  // Keeps `fetch_offset` for `look_up`.
    } else {  // The poller gets the fetched records before the position is reset.
        partition.not_before = clock_.now() + options_.brokers.retry_backoff;
    }
}

// Delays the partition's next request after an error, and reports errors that are not about
// leaders.
void Consumer::postpone(const FetchTarget& target, ErrorCode code, bool leader_known) {
    const bool moved = leader_may_have_moved(code);
    {
        const auto lock = records_->lock();
        Assigned& partition = *target.partition;
        if (partition.version != target.version) return;
        partition.preferred_replica = no_broker;
        const Duration pause = !moved         ? options_.brokers.retry_backoff_max
                               : leader_known ? Duration()
                                              : options_.brokers.retry_backoff;
        partition.not_before = clock_.now() + pause;
        records_->touch(lock, &partition);
    }
    if (!moved) {
        records_->fail(Error{code, "cannot fetch " + text(target.name) + " at offset " +
                                       std::to_string(target.offset) + ": " +
                                       refusal_text(code, "READ", target.name.topic)});
    } else if (!leader_known) {
        metadata_.request();
    } else {  // No fetch from the new leader may be running, and the old one's may never end.
        timer_.wake_at(clock_.now());
    }
}

void Consumer::take_partition(Node* node, wire::FetchResponse::PartitionData& data,
                              FetchSession::Entry* entry, std::vector<Arrival>* arrivals) {
    const FetchTarget& target = entry->target;
    if (data.error_code != ErrorCode::none) {
        node->session.failed(entry);
        if (leader_may_have_moved(data.error_code)) {
            brokers_.note("topic " + target.name.topic,
                          brokers_.answered(node->broker, text(target.name), data.error_code));
        }
        take_failure(data, target);
        return;
    }
    if (const Offset end = data.diverging_epoch.end_offset; end >= Offset(0)) {
        node->session.failed(entry);
        if (end.value() < target.offset) return take_epoch_end(target, end.value());
        // The log has lost a whole leader epoch, and does not show where that began.
        auto lock = records_->lock();
        if (target.partition->version != target.version) return;
        target.partition->fetch_epoch = no_leader_epoch;
        const bool may_reset = options_.reset_to != Assigned::no_reset;
        if (!may_reset) {
            records_->seek(lock, target.partition.get(), -1, options_.reset_to);
            target.partition->is_reported = true;
        }
        lock.unlock();
        const std::string what = text(target.name) + " now has other records before offset " +
                                 std::to_string(target.offset) + " than the consumer has read";
        if (may_reset) return records_->fail({log_truncation, what});
        return records_->fail({ErrorCode::offset_out_of_range,
                               what + ", and auto_offset_reset is none: seek to an offset"});
    }
    if (data.preferred_read_replica != no_broker) {
        node->session.failed(entry);
        const auto lock = records_->lock();
        if (target.partition->version == target.version) {
            target.partition->preferred_replica = data.preferred_read_replica;
            target.partition->preferred_until =
                clock_.now() + std::max(options_.brokers.metadata_max_age, shortest_preference);
        }
        return;
    }
    entry->high_watermark = data.high_watermark.value();
    entry->last_stable_offset = data.last_stable_offset.value();
    const auto lock = records_->lock();
    Assigned& partition = *target.partition;
    if (partition.version != target.version || partition.fetch_offset != target.offset) return;
    partition.checked_epoch = target.leader_epoch;
    partition.topic_id = target.topic_id;
    if (data.high_watermark.value() >= 0) partition.high_watermark = data.high_watermark.value();
    partition.last_stable_offset = data.last_stable_offset.value();
    if (data.log_start_offset.value() >= 0) {
        partition.log_start_offset = data.log_start_offset.value();
    }
    if (data.records && data.records->size() > 0) {
        node->session.served(*entry);
        arrivals->push_back({entry, target.offset, &data});
    } else if (partition.fetch_epoch == no_leader_epoch) {
        partition.fetch_epoch = target.leader_epoch;
    }
}

// Gives the poller the records of a response. They stay compressed until the buffer has room.
io::Task<void> Consumer::unpack_all(Node* node, std::vector<Arrival>* arrivals) {
    std::size_t room = 0;
    for (std::size_t index = 0; index < arrivals->size() && !stopping_;) {
        if (room == 0) room = room_bytes();
        if (room == 0) {
            co_await pumped_.wait(&clock_);
            continue;
        }
        const std::size_t bytes = unpack(node, &(*arrivals)[index], room);
        if (bytes < room) ++index;
        room -= std::min(bytes, room);
    }
}

std::size_t Consumer::room_bytes() {
    if (!options_.manages_buffer) return SIZE_MAX;
    const auto lock = records_->lock();
    records_->make_room(lock, options_.buffer_bytes);
    const std::size_t used = records_->memory_bytes(lock);
    if (used > options_.buffer_bytes) {
        records_->request_room(lock);
        return 0;
    }
    return std::max(options_.buffer_bytes - used, smallest_unpacked_bytes);
}

// Returns the memory of the delivered batches. If it is below `most_bytes`, none are left.
std::size_t Consumer::unpack(Node* node, Arrival* arrival, std::size_t most_bytes) {
    const FetchTarget& target = arrival->entry->target;
    Assigned& partition = *target.partition;
    // After a change of the leader, two brokers may answer a fetch from the same offset.
    if (const auto lock = records_->lock();
        partition.version != target.version || partition.fetch_offset != arrival->offset) {
        return 0;
    }
    auto batches = decoder_.decode(partition, arrival->offset, *arrival->data, most_bytes);
    if (!batches.ok()) {
        node->session.failed(arrival->entry);
        records_->fail(batches.error());
        partition.not_before = clock_.now() + options_.brokers.retry_backoff_max;
        return 0;
    }
    if (batches->empty()) return 0;
    partition.fetch_epoch = LeaderEpoch(batches->back()->leader_epoch);
    partition.fetch_offset = arrival->offset = batches->back()->next_offset;
    std::size_t bytes = 0;
    for (const auto& batch : *batches) {
        bytes += batch->records.size() + fetched_batch_overhead_bytes;
    }
    records_->deliver(&partition, target.version, std::move(*batches));
    return bytes;
}

io::Task<void> Consumer::look_up(std::vector<Lookup> lookups) {
    const Instant not_before = lookup_not_before_;
    io::Sleep pause(clock_, not_before);
    if (not_before > clock_.now()) co_await pause;
    std::vector<OffsetQuery> queries;
    for (const Lookup& lookup : lookups) queries.push_back(lookup.query);
    auto found = co_await reset_offsets(std::move(queries));
    looking_up_ = false;
    if (stopping_) co_return;
    if (!found.ok()) {
        ++lookup_failures_;
        lookup_not_before_ = clock_.now() + brokers_.backoff(lookup_failures_);
        if (!leader_may_have_moved(found.error().code)) records_->fail(found.error());
        metadata_.request();
        timer_.wake_at(lookup_not_before_);
        co_return;
    }
    lookup_failures_ = 0;
    std::vector<std::string> notices;
    {
        const auto lock = records_->lock();
        for (std::size_t index = 0; index < lookups.size(); ++index) {
            Assigned* partition = lookups[index].partition.get();
            if (partition->version != lookups[index].version) continue;
            const std::int64_t offset = (*found)[index];
            const std::int64_t from = partition->fetch_offset;
            records_->seek(lock, partition, offset, partition->reset_to);
            // The log was truncated, although its leader epochs have not shown it.
            if (offset >= 0 && offset < from) {
                notices.push_back(text(lookups[index].query.partition) + " ends before offset " +
                                  std::to_string(from) +
                                  ", where the consumer stood; its position is reset to " +
                                  std::to_string(offset));
                continue;
            }
            const auto note = [outages = options_.brokers.outages, moved = lookups[index].partition,
                               version = partition->version, from, offset] {
                if (moved->version != version || moved->is_removed) return;
                note_reset(&outages->events(), moved->name(), from, offset, moved->reset_to);
            };
            const bool is_skip = from >= 0 && partition->reset_to != Assigned::log_start;
            if (is_skip && options_.defers_skips) {
                records_->when_begun(lock, note);
            } else {
                note();
            }
        }
    }
    for (std::string& notice : notices) records_->fail({log_truncation, std::move(notice)});
    pump();
}

// Does what `list_offsets` does, also for Assigned::by_duration.
io::Task<Result<std::vector<std::int64_t>>> Consumer::reset_offsets(
    std::vector<OffsetQuery> queries) {
    const std::int64_t since = std::max<std::int64_t>(
        0, clock_.wall_now().milliseconds - options_.reset_duration.to_milliseconds());
    std::vector<OffsetQuery> by_time = queries;
    bool has_duration = false;
    for (std::size_t index = 0; index < queries.size(); ++index) {
        if (queries[index].timestamp != Assigned::by_duration) continue;
        queries[index].timestamp = Assigned::log_end;
        by_time[index].timestamp = since;
        has_duration = true;
    }
    // Partitions without a recent record start at the end. That is listed first, so that a record
    // that arrives in between is not skipped.
    auto offsets = co_await list_offsets(std::move(queries), options_.brokers.request_timeout);
    if (!offsets.ok() || !has_duration) co_return offsets;
    auto recent = co_await list_offsets(std::move(by_time), options_.brokers.request_timeout);
    if (!recent.ok()) co_return recent;
    for (std::size_t index = 0; index < recent->size(); ++index) {
        if ((*recent)[index] >= 0) (*offsets)[index] = (*recent)[index];
    }
    co_return offsets;
}

io::Task<Result<std::vector<std::int64_t>>> Consumer::list_offsets(std::vector<OffsetQuery> queries,
                                                                   Duration timeout,
                                                                   bool includes_open) {
    const Instant deadline = clock_.now() + timeout;
    std::vector<std::int64_t> offsets(queries.size(), -1);
    std::vector<bool> answered(queries.size(), false);
    Error last{ErrorCode::leader_not_available, "no partition has a leader"};
    const bool has_new_topic = std::ranges::any_of(queries, [this](const OffsetQuery& query) {
        return brokers_.topic(query.partition.topic) == nullptr;
    });
    for (int attempt = 0; !stopping_; ++attempt) {
        if (attempt > 0) {
            if (rpc::is_login_failure(last.code) ||
                last.code == ErrorCode::topic_authorization_failed)
                break;
            const bool may_retry = co_await brokers_.wait_to_retry(attempt, deadline);
            if (!may_retry) break;
        }
        if (attempt > 0 || has_new_topic) {
            std::set<std::string> topics;
            for (const auto& query : queries) topics.insert(query.partition.topic);
            std::vector<std::string> requested(topics.begin(), topics.end());
            auto refreshed = co_await brokers_.refresh(std::move(requested), deadline);
            if (!refreshed.ok()) {
                last = refreshed.error();
                continue;
            }
        }
        std::map<BrokerId, std::vector<std::size_t>> by_leader;
        bool complete = true;
        for (std::size_t index = 0; index < queries.size(); ++index) {
            if (answered[index]) continue;
            complete = false;
            const NamedPartition& name = queries[index].partition;
            const auto metadata = brokers_.partition(name.topic, name.partition);
            if (metadata && metadata->leader != no_broker) {
                by_leader[metadata->leader].push_back(index);
                continue;
            }
            last = brokers_.leaderless(name);
        }
        if (complete) co_return offsets;
        // Copied to a vector, because the loop suspends and therefore uses an index.
        const std::vector<std::pair<BrokerId, std::vector<std::size_t>>> calls(by_leader.begin(),
                                                                               by_leader.end());
        for (std::size_t call = 0; call < calls.size(); ++call) {
            wire::ListOffsetsRequest request;
            request.replica_id = no_broker;
            request.isolation_level = options_.read_committed && !includes_open ? 1 : 0;
            request.timeout_ms =
                static_cast<std::int32_t>(options_.brokers.request_timeout.to_milliseconds());
            std::map<NamedPartition, std::vector<std::size_t>> indexes;
            for (const std::size_t index : calls[call].second) {
                const NamedPartition& name = queries[index].partition;
                indexes[name].push_back(index);
                if (request.topics.empty() || request.topics.back().name != name.topic) {
                    request.topics.emplace_back().name = name.topic;
                }
                auto& partition = request.topics.back().partitions.emplace_back();
                partition.partition_index = name.partition;
                partition.timestamp = queries[index].timestamp;
            }
            const BrokerId broker = calls[call].first;
            auto response = co_await brokers_.call<wire::ListOffsetsResponse>(
                broker, std::move(request), deadline - clock_.now());
            if (!response.ok()) {
                last = response.error();
                // The other leaders would time out too, and hide the one that is to blame.
                if (clock_.now() >= deadline) break;
                continue;
            }
            for (const auto& topic : response->topics) {
                for (const auto& partition : topic.partitions) {
                    const NamedPartition name{topic.name, partition.partition_index};
                    for (const std::size_t index : indexes[name]) {
                        if (partition.error_code == ErrorCode::none) {
                            offsets[index] = partition.offset.value();
                            answered[index] = true;
                            continue;
                        }
                        const ErrorCode code = partition.error_code;
                        if (!leader_may_have_moved(code)) {
                            co_return Error{code, text(name) + ": " +
                                                      refusal_text(code, "DESCRIBE", name.topic)};
                        }
                        last = brokers_.answered(broker, text(name), code);
                        brokers_.note("topic " + name.topic, last);
                    }
                }
            }
        }
        if (std::all_of(answered.begin(), answered.end(), [](bool one) { return one; })) {
            co_return offsets;
        }
    }
    co_return last;
}

io::Task<Result<std::size_t>> Consumer::partition_count(std::string topic, Duration timeout) {
    const Instant deadline = clock_.now() + timeout;
    Error last{ErrorCode::unknown_topic_or_partition, "there is no topic " + topic};
    for (int attempt = 1;; ++attempt) {
        io::Task<void> recreation = recreate_if_deleted(&brokers_, topic, deadline);
        co_await recreation;
        std::vector<std::string> requested = {topic};
        auto refreshed = co_await brokers_.refresh(std::move(requested), deadline);
        if (!refreshed.ok()) last = refreshed.error();
        const auto* metadata = brokers_.topic(topic);
        if (refreshed.ok() && metadata != nullptr) {
            if (metadata->error == ErrorCode::none && !metadata->partitions.empty()) {
                co_return metadata->partitions.size();
            }
            // Other consumers wait, because the topic may be about to be created.
            if (brokers_.is_read_only() && brokers_.is_gone(topic, TopicId()))
                co_return Error{metadata->error, "there is no topic " + topic};
            if (metadata->error != ErrorCode::none) {
                last = Error{metadata->error,
                             topic + ": " + refusal_text(metadata->error, "DESCRIBE", topic)};
            }
        }
        if (!may_succeed_later(last.code)) co_return last;
        const bool may_retry = co_await brokers_.wait_to_retry(attempt, deadline);
        if (!may_retry) co_return last;
    }
}

io::Task<Result<std::vector<std::string>>> Consumer::topic_names() {
    auto refreshed = co_await brokers_.refresh_all();
    if (!refreshed.ok()) co_return refreshed.error();
    std::vector<std::string> names;
    for (const auto& [name, topic] : brokers_.topics()) {
        if (!topic.internal && topic.error == ErrorCode::none) names.push_back(name);
    }
    co_return names;
}

std::vector<std::string> Consumer::assigned_topics() {
    std::vector<std::string> topics;
    const auto lock = records_->lock();
    for (const auto& [name, partition] : records_->assigned(lock)) {
        if (topics.empty() || topics.back() != name.topic) topics.push_back(name.topic);
    }
    return topics;
}

// Reports errors that retries cannot resolve.
void Consumer::metadata_refreshed(const std::vector<std::string>& topics, const Status& status) {
    if (!status.ok() && !may_succeed_later(status.error().code)) records_->fail(status.error());
    for (const std::string& name : topics) {
        const auto* topic = brokers_.topic(name);
        if (topic == nullptr || topic->error == ErrorCode::none || is_retriable(topic->error))
            continue;
        records_->fail({topic->error, name + ": " + refusal_text(topic->error, "READ", name)});
    }
    plan_expires_at_ = clock_.now();  // Partitions that still lack a leader ask again.
    pump();
}

}  // namespace pabal::client
