// Fetch: returns record batches of partitions, as file ranges that the network port reads or sends.
//
// 4     isolation level (KIP-98) · 5 log start offset · 7 fetch sessions (KIP-227)
// 9     leader epochs (KIP-320) · 11 racks, so that consumers can fetch from followers (KIP-392)
// 12    last fetched epoch, diverging epoch (KIP-595) · 13 topic ids (KIP-516) · 15 replica state
// 16    node endpoints (KIP-951) · 17 directory ids · 18 the follower's high watermark (KIP-1166)
//
// A fetch waits in its session until min_bytes can be read, an error occurs, or max_wait_ms has
// passed. Only a reader at the end of its partitions waits for min_bytes: a response that has
// records is sent as soon as a limit or the end of a segment keeps others out of it.
//
// A partition that changes becomes pending in the session, and only pending partitions are read,
// each on its own shard. For the others, a full response repeats what the last one said.
//
// A follower's fetch tells the leader which records the follower holds, reads up to the log end
// offset, and waits for appends. Its wait also ends when the follower sends another request. If the
// follower knows a newer leader epoch than this broker, the fetch waits until this broker learns of
// it; Kafka's leader rejects such a fetch at once.
//
// The disk pool loads and verifies the records of a backlog before they are read, also between two
// fetches. A fetch waits for the disk only while it has no other records. One that continues a
// follower's session never does, because producers wait for its other partitions.
#include <algorithm>
#include <map>

#include "base/probe.h"
#include "broker/access.h"
#include "broker/current_leader.h"
#include "broker/dispatch.h"
#include "broker/faults/traffic_meter.h"
#include "broker/fetch_sessions.h"
#include "io/gate.h"
#include "runtime/partitions/partitions.h"
#include "runtime/partitions/pending_read.h"
#include "runtime/quorum/quorum.h"
#include "runtime/replicas/repair_fetch.h"
#include "wire/fetch.h"

namespace pabal::broker {
namespace {

using PartitionData = wire::FetchResponse::PartitionData;
using replication::Isolation;
using Stage = runtime::PendingRead::Stage;

// How often a fetch whose records the replication quota holds back tries again.
constexpr Duration quota_check = Duration::milliseconds(50);

// For how long a fetch whose records all come from one disk waits for more, to fill its response.
constexpr Duration disk_patience = Duration::milliseconds(500);

// For how long after a read from the disk a backlog counts as coming from there. The kernel reads
// ahead, so some of its records are in the page cache.
constexpr Duration backlog_memory = Duration::seconds(5);

// How many partitions a shard verifies for a follower's next fetch, ahead of other readers.
constexpr int most_verified_ahead = 4;

constexpr std::int32_t final_epoch = -1;
constexpr std::int32_t initial_epoch = 0;

// A partition that was read for the response.
struct Found {
    FetchedPartition* partition;
    runtime::ReadOutcome outcome{};
    bool urgent = false;    // The response must not wait.
    bool elsewhere = true;  // Not read yet, or asked of a shard that does not own it.
    bool lasting = false;   // The outcome holds until the partition reports a change.
    ErrorCode refusal = ErrorCode::none;
    std::size_t directory = 0;
    bool is_from_disk = false;
    bool is_loading = false;
};

class Fetch {
public:
    Fetch(Context* context, RequestContext* request, const Access* access, FetchSession* session,
          const wire::FetchRequest& message, bool full)
        : context_(context), request_(request), access_(access), session_(session), full_(full) {
        follower_.follower = follower_of(message, request->version);
        if (is_follower() && request->version >= 15)
            follower_.broker_epoch = message.replica_state.replica_epoch;
        isolation_ = message.isolation_level == 1 && !is_follower() ? Isolation::read_committed
                                                                    : Isolation::read_uncommitted;
        if (request->version >= 11) {
            reader_ = replication::Reader::any_replica;
            if (context->partitions.rack_aware()) rack_ = message.rack_id;
        }
        max_bytes_ = std::clamp(message.max_bytes, 0, context->partitions.fetch_max_bytes());
        min_bytes_ = std::min(message.min_bytes, max_bytes_);
        is_extended_ = message.is_extended;
        requested_ = message.topics;
    }

