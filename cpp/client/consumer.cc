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

// The error of a fetch that was cancelled to send a newer one.
constexpr const char* fetch_replaced = "a newer fetch replaces this one";

// Returns the leader epoch of the record before the next fetch, if that record was seen. A link
// cuts a log within one leader epoch, so each fetch has the leader confirm it.
LeaderEpoch epoch_to_confirm(const Assigned& partition, LeaderEpoch leader_epoch) {
    const LeaderEpoch seen(partition.ready.empty() ? partition.leader_epoch
                                                   : partition.ready.back()->leader_epoch);
    const bool can_confirm = partition.preferred_replica == no_broker && seen <= leader_epoch;
    return can_confirm && seen == partition.fetch_epoch ? seen : no_leader_epoch;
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
    if (std::exchange(pumping_, true)) {
        timer_.wake_at(clock_.now());
        return;
    }
    Plan todo = plan();
    pumped_.notify_all();
    if (!todo.lookups.empty() && !looking_up_) {
        looking_up_ = true;
        tasks_.start(look_up(std::move(todo.lookups)));
    }
    for (auto& [broker, targets] : todo.fetches) {
        auto& node = nodes_[broker];
        if (!node) {
            node = std::make_unique<Node>();
            node->broker = broker;
        }
        if (!node->running) {
            if (node->not_before > clock_.now()) {
                timer_.wake_at(node->not_before);
                continue;
            }
            node->running = true;
            tasks_.start(fetch_from(node.get()));
        } else if (must_replace_fetch(*node, targets)) {
            node->channel->fail(Error{ErrorCode::network_exception, fetch_replaced});
        }
    }
    pumping_ = false;
}

// Returns true if the broker holds back a fetch that lacks a partition or position for which the
// poller waits. Only a new connection can replace that fetch.
bool Consumer::must_replace_fetch(const Node& node, const std::vector<FetchTarget>& targets) const {
    if (!node.waiting || !node.channel) return false;
    const Duration left = node.due_at - clock_.now();
    return std::any_of(targets.begin(), targets.end(), [&](const FetchTarget& target) {
        const auto held = node.session.find(target.name);
        const bool is_included = held != node.session.end() && held->second.offset == target.offset;
        if (is_included || target.has_records) return false;
        return !node.crowded || left > (target.was_paused ? longest_resume_delay : crowded_wait);
    });
}

Consumer::Plan Consumer::plan() {
    Plan plan;
    const Instant now = clock_.now();
    const std::size_t most_ready = 2 * static_cast<std::size_t>(options_.partition_max_bytes);
    const auto lock = records_->lock();
    std::size_t ready_bytes = 0;
    if (options_.manages_buffer) records_->make_room(lock, options_.buffer_bytes);
    for (const auto& [name, place] : records_->assigned(lock)) ready_bytes += place->ready_bytes;
    for (auto& [name, place] : records_->assigned(lock)) {
        Assigned& partition = *place;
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
            continue;
        }
        // Invariant: position-belongs-to-one-topic.
        const bool is_replaced = brokers_.is_gone(name.topic, partition.topic_id);
        if (std::exchange(partition.is_replaced, is_replaced) != is_replaced) records_->changed();
        if (is_replaced) {
            metadata_.retry();  // It may have come from a broker that lags behind.
            continue;
        }
        if (partition.position < 0) {
            if (partition.reset_to != Assigned::no_reset) {
                partition.topic_id = topic->id;
                plan.lookups.push_back({{name, partition.reset_to}, place, partition.version});
            }
            continue;
        }
        if (partition.fetch_offset >= partition.stop) continue;
        const bool must_check = partition.fetch_epoch != no_leader_epoch &&
                                partition.checked_epoch < metadata->leader_epoch;
        // Only the leader knows whether the replica is still in sync (KIP-392).
        if (must_check || partition.preferred_until < now) partition.preferred_replica = no_broker;
        const BrokerId from = partition.preferred_replica != no_broker ? partition.preferred_replica
                                                                       : metadata->leader;
        partition.was_paused = partition.was_paused || partition.paused;
        if (partition.paused || partition.ready_bytes > most_ready ||
            ready_bytes > options_.buffer_bytes) {
            plan.crowded.insert(from);
            continue;
        }
        if (partition.not_before > now) {
            timer_.wake_at(partition.not_before);
            continue;
        }
        plan.fetches[from].push_back({name, place, partition.version, partition.fetch_offset,
                                      metadata->leader_epoch, topic->id,
                                      must_check ? partition.fetch_epoch : no_leader_epoch,
                                      !partition.ready.empty(), partition.was_paused});
    }
    if (!records_->assigned(lock).empty()) metadata_.retry_if_old();
    return plan;
}