    bool is_follower() const { return follower_.follower != no_broker; }

    // Reads the records for the response, within the limits of the request, and waits for the disk
    // if it has to. Returns false if another request takes the session, or the client gives up.
    io::Task<bool> read_and_load() {
        const auto epoch = session_->epoch();
        co_await read_all();
        if (!awaits_loads()) co_return true;
        io::Clock* clock = &context_->clock;
        const Instant patience_end = clock->now() + disk_patience;
        while (true) {
            drop_found();
            io::Gate gate(*clock);
            session_->set_waiting(&gate);
            const Instant deadline = bytes_ > 0 ? patience_end : clock->now() + disk_patience;
            co_await gate.opened(deadline);
            session_->stop_waiting(&gate);
            if (session_->epoch() != epoch || request_->peer->has_given_up()) co_return false;
            if (loading_count_ > 1 && gate.is_open()) {
                co_await read_changed();
                if (awaits_loads() && (bytes_ == 0 || clock->now() < patience_end)) continue;
            }
            co_await read_all();
            if (bytes_ > 0 || !awaits_loads()) co_return true;
        }
    }

    io::Task<void> read_all() {
        found_.clear();
        for (auto* partition : session_->take_changed()) partition->available_bytes = 0;
        if (full_) session_->sort_pending();
        for (auto* partition = session_->first_pending(); partition;
             partition = FetchSession::next_pending(partition))
            found_.push_back({partition});
        if (!read_here()) co_await read_on_shards();
        bytes_ = 0;
        respond_now_ = false;
        is_held_back_ = false;
        loading_count_ = 0;
        directory_.reset();
        may_fill_ = true;
        is_cut_short_ = false;
        filled_count_ = 0;
        std::size_t unknown = 0;
        for (Found& found : found_) {
            // Each shard has read as if it had the whole response to itself.
            const std::int64_t room =
                std::min<std::int64_t>(found.partition->max_bytes, max_bytes_ - bytes_);
            if (bytes_ > 0 && std::cmp_greater(found.outcome.records.size(), room)) {
                found.outcome.records = Rope();
                found.outcome.aborted_transactions.clear();
                found.outcome.is_cut_short = true;
            }
            found.partition->available_bytes = 0;
            found.partition->is_loading = false;
            count(found);
            if (!found.partition->observes) ++unknown;
        }
        has_unknown_ = unknown > 0;
        if (unknown == session_->size()) respond_now_ = true;
    }

    // Updates the number of available bytes after partitions have changed.
    io::Task<void> read_changed() {
        found_.clear();
        for (auto* partition : session_->take_changed()) found_.push_back({partition});
        if (!read_here()) co_await read_on_shards();
        for (const Found& found : found_) count(found);
    }

    // Whether nearly every change ends the wait, so that counting bytes first would be in vain.
    bool takes_any_record() const {
        return min_bytes_ <= 1 && isolation_ == Isolation::read_uncommitted;
    }
    bool may_respond() const {
        if (respond_now_ || bytes_ >= min_bytes_) return true;
        return bytes_ > 0 && (is_cut_short_ || std::cmp_equal(filled_count_, session_->size()));
    }
    bool is_held_back() const { return is_held_back_; }
    void drop_found() { found_.clear(); }

    // Whether this broker has all partitions, and the client may read them.
    bool has_found_all() const {
        return std::ranges::all_of(found_,
                                   [](const Found& found) { return found.partition->observes; });
    }

    // Moves the records into the response. Unless it is full, leaves out unchanged partitions.
    void answer(wire::FetchResponse* response) {
        if (!full_) {
            for (Found& found : found_) answer_read(found, response);
            return;
        }
        response->responses.reserve(requested_.size());
        auto next_read = found_.begin();
        runtime::ReadOutcome quiet;
        for (FetchedPartition* partition : session_->in_order()) {
            if (next_read != found_.end() && next_read->partition == partition) {
                answer_read(*next_read++, response);
                continue;
            }
            quiet.high_watermark = partition->sent_high_watermark;
            quiet.last_stable_offset = partition->sent_last_stable_offset;
            quiet.log_start_offset = partition->sent_log_start_offset;
            write(partition, &quiet, response);
        }
    }

private:
    bool waits_for_pool() const { return full_ || !is_follower(); }
    bool awaits_loads() const {
        if (loading_count_ <= 0 || !waits_for_pool()) return false;
        // A session with unknown partitions may end with this request, and its loads with it.
        if (respond_now_) return bytes_ == 0 && has_unknown_;
        return bytes_ == 0 || (may_fill_ && bytes_ < max_bytes_);
    }

    void answer_read(Found& found, wire::FetchResponse* response) {
        FetchedPartition* partition = found.partition;
        runtime::ReadOutcome& outcome = found.outcome;
        context_->partitions.count_out(outcome.records.size());
        if (outcome.throttled) {
            context_->partitions.leader_quota().record(outcome.records.size(),
                                                       context_->clock.now());
        }
        const bool has_records = !outcome.records.empty();
        const bool failed = outcome.error != ErrorCode::none;
        const bool more = !failed && !outcome.diverging &&
                          (outcome.held_back || outcome.awaits_next_fetch ||
                           partition->fetch_offset < outcome.readable_end);
        const bool include = full_ || has_records || failed || outcome.diverging ||
                             outcome.preferred_read_replica != no_broker ||
                             outcome.high_watermark != partition->sent_high_watermark ||
                             outcome.log_start_offset != partition->sent_log_start_offset;
        // After an error, the next successful response must include the partition.
        const bool resend = failed || outcome.diverging;
        partition->sent_high_watermark = resend ? Offset(-1) : outcome.high_watermark;
        partition->sent_log_start_offset = outcome.log_start_offset;
        partition->sent_last_stable_offset = outcome.last_stable_offset;
        partition->sent_is_lasting = found.lasting && !resend;
        if (has_records || failed) partition->pending_read.reset();
        if (has_records) {
            session_->move_to_end(partition);
            request_->peer->affinity.used(partition->shard);
            if (!is_follower()) note_fetched(*partition, outcome);
        } else if (!failed && !more && !FetchSession::has_changed(partition)) {
            session_->remove_pending(partition);
        }
        if (include) write(partition, &outcome, response);
    }

    void note_fetched(const FetchedPartition& fetched, const runtime::ReadOutcome& outcome) const {
        const auto meter = TrafficMeter::of(*context_);
        if (const auto* topic = meter ? topic_of(*context_, fetched) : nullptr)
            meter->note_fetched(*request_, topic->name(), fetched.index, fetched.fetch_offset,
                                outcome);
    }

    void count(const Found& found) {
        const auto size = static_cast<std::int64_t>(found.outcome.records.size());
        const auto earlier = std::exchange(found.partition->available_bytes, size);
        const auto limit = std::max(found.partition->max_bytes, 1);
        bytes_ += size - earlier;
        filled_count_ += int{size >= limit} - int{earlier >= limit};
        loading_count_ += int{found.is_loading} - int{found.partition->is_loading};
        found.partition->is_loading = found.is_loading;
        if (size > 0 || found.is_loading) {
            const bool is_same_disk = directory_.value_or(found.directory) == found.directory;
            may_fill_ &= found.is_from_disk && is_same_disk;
            directory_ = found.directory;
        }
        respond_now_ |= found.urgent;
        is_held_back_ |= found.outcome.held_back;
        is_cut_short_ |= found.outcome.is_cut_short;
    }

    // Checks the rights before each read, since a session outlives them.
    void authorize_found() {
        const FetchedPartition* previous = nullptr;
        ErrorCode refusal = ErrorCode::none;
        for (Found& found : found_) {
            const FetchedPartition& fetched = *found.partition;
            if (!previous || previous->topic_id != fetched.topic_id ||
                previous->topic_name != fetched.topic_name)
                refusal = refusal_of(fetched);
            previous = &fetched;
            found.refusal = refusal;
        }
    }