io::Task<void> Consumer::fetch_from(Node* node) {
    while (!stopping_) {
        Plan todo = plan();
        const auto found = todo.fetches.find(node->broker);
        if (found == todo.fetches.end()) break;
        std::vector<FetchTarget> targets = std::move(found->second);
        // Responses are filled in this order, and brokers take turns only within a session.
        if (node->session_epoch == 0) {
            std::ranges::stable_partition(targets, [node](const FetchTarget& target) {
                return target.name > node->last_served;
            });
        }
        const bool crowded = todo.crowded.contains(node->broker);
        auto channel = co_await brokers_.channel(node->broker, Purpose::data);
        if (stopping_) break;
        bool served = channel.ok();
        if (!served && rpc::is_login_failure(channel.error().code)) records_->fail(channel.error());
        if (served) {
            if (node->channel != *channel) {
                node->channel = *channel;
                node->session_id = node->session_epoch = 0;
                node->session.clear();
            }
            const bool must_check =
                std::any_of(targets.begin(), targets.end(),
                            [](const auto& one) { return one.epoch_to_check != no_leader_epoch; });
            io::Task<bool> request =
                must_check ? check_epochs(node, &targets) : fetch(node, &targets, crowded);
            const bool answered = co_await request;
            if (stopping_) break;
            served = answered;
        }
        if (served) {
            node->failures = 0;
            continue;
        }
        ++node->failures;
        node->not_before = clock_.now() + brokers_.backoff(node->failures);
        for (const FetchTarget& one : targets) return_to_leader(one.partition.get(), one.version);
        metadata_.request();
        timer_.wake_at(node->not_before);
        break;
    }
    node->running = false;
    timer_.wake_at(clock_.now() + Duration::milliseconds(1));
}

// Returns false if the request failed and the next one has to wait.
io::Task<bool> Consumer::fetch(Node* node, const std::vector<FetchTarget>* targets, bool crowded) {
    InVersions<wire::FetchRequest> request{request_of(node, *targets, crowded)};
    for (const FetchTarget& one : *targets) {
        if (one.topic_id == TopicId()) request.usable = fetch_by_name;
    }
    const std::shared_ptr<Channel> open = node->channel;
    node->waiting = true;
    node->crowded = crowded;
    node->due_at = clock_.now() + Duration::milliseconds(request.max_wait_ms);
    // A busy shard reads the response later than the broker has sent it.
    const WallTime latest{clock_.wall_now().milliseconds + request.max_wait_ms};
    auto response = co_await open->call<wire::FetchResponse>(
        std::move(request), clock_.now() + options_.max_wait + options_.brokers.request_timeout);
    node->waiting = false;
    if (stopping_) co_return false;
    if (response.ok()) {
        const WallTime sent_at = std::min(latest, clock_.wall_now());
        std::vector<Arrival> arrivals;
        const bool may_continue = take(node, *response, *targets, &arrivals);
        co_await unpack_all(node, &arrivals);
        note_ends(*node, *targets, sent_at);
        co_return may_continue;
    }
    node->session_id = node->session_epoch = 0;
    node->session.clear();
    if (response.error().message == fetch_replaced) co_return true;
    static_cast<void>(brokers_.unanswered(node->broker, response.error()));
    co_return false;
}