    ErrorCode refusal_of(const FetchedPartition& fetched) const {
        Status allowed;
        if (is_follower()) {
            allowed = access_->check(AclResource::cluster, cluster_resource_name);
        } else if (!session_->uses_topic_ids()) {
            allowed = access_->check(AclResource::topic, fetched.topic_name);
        } else if (const auto* topic = topic_of(*context_, fetched)) {
            allowed = access_->check(AclResource::topic, topic->name());
        } else {
            // The partition's shard may know the topic already, and must not read it unchecked.
            return ErrorCode::unknown_topic_id;
        }
        return allowed.ok() ? ErrorCode::none : ErrorCode::topic_authorization_failed;
    }

    // Reads the partitions in found_ if all are on this shard, as usual. Returns whether it did.
    bool read_here() {
        const auto is_here = [this](const Found& found) {
            return found.partition->observes && found.partition->shard == context_->siblings.here();
        };
        if (access_->is_restricted()) authorize_found();
        if (!std::ranges::all_of(found_, is_here)) return false;
        std::int64_t bytes = 0;
        for (Found& found : found_) {
            read_one(*context_, &found, &bytes);
            if (!found.outcome.awaits_disk) continue;
            // Starts over, so that one count of bytes covers all partitions.
            for (Found& each : found_) each.elsewhere = true;
            return false;
        }
        return std::ranges::none_of(found_, &Found::elsewhere);
    }

    // Reads the remaining partitions. One that has moved is read again on its new shard.
    io::Task<void> read_on_shards() {
        constexpr int most_attempts = 4;
        const auto& shards = context_->siblings;
        std::vector<std::vector<Found*>> by_shard;
        const auto unread = [](const Found& found) { return found.elsewhere; };
        session_->set_reading(true);
        for (int attempt = 0; attempt < most_attempts && std::ranges::any_of(found_, unread);
             ++attempt) {
            by_shard.assign(shards.count(), {});
            for (Found& found : found_) {
                if (!found.elsewhere) continue;
                FetchedPartition* fetched = found.partition;
                if (attempt > 0 && is_moving(*fetched)) co_await context_->partitions.move_ended();
                if (!fetched->observes && shards.count() > 1)
                    fetched->shard = context_->partitions.shard_of(topic_of(*context_, *fetched),
                                                                   fetched->index);
                by_shard[fetched->shard].push_back(&found);
            }
            std::vector<io::Mailbox::Job> jobs;
            for (io::ShardId shard = 0; shard < shards.count(); ++shard) {
                if (!by_shard[shard].empty())
                    jobs.push_back({shard, read_on(shards[shard], by_shard[shard])});
            }
            co_await shards.run_all(std::move(jobs));
        }
        session_->set_reading(false);
    }

    bool is_moving(const FetchedPartition& fetched) const {
        const auto* topic = topic_of(*context_, fetched);
        return topic && topic->route(fetched.index) && topic->route(fetched.index)->moving;
    }

    // Runs on the shard of `owner`, as do the following functions up to `read`.
    io::Task<void> read_on(const Context* owner, std::span<Found*> partitions) const {
        std::int64_t bytes = 0;
        int started_count = 0;
        for (Found* found : partitions) {
            read_one(*owner, found, &bytes);
            if (!found->outcome.awaits_disk) continue;
            const FetchedPartition& fetched = *found->partition;
            if (fetched.pending_read->stage != Stage::due || fetched.pending_read->needs_disk)
                continue;
            if (waits_for_pool()) {
                co_await fetched.partition->prepare_read(fetched.pending_read, session_, nullptr);
                read_one(*owner, found, &bytes);
            } else if (++started_count <= most_verified_ahead) {
                start(fetched);
            }
        }
        start_loads(*owner, partitions);
    }

    void start(const FetchedPartition& fetched) const {
        io::detach(fetched.partition->prepare_read(fetched.pending_read, session_, &fetched));
    }

    // Keeps each disk loading up to one response, for the partitions that have waited longest.
    void start_loads(const Context& owner, std::span<Found*> partitions) const {
        std::vector<Found*> cold;
        std::map<std::size_t, std::int64_t> loading_bytes;  // By log directory.
        const auto note_loading = [&](Found* found) {
            const FetchedPartition& fetched = *found->partition;
            found->is_loading = true;
            loading_bytes[found->directory] += std::min<std::int64_t>(
                fetched.pending_read->max_bytes, fetched.partition->log()->size_bytes());
        };
        for (Found* found : partitions) {
            const FetchedPartition& fetched = *found->partition;
            if (!found->outcome.awaits_disk || !fetched.pending_read->needs_disk) continue;
            // While other partitions were verified, this one may have finished, or lost its log.
            if (!fetched.partition->log()) continue;
            if (fetched.pending_read->stage == Stage::due) {
                cold.push_back(found);
            } else {
                note_loading(found);
            }
        }
        // A client that connects anew for each fetch has no history, so chance gives each a turn.
        if (cold.size() > 2) {
            const auto turn = owner.partitions.ports().random.between(1, std::ssize(cold) - 1);
            std::rotate(cold.begin() + 1, cold.begin() + turn, cold.end());
        }
        std::ranges::stable_sort(cold, {}, [this](const Found* found) {
            return std::min(found->partition->pending_read->since, request_->received);
        });
        for (Found* found : cold) {
            if (loading_bytes[found->directory] >= std::max(max_bytes_, 1)) continue;
            note_loading(found);
            start(*found->partition);
        }
    }

    // `bytes` counts what this shard has read for the response.
    void read_one(const Context& owner, Found* found, std::int64_t* bytes) const {
        const auto left = static_cast<std::int32_t>(std::max<std::int64_t>(max_bytes_ - *bytes, 0));
        if (const ErrorCode error = resolve(owner, found); error != ErrorCode::none) {
            found->outcome = {};  // An earlier read may have left records.
            found->outcome.error = error;
        } else {
            found->outcome = read(owner, *found->partition, left, *bytes == 0);
            // A partition reports neither that a nearer replica has caught up, nor that it is a
            // follower with damage. A follower's fetch must reach it each time.
            found->lasting = !is_follower() && rack_.empty() && !found->outcome.awaits_disk &&
                             found->partition->partition->leads();
            note_source(owner, found);
        }
        found->urgent = is_urgent(*found->partition, found->outcome);
        *bytes += static_cast<std::int64_t>(found->outcome.records.size());
    }

    static void note_source(const Context& owner, Found* found) {
        FetchedPartition& fetched = *found->partition;
        found->directory = fetched.partition->directory()->index;
        if (fetched.pending_read && fetched.pending_read->needs_disk) {
            fetched.backlog_until = owner.clock.now() + backlog_memory;
            found->is_from_disk = true;
        } else {
            found->is_from_disk =
                found->outcome.is_cut_short && owner.clock.now() < fetched.backlog_until;
        }
    }

    bool is_urgent(const FetchedPartition& fetched, const runtime::ReadOutcome& outcome) const {
        if (!fetched.partition) return is_follower();
        if (is_follower()) {
            // This broker will soon receive the metadata that the follower has already applied.
            const bool ahead = fetched.current_leader_epoch > fetched.partition->leader_epoch();
            if (ahead && (outcome.error == ErrorCode::unknown_leader_epoch ||
                          outcome.error == ErrorCode::not_leader_or_follower))
                return false;
            if (outcome.error == ErrorCode::none) {
                if (outcome.awaits_next_fetch) return true;
                // Followers delete the same records as the leader, without delay.
                if (outcome.log_start_offset > fetched.log_start_offset &&
                    outcome.log_start_offset != fetched.sent_log_start_offset)
                    return true;
                if (context_->partitions.rack_aware() &&
                    outcome.high_watermark != fetched.sent_high_watermark)
                    return true;
            }
        }
        return outcome.error != ErrorCode::none || outcome.diverging.has_value() ||
               outcome.preferred_read_replica != no_broker;
    }