// Asks a new leader where the epochs of the last fetched records end. After an unclean election,
// its log may have other records at their offsets (KIP-320). Returns false if the request failed.
io::Task<bool> Consumer::check_epochs(Node* node, const std::vector<FetchTarget>* targets) {
    wire::OffsetForLeaderEpochRequest request;
    request.replica_id = no_broker;
    std::map<NamedPartition, const FetchTarget*> unanswered;
    for (const FetchTarget& one : *targets) {
        if (one.epoch_to_check == no_leader_epoch) continue;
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

// Fetches the partition from its leader again instead of another replica.
void Consumer::return_to_leader(Assigned* partition, std::uint64_t version) {
    const auto lock = records_->lock();
    if (partition->version == version) partition->preferred_replica = no_broker;
}

wire::FetchRequest Consumer::request_of(Node* node, const std::vector<FetchTarget>& targets,
                                        bool crowded) {
    wire::FetchRequest request;
    if (std::exchange(node->target_count, targets.size()) != targets.size()) {
        node->target_count_since = clock_.now();
    }
    const Duration grown_wait = std::max(crowded_wait, clock_.now() - node->target_count_since);
    request.max_wait_ms = static_cast<std::int32_t>(
        (crowded ? std::min(grown_wait, options_.max_wait) : options_.max_wait).to_milliseconds());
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
    // The session would keep the partition of a deleted topic beside that of the new one.
    const bool has_new_topic_id = std::any_of(targets.begin(), targets.end(), [&](const auto& one) {
        const auto held = node->session.find(one.name);
        return held != node->session.end() && held->second.topic_id != one.topic_id;
    });
    if (has_new_topic_id) node->session_epoch = 0;
    request.session_id = node->session_id;
    request.session_epoch = node->session_epoch;
    request.rack_id = options_.rack;
    const bool whole = node->session_epoch == 0;
    if (whole) node->session.clear();
    const Channel& channel = *node->channel;
    const bool has_epochs =
        channel.served().version_of(wire::ApiKey::fetch, channel.address(), fetch_with_epoch).ok();
    std::set<NamedPartition> still;
    for (const FetchTarget& one : targets) {  // Grouped by topic.
        still.insert(one.name);
        one.partition->was_paused = false;
        auto& held = node->session[one.name];
        const bool same =
            !whole && held.offset == one.offset && held.leader_epoch == one.leader_epoch;
        held.topic_id = one.topic_id;
        held.offset = one.offset;
        held.leader_epoch = one.leader_epoch;
        if (same) continue;
        if (request.topics.empty() || request.topics.back().topic != one.name.topic) {
            auto& topic = request.topics.emplace_back();
            topic.topic = one.name.topic;
            topic.topic_id = one.topic_id;
        }
        auto& partition = request.topics.back().partitions.emplace_back();
        partition.partition = one.name.partition;
        partition.current_leader_epoch = one.leader_epoch;
        partition.fetch_offset = Offset(one.offset);
        if (const auto lock = records_->lock(); has_epochs && one.partition->version == one.version)
            partition.last_fetched_epoch = epoch_to_confirm(*one.partition, one.leader_epoch);
        partition.partition_max_bytes = options_.partition_max_bytes;
    }
    for (auto at = node->session.begin(); at != node->session.end();) {
        if (still.contains(at->first)) {
            ++at;
            continue;
        }
        auto& list = request.forgotten_topics_data;
        if (list.empty() || list.back().topic != at->first.topic) {
            list.emplace_back().topic = at->first.topic;
            list.back().topic_id = at->second.topic_id;
        }
        list.back().partitions.push_back(at->first.partition);
        at = node->session.erase(at);
    }
    return request;
}

// Returns false if the broker rejected the request and the next one has to wait.
bool Consumer::take(Node* node, wire::FetchResponse& response,
                    const std::vector<FetchTarget>& targets, std::vector<Arrival>* arrivals) {
    if (response.error_code != ErrorCode::none) {
        node->session_id = node->session_epoch = 0;
        node->session.clear();
        const ErrorCode code = response.error_code;
        return code == ErrorCode::fetch_session_id_not_found ||
               code == ErrorCode::invalid_fetch_session_epoch ||
               code == ErrorCode::fetch_session_topic_id_error;
    }
    if (response.session_id != 0) {
        node->session_id = response.session_id;
        node->session_epoch = node->session_epoch == INT32_MAX ? 1 : node->session_epoch + 1;
    } else {
        node->session_id = node->session_epoch = 0;
    }
    for (auto& endpoint : response.node_endpoints) {
        brokers_.learn(endpoint.node_id, std::move(endpoint.host), endpoint.port);
    }
    for (auto& topic : response.responses) {
        for (auto& data : topic.partitions) {
            const auto one =
                std::find_if(targets.begin(), targets.end(), [&](const FetchTarget& w) {
                    return w.name.partition == data.partition_index &&
                           (topic.topic.empty() ? w.topic_id == topic.topic_id
                                                : w.name.topic == topic.topic);
                });
            if (one != targets.end()) take_partition(node, data, *one, arrivals);
        }
    }
    return true;
}

// Notes which partitions are fetched to their ends, including those that the response left out.
void Consumer::note_ends(const Node& node, const std::vector<FetchTarget>& targets, WallTime at) {
    const auto lock = records_->lock();
    for (const FetchTarget& target : targets) {
        Assigned& partition = *target.partition;
        const auto held = node.session.find(target.name);
        if (held == node.session.end() || partition.version != target.version) continue;
        partition.end_seen_at = WallTime();
        if (held->second.offset < 0 || held->second.high_watermark < 0) continue;
        partition.high_watermark = held->second.high_watermark;
        partition.last_stable_offset = held->second.last_stable_offset;
        const std::int64_t end =
            options_.read_committed ? partition.last_stable_offset : partition.high_watermark;
        if (partition.fetch_offset >= end) partition.end_seen_at = at;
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
                              const FetchTarget& target, std::vector<Arrival>* arrivals) {
    if (data.error_code != ErrorCode::none) {
        // A fetch session reports an error only once, so the partition is requested again.
        node->session[target.name].offset = -1;
        if (leader_may_have_moved(data.error_code)) {
            brokers_.note("topic " + target.name.topic,
                          brokers_.answered(node->broker, text(target.name), data.error_code));
        }
        take_failure(data, target);
        return;
    }
    if (const Offset end = data.diverging_epoch.end_offset; end >= Offset(0)) {
        node->session[target.name].offset = -1;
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
        node->session[target.name].offset = -1;
        const auto lock = records_->lock();
        if (target.partition->version == target.version) {
            target.partition->preferred_replica = data.preferred_read_replica;
            target.partition->preferred_until =
                clock_.now() + std::max(options_.brokers.metadata_max_age, shortest_preference);
        }
        return;
    }
    node->session[target.name].high_watermark = data.high_watermark.value();
    node->session[target.name].last_stable_offset = data.last_stable_offset.value();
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
        node->last_served = target.name;
        arrivals->push_back({target, &data});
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
    if (used > options_.buffer_bytes) return 0;
    return std::max(options_.buffer_bytes - used, smallest_unpacked_bytes);
}

// Returns the memory of the delivered batches. If it is below `most_bytes`, none are left.
std::size_t Consumer::unpack(Node* node, Arrival* arrival, std::size_t most_bytes) {
    FetchTarget& target = arrival->target;
    Assigned& partition = *target.partition;
    // After a change of the leader, two brokers may answer a fetch from the same offset.
    if (const auto lock = records_->lock();
        partition.version != target.version || partition.fetch_offset != target.offset) {
        return 0;
    }
    auto batches = decoder_.decode(partition, target.offset, *arrival->data, most_bytes);
    if (!batches.ok()) {
        node->session[target.name].offset = -1;
        records_->fail(batches.error());
        partition.not_before = clock_.now() + options_.brokers.retry_backoff_max;
        return 0;
    }
    if (batches->empty()) return 0;
    partition.fetch_epoch = LeaderEpoch(batches->back()->leader_epoch);
    partition.fetch_offset = target.offset = batches->back()->next_offset;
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
            // The log was truncated, although its leader epochs have not shown it.
            if (offset >= 0 && offset < partition->fetch_offset) {
                notices.push_back(text(lookups[index].query.partition) + " ends before offset " +
                                  std::to_string(partition->fetch_offset) +
                                  ", where the consumer stood; its position is reset to " +
                                  std::to_string(offset));
            } else {
                note_reset(&options_.brokers.outages->events(), lookups[index].query.partition,
                           partition->fetch_offset, offset, partition->reset_to);
            }
            records_->seek(lock, partition, offset, partition->reset_to);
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
    for (int attempt = 0; !stopping_; ++attempt) {
        if (attempt > 0) {
            if (rpc::is_login_failure(last.code) ||
                last.code == ErrorCode::topic_authorization_failed)
                break;
            const bool may_retry = co_await brokers_.wait_to_retry(attempt, deadline);
            if (!may_retry) break;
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
            for (const std::size_t index : calls[call].second) {
                const NamedPartition& name = queries[index].partition;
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
                    for (const std::size_t index : calls[call].second) {
                        const NamedPartition& name = queries[index].partition;
                        if (name.topic != topic.name ||
                            name.partition != partition.partition_index) {
                            continue;
                        }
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
    pump();
}

}  // namespace pabal::client