    const runtime::Topic* topic_of(const Context& context,
                                   const FetchedPartition& partition) const {
        return session_->uses_topic_ids() ? context.partitions.topic(partition.topic_id)
                                          : context.partitions.topic(partition.topic_name);
    }

    // Looks the partition up, unless that was done before and it is still there.
    ErrorCode resolve(const Context& owner, Found* found) const {
        FetchedPartition* fetched = found->partition;
        if (found->refusal != ErrorCode::none) {
            fetched->watch(nullptr, {});
            found->elsewhere = false;
            return found->refusal;
        }
        runtime::Partition* partition = fetched->partition.get();
        const runtime::Topic* topic = nullptr;
        if (!partition || partition->deleted()) {
            topic = topic_of(owner, *fetched);
            partition = topic ? topic->partition(fetched->index) : nullptr;
        }
        using Interest = runtime::PartitionObserver::Interest;
        fetched->watch(partition,
                       is_follower() ? Interest::appended_records : Interest::committed_records);
        found->elsewhere = !partition && topic && topic->route(fetched->index);
        if (partition) return ErrorCode::none;
        if (!topic && session_->uses_topic_ids()) return ErrorCode::unknown_topic_id;
        return topic && topic->image->partition(fetched->index)
                   ? ErrorCode::not_leader_or_follower
                   : ErrorCode::unknown_topic_or_partition;
    }

    runtime::ReadOutcome read(const Context& owner, FetchedPartition& fetched,
                              std::int32_t limit_bytes, bool at_least_one) const {
        runtime::ReadOutcome outcome;
        const replication::ReadPlace place{fetched.fetch_offset, fetched.current_leader_epoch,
                                           fetched.last_fetched_epoch};
        limit_bytes = std::min(fetched.max_bytes, limit_bytes);
        auto* partition = fetched.partition.get();
        auto* pending = &fetched.pending_read;
        if (is_follower()) {
            replication::FollowerFetch follower = follower_;
            follower.offset = fetched.fetch_offset;
            follower.log_start = fetched.log_start_offset;
            follower.sent_after = fetched.rounds.sent_after(request_->received, owner.clock.now());
            follower.eligible =
                owner.partitions.is_eligible(follower.follower, follower.broker_epoch);
            outcome = partition->read_as_follower(place, follower, fetched.position_is_new,
                                                  limit_bytes, at_least_one, pending);
            if (outcome.error == ErrorCode::none && !outcome.diverging)
                fetched.position_is_new = false;
            return outcome;
        }
        if (!rack_.empty()) {
            const auto nearer = partition->preferred_read_replica(rack_, fetched.fetch_offset);
            if (nearer != no_broker) {
                outcome = partition->read(place, isolation_, 0, false, reader_);
                if (outcome.error == ErrorCode::none) outcome.preferred_read_replica = nearer;
                return outcome;
            }
        }
        // kafka-go (version 10) and kafka-python 2.0 (version 4) take control records for data.
        if (request_->version < 11) {
            return partition->read_without_resets(place, isolation_, limit_bytes, at_least_one,
                                                  pending);
        }
        return partition->read(place, isolation_, limit_bytes, at_least_one, reader_, pending);
    }

    void write(FetchedPartition* fetched, runtime::ReadOutcome* outcome,
               wire::FetchResponse* response) {
        auto& topics = response->responses;
        const bool same_topic = !topics.empty() && topics.back().topic_id == fetched->topic_id &&
                                topics.back().topic == fetched->topic_name;
        if (!same_topic) {
            auto& topic = topics.emplace_back();
            topic.topic = fetched->topic_name;
            topic.topic_id = fetched->topic_id;
            if (full_ && topics.size() <= requested_.size())
                topic.partitions.reserve(requested_[topics.size() - 1].partitions.size());
        }
        auto& data = topics.back().partitions.emplace_back();
        data.partition_index = fetched->index;
        data.error_code = outcome->error;
        data.high_watermark = outcome->high_watermark;
        data.last_stable_offset = outcome->last_stable_offset;
        data.log_start_offset = outcome->log_start_offset;
        data.preferred_read_replica = outcome->preferred_read_replica;
        if (is_extended_) {
            data.replicated_end = outcome->tombstones.replicated_end;
            data.intact_from = outcome->tombstones.intact_from;
        }
        if (outcome->diverging) {
            data.diverging_epoch.epoch = outcome->diverging->epoch;
            data.diverging_epoch.end_offset = outcome->diverging->end_offset;
        }
        if (isolation_ == Isolation::read_committed) {
            auto& aborted = data.aborted_transactions.emplace();
            for (const auto& transaction : outcome->aborted_transactions)
                aborted.push_back({transaction.producer, transaction.first_offset});
        } else if (outcome->error == ErrorCode::unknown_topic_or_partition ||
                   outcome->error == ErrorCode::unknown_topic_id ||
                   outcome->error == ErrorCode::topic_authorization_failed) {
            data.aborted_transactions.emplace();  // As in Kafka, empty and not null.
        }
        data.records = std::move(outcome->records);
        if (outcome->error == ErrorCode::none) return;
        request_->failed(outcome->error);
        const bool refuses = outcome->error == ErrorCode::not_leader_or_follower;
        if (request_->version >= 16 &&
            (refuses || outcome->error == ErrorCode::fenced_leader_epoch)) {
            const auto image = context_->image();
            if (const auto* topic = topic_of(*context_, *fetched)) {
                add_current_leader(response, &data, topic->image->partition(fetched->index), *image,
                                   request_->peer->listener_name,
                                   refuses ? context_->broker_id : no_broker);
            }
        }
    }

    Context* context_;
    RequestContext* request_;
    const Access* access_;
    FetchSession* session_;
    std::span<const wire::FetchRequest::FetchTopic> requested_;
    bool full_;  // The response contains all partitions, not only those that changed.
    bool is_extended_ = false;  // The request asks for pabal's own fields.
    Isolation isolation_;
    replication::Reader reader_ = replication::Reader::consumer;
    replication::FollowerFetch follower_;  // Its id is -1 for a consumer.
    std::string rack_;                     // Empty unless this broker selects replicas by rack.
    std::int32_t max_bytes_ = 0;
    std::int32_t min_bytes_ = 0;
    std::vector<Found> found_;
    std::int64_t bytes_ = 0;
    bool respond_now_ = false;
    bool is_held_back_ = false;
    bool is_cut_short_ = false;  // In any partition.
    int filled_count_ = 0;       // Partitions whose records reach their limit.
    bool has_unknown_ = false;
    int loading_count_ = 0;
    // All records that were found or are being loaded come from the disk of one log directory.
    bool may_fill_ = true;
    std::optional<std::size_t> directory_;
};

// Brings a session here that another shard has, because the client's connection was there.
io::Task<void> claim_session(Context* context, std::int32_t id, std::string principal) {
    const auto& shards = context->siblings;
    const auto hand_over = [id, &principal, here = shards.mailbox()](Context* there) {
        FetchSessions& sessions = there->fetch_sessions;
        return sessions.contains(id, principal) ? sessions.hand_over(id, here) : nullptr;
    };
    for (io::ShardId shard = 0; shard < shards.count(); ++shard) {
        if (shard == shards.here()) continue;
        auto session = co_await shards.call(shard, hand_over);
        if (!session) continue;
        REACHED("fetch-session-changes-its-shard");
        context->fetch_sessions.take_over(std::move(session), context->clock.now());
        break;
    }
}

// Answers a replica that asks for a range that it has lost.
io::Task<wire::FetchResponse> fetch_for_repair(Context* context,
                                               wire::FetchRequest::RepairRange range) {
    const runtime::Partitions& partitions = context->partitions;
    const auto shard = partitions.shard_of(partitions.topic(range.topic_id), range.partition);
    return context->siblings.call(shard, [range](Context* owner) {
        return runtime::answer_repair(owner->partitions.find({range.topic_id, range.partition}),
                                      range);
    });
}

}  // namespace

io::Task<wire::FetchResponse> handle_fetch(Context* context, RequestContext* request,
                                           wire::FetchRequest message) {
    // On a controller listener, members of the quorum fetch the metadata log.
    if (request->peer->role == ListenerRole::controller) {
        auto metadata = co_await context->quorum->fetch(std::move(message), request->version);
        request->failed(metadata.error_code);
        co_return metadata;
    }
    const Access access(context, request);
    const std::string& principal = request->peer->principal.text;
    wire::FetchResponse response;
    if (message.repair.topic_id != TopicId()) {
        if (access.check(AclResource::cluster, cluster_resource_name).ok())
            co_return co_await fetch_for_repair(context, message.repair);
        response.error_code = ErrorCode::cluster_authorization_failed;
        request->failed(response.error_code);
        co_return response;
    }
    const bool by_id = request->version >= 13;
    const auto now = context->clock.now();
    auto& sessions = context->fetch_sessions;
    if (message.session_id != 0 && !sessions.contains(message.session_id, principal)) {
        co_await claim_session(context, message.session_id, principal);
        if (!sessions.contains(message.session_id, principal)) message.session_id = 0;
    }
    std::shared_ptr<FetchSession> session;
    bool full = true;
    if (message.session_epoch == initial_epoch || message.session_epoch == final_epoch) {
        if (message.session_id != 0) sessions.close(message.session_id);
    } else {
        auto continued = sessions.resume(message.session_id, message.session_epoch, by_id, now);
        if (continued.error != ErrorCode::none) {
            request->failed(continued.error);
            response.error_code = continued.error;
            co_return response;
        }
        session = std::move(continued.session);
        session->update(message);
        full = session->size() == 0;
        if (full) sessions.close(session->id());
    }
    const bool continues = !full;
    if (request->throttle > Duration()) {
        if (continues) response.session_id = session->id();
        co_return response;
    }

    if (!session) {
        session = sessions.take_implicit(request->peer, message, request->version,
                                         context->siblings.mailbox());
    }
    const auto epoch = session->epoch();
    if (access.is_restricted()) session->judge_by(access.image().acls());
    Fetch fetch(context, request, &access, session.get(), message, full);
    bool has_session = co_await fetch.read_and_load();
    const auto deadline = now + Duration::milliseconds(message.max_wait_ms);
    bool waiting = message.max_wait_ms > 0;
    while (has_session && waiting && !fetch.may_respond()) {
        fetch.drop_found();
        io::Gate gate(context->clock);
        session->set_waiting(&gate);
        if (fetch.is_follower()) request->delay(&gate);
        co_await gate.opened(fetch.is_held_back()
                                 ? std::min(deadline, context->clock.now() + quota_check)
                                 : deadline);
        request->delayed = nullptr;
        session->stop_waiting(&gate);
        has_session = session->epoch() == epoch;
        if (!has_session) break;
        waiting = context->clock.now() < deadline && !(fetch.is_follower() && request->released);
        if (waiting && !fetch.takes_any_record() && !fetch.is_held_back()) {
            co_await fetch.read_changed();
            if (!fetch.may_respond()) continue;
            waiting = false;
        }
        has_session = co_await fetch.read_and_load();
    }
    if (!has_session) {
        // The end of its session cancels the loads for a client that has given up.
        if (session->epoch() == epoch) sessions.close(session->id());
        request->failed(ErrorCode::invalid_fetch_session_epoch);
        response.error_code = ErrorCode::invalid_fetch_session_epoch;
        co_return response;
    }
    fetch.answer(&response);
    if (continues) {
        response.session_id = session->id();
    } else if (message.session_epoch == initial_epoch && session->size() > 0) {
        session->principal = principal;
        session->is_of_node = request->peer->kind == PeerKind::node;
        response.session_id = sessions.keep(session, context->clock.now());
    }
    // Made-up partitions must not take memory beyond their request.
    if (session->id() == 0 && fetch.has_found_all()) sessions.keep_implicit(request->peer, session);
    co_return response;
}

}  // namespace pabal::broker
