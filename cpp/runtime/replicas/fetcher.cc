#include "runtime/replicas/fetcher.h"

#include <algorithm>
#include <iterator>

#include "base/log.h"
#include "base/probe.h"
#include "io/gate.h"
#include "io/ports.h"
#include "metadata/broker_config.h"
#include "metadata/cluster_image.h"
#include "record/record_batch.h"
#include "runtime/partitions/partitions.h"
#include "wire/list_offsets.h"

namespace pabal::runtime {
namespace {

using Do = replication::FollowerStep::Do;

// A new leader may not know yet that it leads.
constexpr Duration first_back_off = Duration::milliseconds(5);
// How long a throttled partition is not fetched.
constexpr Duration quota_pause = Duration::milliseconds(100);
constexpr std::int64_t latest_timestamp = -1;
constexpr std::int64_t earliest_timestamp = -2;

Duration doubled(Duration back_off, Duration most) {
    if (back_off == Duration()) return std::min(first_back_off, most);
    return std::min(back_off + back_off, most);
}

struct Prefix {
    std::size_t size;
    Offset end;  // Only set if further batches follow.
};

// Returns the first batches that reach `least_bytes`, or everything if no whole batch follows them.
Prefix prefix_of(const Bytes& batches, std::size_t least_bytes) {
    record::BatchWalker walker(batches, record::Formats::all);
    Prefix prefix{0, Offset(-1)};
    for (auto next = walker.next(); next.ok() && *next; next = walker.next()) {
        if (prefix.size >= least_bytes) return prefix;
        prefix = {walker.position(), (*next)->next_offset()};
    }
    return {batches.size(), Offset(-1)};
}

}  // namespace

void FollowerFetchRequest::fill(int version) {
    if (version >= 15) {
        replica_id = no_broker;
    } else {
        replica_state = ReplicaState();
    }
}

Fetcher::Fetcher(io::Ports* ports, const metadata::BrokerConfig* config, Partitions* partitions,
                 const Logger* log, std::unique_ptr<FetchPeer> peer)
    : ports_(ports),
      peer_(std::move(peer)),
      partitions_(partitions),
      log_(peer_->options.link.empty()
               ? log->with({{"leader", peer_->options.broker}})
               : log->with({{"link", peer_->options.link}, {"leader", peer_->options.broker}})),
      max_bytes_(static_cast<std::int32_t>(config->integer("replica.fetch.max.bytes"))),
      response_max_bytes_(
          static_cast<std::int32_t>(config->integer("replica.fetch.response.max.bytes"))),
      min_bytes_(static_cast<std::int32_t>(config->integer("replica.fetch.min.bytes"))),
      max_back_off_(Duration::milliseconds(config->integer("replica.fetch.backoff.ms"))),
      answer_timeout_(Duration::milliseconds(config->integer("replica.socket.timeout.ms"))),
      lag_max_(Duration::milliseconds(config->integer("replica.lag.time.max.ms"))),
      wait_(peer_->options.wait) {}

Fetcher::~Fetcher() {
    ASSERT(!running_ && !sending_, "a fetcher is stopped before it goes");
    if (retry_timer_ != 0) ports_->clock.cancel(retry_timer_);
}

void Fetcher::pair_with(Fetcher* backlogs) {
    partner_ = backlogs;
    backlogs->partner_ = this;
    backlogs->copies_backlogs_ = true;
}

Fetcher::Followed* Fetcher::find(const TopicPartition& id) {
    const auto found = followed_.find(id);
    return found == followed_.end() ? nullptr : found->second.get();
}

// --- what the metadata says

void Fetcher::follow(std::shared_ptr<Partition> partition) {
    Followed* followed = find(partition->id());
    if (!followed) followed = partner_->find(partition->id());
    if (!followed || followed->partition != partition) {
        leave(partition->id());
        followed = insert(partition);
        // Until its first response, a replica that is out of sync counts as behind.
        followed->behind = is_out_of_sync(*partition);
    } else if (followed->fetcher == partner_ && !followed->behind && !is_out_of_sync(*partition)) {
        // It has joined the in-sync replicas while the high watermark stood still.
        partner_->begin_hand_over(followed);
    }
    followed->fetcher->begin(followed);
}

void Fetcher::leave(const TopicPartition& id) {
    for (Fetcher* each : {this, partner_}) {
        if (Followed* followed = each->find(id)) each->remove(followed);
    }
}

bool Fetcher::is_out_of_sync(const Partition& partition) const {
    return peer_->options.link.empty() &&
           std::ranges::count(partition.leadership().in_sync, peer_->options.replica_id) == 0;
}

Fetcher::Followed* Fetcher::insert(std::shared_ptr<Partition> partition) {
    auto& followed = followed_[partition->id()];
    followed = std::make_unique<Followed>();
    followed->fetcher = this;
    followed->id = partition->id();
    followed->observe(partition->observers(), PartitionObserver::Interest::standing);
    followed->partition = std::move(partition);
    return followed.get();
}

void Fetcher::begin(Followed* followed) {
    followed->awaits_metadata = false;
    followed->back_off = Duration();
    followed->not_before = Instant();
    // A change of the metadata ends a back-off, but not the wait for a quota.
    if (followed->behind && !followed->in_session && over_quota(*followed)) {
        pause(followed, quota_pause);
    } else {
        enqueue(followed);
    }
    if (running_ || stopping_) return;
    running_ = true;
    io::detach(run());
}

void Fetcher::remove(Followed* followed) {
    const TopicPartition id = followed->id;
    remove_from_session(followed);
    if (followed->pending) std::erase(pending_, id);
    if (followed->paused) std::erase(paused_, id);
    followed_.erase(id);
    give_up_needless_opening();
    send_changes();
}

void Fetcher::leader_changed() {
    connect_back_off_ = Duration();
    wait_over_.notify_all();
}

void Fetcher::enqueue(Followed* followed) {
    if (followed->pending || followed->awaits_metadata || followed->leaves_after) return;
    if (followed->not_before > ports_->clock.now()) return;
    followed->pending = true;
    pending_.push_back(followed->id);
    send_changes();
}

// Sends pending changes of the session at once if the loop is only waiting.
void Fetcher::send_changes() {
    if (stopping_) return;
    if (connection_ || connect_back_off_ <= Duration()) wait_over_.notify_all();
    if (receiving_ && !sending_ && !session_lost_ && session_id_ != 0 && out_of_range_.empty() &&
        has_room() && has_changes()) {
        sending_ = true;
        io::detach(send_another());
    }
}

// A login can be repeated, or the connection replaced, only while no fetch is in flight.
bool Fetcher::has_room() const {
    // One fetch waits at the leader, a second makes the leader answer the first. A fetch of a
    // backlog does not wait, and a second would get the same records again.
    const std::size_t most_in_flight = copies_backlogs_ ? 1 : 2;
    return in_flight_.size() < most_in_flight && !connection_->session().should_log_in_again() &&
           !connection_->session().may_be_misdirected();
}

// --- between the two fetchers of a pair

// Called after each append. A partition returns as soon as it has all committed records, so that
// the main fetcher sends the fetch with which it joins the in-sync replicas.
bool Fetcher::belongs_to_partner(Followed* followed, std::size_t fetched_bytes) {
    const Partition& partition = *followed->partition;
    const Instant now = ports_->clock.now();
    // Below min.insync.replicas the high watermark stands still, so it may hide a backlog.
    const bool may_lack_more =
        std::ssize(partition.leadership().in_sync) < partition.config()->min_in_sync_replicas &&
        is_out_of_sync(partition);
    if (!followed->behind && !may_lack_more) {
        // For this long, the leader lets producers wait for a replica that is about to join. One
        // that has joined can fall behind only after the leader has stopped waiting for it.
        const bool has_joined = peer_->options.link.empty() && !is_out_of_sync(partition);
        followed->shares_until = has_joined ? Instant() : now + lag_max_;
        return copies_backlogs_;
    }
    return !copies_backlogs_ && now >= followed->shares_until &&
           (followed->behind || std::cmp_greater(fetched_bytes, max_bytes_ / 2));
}

void Fetcher::begin_hand_over(Followed* followed) {
    if (followed->leaves_after) return;
    remove_from_session(followed);
    followed->follower.forget();
    followed->leaves_after = request_count_;
    leaving_.push_back(followed->id);
    send_changes();
}

// A leader may take a partition's offset from each fetch of its session, as Kafka does. So the
// partner begins only when the fetches with the old offset have been answered.
// Invariant: one-connection-fetches.
void Fetcher::complete_hand_overs() {
    std::uint64_t first_unanswered = request_count_ + (sending_ ? 0 : 1);
    if (!in_flight_.empty()) first_unanswered = in_flight_.front().number;
    for (const TopicPartition& id : std::exchange(leaving_, {})) {
        Followed* followed = find(id);
        if (!followed || !followed->leaves_after) continue;
        if (*followed->leaves_after >= first_unanswered) {
            REACHED("hand-over-awaits-a-fetch");
            leaving_.push_back(id);
            continue;
        }
        if (copies_backlogs_) {
            REACHED("replica-returns-to-the-main-fetcher");
        } else {
            REACHED("backlog-gets-its-own-fetcher");
        }
        Followed* adopted = partner_->insert(followed->partition);
        adopted->behind = followed->behind;
        adopted->shares_until = followed->shares_until;
        remove(followed);
        partner_->begin(adopted);
    }
}

// A leader that limits connections may accept the main one only.
void Fetcher::give_back_backlogs(std::string_view why) {
    if (!std::exchange(unreachable_logged_, true)) {
        log_.warning("cannot open a connection for backlogs, so they delay other partitions",
                     {{"why", why}});
    }
    for (auto& [id, followed] : followed_) {
        followed->shares_until = ports_->clock.now() + lag_max_;
        begin_hand_over(followed.get());
    }
}

// --- the loop

io::Task<void> Fetcher::run() {
    while (!stopping_) {
        if (!leaving_.empty()) complete_hand_overs();
        if (followed_.empty()) {
            if (connection_) {
                const std::string why = "no partition is left to fetch";
                co_await disconnect(why);
                continue;
            }
            connect_back_off_ = Duration();
            co_await wait(Instant::never());
            continue;
        }
        if (!connection_) {
            const bool connected = co_await connect();
            if (connected || stopping_ || followed_.empty()) continue;
            connect_back_off_ = doubled(connect_back_off_, max_back_off_);
            const auto until = ports_->clock.now() + connect_back_off_;
            co_await wait(until);
            continue;
        }
        if (in_flight_.empty() && connection_->session().may_be_misdirected()) {
            const std::string why = "the broker at the leader's address does not lead";
            co_await disconnect(why);
            continue;
        }
        drop_unfetchable();
        const bool may_send =
            has_changes() && has_room() && session_id_ != 0 && out_of_range_.empty();
        if (!session_lost_ && !sending_ && (in_flight_.empty() || may_send)) {
            // No partition can be fetched now.
            if (session_size_ == 0 && pending_.empty() && in_flight_.empty()) {
                abandon_session();
                co_await wait(Instant::never());
                continue;
            }
            sending_ = true;
            const bool sent = co_await send_fetch();
            sending_ = false;
            if (!sent && in_flight_.empty()) {
                lost_since_ = ports_->clock.now();
                const std::string why = "the connection was lost";
                co_await disconnect(why);
                continue;
            }
        }
        if (in_flight_.empty()) {
            if (sending_) {
                co_await send_ended_.wait(&ports_->clock);
            }
            continue;
        }
        const InFlight awaited = in_flight_.front();
        const auto deadline = ports_->clock.now() + answer_timeout_;
        const auto sent = awaited.sent;
        receiving_ = true;
        if (has_changes()) send_changes();
        auto response = co_await connection_->receive<wire::FetchResponse>(sent, deadline);
        receiving_ = false;
        if (stopping_) break;
        in_flight_.pop_front();
        if (!response.ok()) {
            lost_since_ = ports_->clock.now();
            const std::string why = response.error().message;
            co_await disconnect(why);
            continue;
        }
        co_await take(std::move(*response), awaited);
        if (in_flight_.empty()) session_lost_ = false;
    }
    while (sending_) {
        co_await send_ended_.wait(&ports_->clock);
    }
    connection_.reset();
    running_ = false;
    run_ended_.notify_all();
}

io::Task<void> Fetcher::wait(Instant until) {
    co_await wait_over_.wait(&ports_->clock, until);
}

// A machine that is up accepts the TCP connection at once, even if its broker is busy. So only the
// handshakes get as long as any other answer, and they are given up when the leader changes.
io::Task<Result<std::unique_ptr<rpc::Connection>>> Fetcher::open(io::Address address) {
    const auto reach_by = ports_->clock.now() + peer_->options.connect_timeout;
    auto reached = co_await ports_->network.connect(address, reach_by);
    if (!reached.ok()) co_return Error{ErrorCode::broker_not_available, reached.error().message};
    std::unique_ptr<io::Stream> stream = std::move(*reached);
    opening_ = stream.get();
    give_up_needless_opening();
    std::string client_id = peer_->options.client_id;
    const auto credentials = peer_->credentials();
    const auto deadline = ports_->clock.now() + answer_timeout_;
    auto opened = co_await rpc::Connection::open_on(ports_, std::move(stream), std::move(address),
                                                    std::move(client_id), deadline, credentials);
    if (opened.ok()) {
        const Status verified = co_await peer_->verify(opened->get(), deadline);
        if (!verified.ok()) opened = verified.error();
    }
    opening_ = nullptr;
    co_return opened;
}

void Fetcher::give_up_needless_opening() {
    if (opening_ && (stopping_ || followed_.empty())) opening_->reset();
}

io::Task<bool> Fetcher::connect() {
    auto known = peer_->address();
    if (!known) co_return false;
    const io::Address address = *known;
    auto opened = co_await open(address);
    if (stopping_ || followed_.empty()) co_return false;
    if (!opened.ok() && copies_backlogs_ && partner_->connection_) {
        give_back_backlogs(opened.error().message);
        co_return false;
    }
    if (!opened.ok()) {
        for (auto& [id, followed] : followed_)
            peer_->failed(*followed->partition, opened.error().message);
        if (!unreachable_logged_) {
            unreachable_logged_ = true;
            log_.warning("the leader cannot be reached", {{"why", opened.error().message}});
        }
        co_return false;
    }
    unreachable_logged_ = false;
    lost_since_.reset();
    connect_back_off_ = Duration();
    connection_ = std::move(*opened);
    sessionless_ = false;
    forget_session();
    co_return true;
}

io::Task<void> Fetcher::disconnect(std::string why) {
    log_.debug("closed a fetcher's connection", {{"why", why}});
    REACHED("fetcher-loses-its-leader");
    for (auto& [id, followed] : followed_) peer_->failed(*followed->partition, why);
    connection_->close();
    while (sending_) {
        co_await send_ended_.wait(&ports_->clock);
    }
    connection_.reset();
    in_flight_.clear();
    forget_session();
}

void Fetcher::abandon_session() {
    if (session_id_ != 0) abandoned_session_id_ = std::exchange(session_id_, 0);
    session_epoch_ = 0;
    forgotten_.clear();
}

// Without a session, the next fetch has to list every partition.
void Fetcher::forget_session() {
    abandon_session();
    session_size_ = 0;
    session_lost_ = !in_flight_.empty();
    out_of_range_.clear();
    for (auto& [id, followed] : followed_) {
        followed->in_session = false;
        followed->follower.forget();
        if (!followed->pending && !followed->awaits_metadata &&
            followed->not_before <= ports_->clock.now()) {
            followed->pending = true;
            pending_.push_back(id);
        }
    }
}

io::Task<bool> Fetcher::send_fetch() {
    auto request = build();
    const auto number = request_count_;
    const auto deadline = ports_->clock.now() + answer_timeout_;
    auto sent = co_await connection_->send(std::move(request), deadline);
    if (!sent.ok()) co_return false;
    in_flight_.push_back({*sent, number, ports_->clock.wall_now()});
    co_return true;
}

io::Task<void> Fetcher::send_another() {
    const bool sent = co_await send_fetch();
    sending_ = false;
    // The one that waits for the answer learns of the loss.
    if (!sent) connection_->close();
    send_ended_.notify_all();
    if (sent) send_changes();
}

// What lost its log, waits, or goes to another fetcher soon is named again when that changes.
void Fetcher::drop_unfetchable() {
    const auto now = ports_->clock.now();
    std::erase_if(pending_, [&](const TopicPartition& id) {
        auto* followed = find(id);
        const bool askable = !followed->awaits_metadata && !followed->leaves_after &&
                             followed->not_before <= now && peer_->epoch_for(*followed->partition);
        // A fetch acknowledges everything below its offset.
        const bool claims = !askable || followed->partition->may_claim_end();
        if (!claims) pause(followed, first_back_off);
        if (!askable || !claims) followed->pending = false;
        return !askable || !claims;
    });
}

FollowerFetchRequest Fetcher::build() {
    FollowerFetchRequest request;
    const auto image = partitions_->image();
    const auto self = peer_->options.replica_id;
    const auto* broker = image ? image->broker(self) : nullptr;
    request.replica_id = self;
    request.replica_state.replica_id = self;
    request.is_extended = peer_->options.link.empty();
    if (broker) request.replica_state.replica_epoch = broker->epoch;
    // The first fetch of a session does not wait, so that the session is open soon.
    const Duration wait = session_id_ == 0 && !sessionless_ ? Duration() : wait_;
    request.max_wait_ms = static_cast<std::int32_t>(wait.to_milliseconds());
    request.min_bytes = min_bytes_;
    request.max_bytes = response_max_bytes_;
    request.session_id = session_id_ != 0 ? session_id_ : abandoned_session_id_;
    request.session_epoch = session_epoch_;
    if (session_id_ != 0) session_epoch_ = session_epoch_ == INT32_MAX ? 1 : session_epoch_ + 1;
    ++request_count_;

    // After a new registration, the leader needs the new broker epoch for every partition
    // (KIP-903).
    if (request.replica_state.replica_epoch != sent_epoch_) {
        sent_epoch_ = request.replica_state.replica_epoch;
        for (auto& [id, followed] : followed_) {
            if (!followed->pending) pending_.push_back(id);
            followed->pending = true;
            followed->follower.forget();
        }
    }
    drop_unfetchable();
    std::vector<TopicPartition> pending;
    pending.swap(pending_);
    std::sort(pending.begin(), pending.end());
    std::sort(forgotten_.begin(), forgotten_.end());
    // A copy that begins again needs an answer, which without news only a partition gets that is
    // new to the session. So it leaves with this request, and joins with the next.
    if (!peer_->options.link.empty() && session_id_ != 0) {
        std::ranges::set_intersection(pending, forgotten_, std::back_inserter(pending_));
        std::erase_if(pending, [&](const TopicPartition& id) {
            return std::ranges::binary_search(pending_, id);
        });
    }
    for (const auto& id : pending) {
        auto* followed = find(id);
        followed->pending = false;
        add(&request, followed);
    }
    std::erase_if(forgotten_, [&](const TopicPartition& id) {
        return std::ranges::binary_search(pending, id);
    });
    if (session_id_ != 0) {
        for (const auto& id : forgotten_) {
            auto& topics = request.forgotten_topics_data;
            if (topics.empty() || topics.back().topic_id != id.topic) {
                topics.emplace_back();
                topics.back().topic_id = id.topic;
                if (const auto* topic = partitions_->topic(id.topic))
                    topics.back().topic = topic->name();
            }
            topics.back().partitions.push_back(id.partition);
        }
    }
    forgotten_.clear();
    return request;
}

void Fetcher::add(wire::FetchRequest* request, Followed* followed) {
    const auto last_asked = followed->follower.asked();
    const LeaderEpoch epoch = *peer_->epoch_for(*followed->partition);
    const auto place = followed->partition->ask(&followed->follower, epoch);
    if (followed->in_session && last_asked == place) return;
    if (last_asked && last_asked->leader_epoch != epoch) in_new_epoch_.push_back(followed->id);
    auto& topics = request->topics;
    if (topics.empty() || topics.back().topic_id != followed->id.topic) {
        topics.emplace_back();
        topics.back().topic = followed->partition->topic_name();
        topics.back().topic_id = followed->id.topic;
    }
    auto& data = topics.back().partitions.emplace_back();
    data.partition = followed->id.partition;
    data.current_leader_epoch = place.leader_epoch;
    data.fetch_offset = place.offset;
    data.last_fetched_epoch = place.last_fetched_epoch;
    data.partition_max_bytes = max_bytes_;
    if (peer_->options.replica_id != no_broker) {
        data.log_start_offset = place.log_start;
        data.high_watermark = followed->partition->high_watermark();
    }
    followed->asked_in = request_count_;
    may_be_behind_ = may_be_behind_ || followed->behind;
    if (!followed->in_session) {
        followed->in_session = true;
        ++session_size_;
    }
}

// --- answers

io::Task<void> Fetcher::take(wire::FetchResponse response, InFlight request) {
    if (session_lost_) co_return;
    if (response.error_code != ErrorCode::none) {
        // The leader has dropped the session, or requests arrived out of order.
        const std::string why(error_name(response.error_code));
        log_.debug("a fetch session ended", {{"why", why}});
        const bool had_session = session_id_ != 0;
        forget_session();
        if (!had_session) {
            connect_back_off_ = doubled(connect_back_off_, max_back_off_);
            const auto until = ports_->clock.now() + connect_back_off_;
            co_await wait(until);
        }
        co_return;
    }
    if (session_id_ == 0) {
        abandoned_session_id_ = 0;
        session_id_ = response.session_id;
        // The leader has no room for a session, or a quota is spent. The next fetch asks again.
        sessionless_ = session_id_ == 0;
        session_epoch_ = sessionless_ ? 0 : 1;
    }
    // Such a response is empty, whatever the leader has.
    const bool is_throttled = response.throttle_time_ms > 0 && response.responses.empty();

    struct Flushing {
        std::shared_ptr<Partition> partition;
        Offset end;
    };
    std::vector<Flushing> flushing;
    bool sync_checkpoints = false;
    bool has_advanced = false;
    std::size_t since_turn_bytes = 0;
    for (auto& topic : response.responses) {
        // The source of a link may be older than Kafka 3.1, which fetches by name.
        if (const auto* named = topic.topic.empty() ? nullptr : partitions_->topic(topic.topic))
            topic.topic_id = named->id();
        for (auto& data : topic.partitions) {
            if (since_turn_bytes > partitions_->turn().bytes()) {
                since_turn_bytes = 0;
                io::Turn turn(ports_->clock);
                co_await turn;
                if (stopping_) co_return;
            }
            if (data.records) since_turn_bytes += data.records->size();
            auto* followed = find({topic.topic_id, data.partition_index});
            // A newer request replaces this one.
            if (!followed || followed->leaves_after || followed->asked_in > request.number)
                continue;
            auto& partition = *followed->partition;
            const auto epoch = peer_->epoch_for(partition);
            if (!epoch) continue;
            replication::LeaderAnswer answer;
            answer.error = data.error_code;
            answer.asked_at = request.asked_at;
            answer.high_watermark = data.high_watermark;
            answer.log_start = data.log_start_offset;
            answer.tombstones = {data.replicated_end, data.intact_from};
            if (data.diverging_epoch.end_offset >= Offset(0)) {
                answer.diverging = replication::EpochEnd{data.diverging_epoch.epoch,
                                                         data.diverging_epoch.end_offset};
            }
            const auto step =
                peer_->restrain(partition, partition.answered(followed->follower, answer, *epoch));
            if (step.what == Do::take) {
                const bool has_records = data.records && !data.records->empty();
                const auto records = has_records ? data.records->flatten() : std::nullopt;
                const bool was_behind = answer.high_watermark > partition.log()->log_end_offset();
                ReplicateOutcome outcome;
                if (copies_backlogs_ && records) {
                    const TopicPartition id = followed->id;
                    auto appended = co_await append_in_turns(id, *records, answer);
                    if (stopping_) co_return;
                    outcome = std::move(appended);
                    followed = find_answered(id, *epoch);
                } else {
                    const Bytes batches = records.value_or(Bytes());
                    outcome = co_await peer_->append(partition, batches, answer, Writer::shard);
                }
                if (outcome.start_moved) sync_checkpoints = true;
                if (!followed) continue;
                if (outcome.error != ErrorCode::none) {
                    if (outcome.error == ErrorCode::corrupt_message &&
                        followed->back_off == Duration())
                        partition.logger().warning("the leader has sent a damaged batch",
                                                   {{"why", outcome.message}});
                    back_off_from(followed, outcome.message);
                    continue;
                }
                followed->back_off = Duration();
                if (outcome.awaits_flush) {
                    flushing.push_back(
                        {partition.shared_from_this(), partition.log()->log_end_offset()});
                }
                has_advanced = has_advanced || (has_records && followed->behind);
                followed->behind = answer.high_watermark > partition.log()->log_end_offset();
                may_be_behind_ = may_be_behind_ || followed->behind;
                if (auto* quota = has_records && was_behind ? peer_->quota(partition) : nullptr)
                    quota->record(records->size(), ports_->clock.now());
                if (belongs_to_partner(followed, has_records ? records->size() : 0)) {
                    begin_hand_over(followed);
                } else if (over_quota(*followed)) {
                    pause(followed, quota_pause);
                } else if (has_records || outcome.start_moved) {
                    enqueue(followed);
                }
            } else if (step.what == Do::ask_bounds) {
                if (std::find(out_of_range_.begin(), out_of_range_.end(), followed->id) ==
                    out_of_range_.end())
                    out_of_range_.push_back(followed->id);
            } else if (step.what == Do::truncate || step.what == Do::restart) {
                carry_out(followed, step);
                sync_checkpoints = true;
            } else if (step.what == Do::await_metadata) {
                followed->awaits_metadata = true;
                remove_from_session(followed);
            } else if (step.what != Do::nothing) {
                back_off_from(followed, error_name(answer.error));
            }
        }
    }
    response = wire::FetchResponse();
    if (!is_throttled) {
        note_unchanged(request.number);
        adapt_wait(has_advanced);
    }
    // Where each record is synced, the next fetch may only acknowledge what is durable.
    for (const auto& each : flushing) {
        const auto deadline = ports_->clock.now() + answer_timeout_;
        const auto error = co_await each.partition->durable(each.end, deadline);
        if (error == ErrorCode::none) continue;
        if (auto* followed = find(each.partition->id())) back_off_from(followed, error_name(error));
    }
    if (sync_checkpoints && !stopping_) {
        const auto synced = co_await partitions_->checkpoints_synced();
        if (!synced.ok())
            log_.warning("checkpoints cannot be written", {{"why", synced.error().message}});
    }
    // The connection has to be free of fetches for this.
    if (in_flight_.empty() && !sending_) {
        std::vector<TopicPartition> lost;
        lost.swap(out_of_range_);
        for (const auto& id : lost) {
            if (stopping_ || !connection_) break;
            co_await ask_bounds(id);
        }
    }
    if (sessionless_) forget_session();
}

// Appends the batches in parts, as if each were a response of its own. The shard checks a part in
// one turn, and the disk pool writes it. Drops the rest if the partition changes between two parts;
// the next fetch gets it again.
io::Task<ReplicateOutcome> Fetcher::append_in_turns(TopicPartition id, Bytes batches,
                                                    replication::LeaderAnswer answer) {
    const std::shared_ptr<Partition> partition = find(id)->partition;
    const LeaderEpoch epoch = *peer_->epoch_for(*partition);
    bool start_moved = false;
    while (true) {
        const Prefix part = prefix_of(batches, partitions_->turn().checked_bytes());
        const Bytes first = batches.slice(0, part.size);
        auto outcome = co_await peer_->append(*partition, first, answer, Writer::disk_pool);
        start_moved = outcome.start_moved = outcome.start_moved || start_moved;
        if (outcome.error != ErrorCode::none || part.size == batches.size()) co_return outcome;
        REACHED("backlog-is-appended-in-turns");
        batches = batches.slice(part.size);
        io::Turn turn(ports_->clock);
        co_await turn;
        if (stopping_ || !find_answered(id, epoch) ||
            partition->log()->log_end_offset() != part.end)
            co_return outcome;
    }
}

// Returns null if the partition has left this fetcher since it was fetched in `epoch`, even if it
// has come back, or if it has lost its log or that epoch. It may then belong to another shard.
Fetcher::Followed* Fetcher::find_answered(const TopicPartition& id, LeaderEpoch epoch) {
    Followed* followed = find(id);
    const bool is_same =
        followed && followed->asked_in != 0 && peer_->epoch_for(*followed->partition) == epoch;
    return is_same ? followed : nullptr;
}

// A response within a session leaves out partitions without news (KIP-227).
void Fetcher::note_unchanged(std::uint64_t number) {
    std::erase_if(in_new_epoch_, [&](const TopicPartition& id) {
        auto* followed = find(id);
        if (!followed || !followed->in_session) return true;
        if (followed->asked_in > number) return false;
        const auto& asked = followed->follower.asked();
        if (asked && asked->leader_epoch == peer_->epoch_for(*followed->partition) &&
            !followed->pending && std::ranges::count(out_of_range_, id) == 0)
            peer_->unchanged(*followed->partition);
        return true;
    });
}

// Before version 3.8, Kafka cancels a read from tiered storage when the fetch's wait ends
// (KAFKA-15776). So the wait grows while partitions are behind and none of them has advanced.
void Fetcher::adapt_wait(bool has_advanced) {
    const Duration least = peer_->options.wait;
    const Duration most = std::min(peer_->options.longest_wait,
                                   Duration::milliseconds(answer_timeout_.to_milliseconds() / 2));
    if (!may_be_behind_ || most <= least || (has_advanced && wait_ == least)) return;
    const auto is_behind = [](const auto& entry) {
        return entry.second->behind && entry.second->in_session;
    };
    may_be_behind_ = std::ranges::any_of(followed_, is_behind);
    if (!may_be_behind_) wait_ = least;
    if (!may_be_behind_ || has_advanced) return;
    if (wait_ < most) {
        wait_ = doubled(wait_, most);
        return;
    }
    for (const auto& entry : followed_) {
        if (!is_behind(entry)) continue;
        peer_->failed(*entry.second->partition,
                      "the source has records, but sends none; if they are in tiered storage, "
                      "raise its remote.fetch.max.wait.ms");
    }
}

void Fetcher::carry_out(Followed* followed, const replication::FollowerStep& step) {
    auto& partition = *followed->partition;
    const auto before = partition.log()->log_end_offset();
    const auto done = step.what == Do::restart ? partition.truncate_fully(step.offset)
                                               : partition.truncate(step.offset);
    log_.info("truncated a follower's log where it diverges from its leader's",
              {{"topic", partition.topic_name()},
               {"partition", partition.id().partition.value()},
               {"from", before.value()},
               {"to", step.offset.value()}});
    if (!done.ok()) {
        back_off_from(followed, done.error().message);
    } else {
        enqueue(followed);
    }
}

// Asks the leader for its log's offsets after OFFSET_OUT_OF_RANGE: Kafka's leaders do not send them
// with that error.
io::Task<void> Fetcher::ask_bounds(TopicPartition id) {
    auto* followed = find(id);
    const auto known = followed ? peer_->epoch_for(*followed->partition) : std::nullopt;
    if (!known) co_return;
    const std::string topic = followed->partition->topic_name();
    const auto index = id.partition;
    const LeaderEpoch epoch = *known;
    auto start = co_await list_offset(topic, index, epoch, earliest_timestamp);
    Result<Offset> end = Offset(-1);
    if (start.ok() && !stopping_) {
        auto found = co_await list_offset(topic, index, epoch, latest_timestamp);
        end = std::move(found);
    }
    followed = find(id);
    if (stopping_ || !followed) co_return;
    if (!start.ok() || !end.ok()) {
        back_off_from(followed, start.ok() ? end.error().message : start.error().message);
        co_return;
    }
    auto& partition = *followed->partition;
    replication::FollowerStep step;
    if (const auto now = peer_->epoch_for(partition)) {
        step = peer_->restrain(partition,
                               partition.bounds_told(followed->follower, {*start, *end}, *now));
    }
    if (step.what == Do::truncate || step.what == Do::restart) {
        carry_out(followed, step);
        const auto synced = co_await partitions_->checkpoints_synced();
        static_cast<void>(synced);
    } else {
        // The leader's offsets have changed meanwhile.
        back_off_from(followed, "its offset was out of range");
    }
}

io::Task<Result<Offset>> Fetcher::list_offset(std::string topic, PartitionIndex index,
                                              LeaderEpoch epoch, std::int64_t timestamp) {
    wire::ListOffsetsRequest request;
    request.replica_id = peer_->options.replica_id;
    auto& asked_topic = request.topics.emplace_back();
    asked_topic.name = std::move(topic);
    auto& asked = asked_topic.partitions.emplace_back();
    asked.partition_index = index;
    asked.current_leader_epoch = epoch;
    asked.timestamp = timestamp;
    const auto deadline = ports_->clock.now() + answer_timeout_;
    auto response =
        co_await connection_->call<wire::ListOffsetsResponse>(std::move(request), deadline);
    if (!response.ok()) {
        connection_->close();
        co_return response.error();
    }
    if (response->topics.size() != 1 || response->topics[0].partitions.size() != 1)
        co_return Error{ErrorCode::invalid_request, "the response does not match the request"};
    const auto& answer = response->topics[0].partitions[0];
    if (answer.error_code != ErrorCode::none)
        co_return Error{answer.error_code, std::string(error_name(answer.error_code))};
    co_return answer.offset;
}

// Pauses the partition. Each further failure doubles the pause.
void Fetcher::back_off_from(Followed* followed, std::string_view why) {
    followed->back_off = doubled(followed->back_off, max_back_off_);
    peer_->failed(*followed->partition, why);
    log_.debug("paused fetching a partition", {{"topic", followed->partition->topic_name()},
                                               {"partition", followed->id.partition.value()},
                                               {"why", why}});
    pause(followed, followed->back_off);
}

bool Fetcher::over_quota(const Followed& followed) const {
    // Producers wait for a follower that has caught up, but never for a link.
    const bool is_limited = followed.behind || !peer_->options.link.empty();
    const auto* quota = is_limited ? peer_->quota(*followed.partition) : nullptr;
    return quota && quota->exceeded(ports_->clock.now());
}

void Fetcher::pause(Followed* followed, Duration duration) {
    followed->not_before = ports_->clock.now() + duration;
    remove_from_session(followed);
    followed->follower.forget();
    if (!std::exchange(followed->paused, true)) paused_.push_back(followed->id);
    arm_retry(followed->not_before);
}

void Fetcher::remove_from_session(Followed* followed) {
    if (!std::exchange(followed->in_session, false)) return;
    --session_size_;
    forgotten_.push_back(followed->id);
}

void Fetcher::arm_retry(Instant due) {
    if (stopping_) return;
    if (retry_timer_ != 0) {
        if (retry_due_ <= due) return;
        ports_->clock.cancel(retry_timer_);
    }
    retry_due_ = due;
    retry_timer_ = ports_->clock.at(due, [this] {
        retry_timer_ = 0;
        retry_due();
    });
}

void Fetcher::retry_due() {
    const auto now = ports_->clock.now();
    std::vector<TopicPartition> waiting;
    waiting.swap(paused_);
    for (const auto& id : waiting) {
        auto* followed = find(id);
        if (!followed) continue;
        followed->paused = followed->not_before > now;
        if (followed->paused) {
            paused_.push_back(id);
            arm_retry(followed->not_before);
        } else if (over_quota(*followed)) {
            pause(followed, quota_pause);
        } else {
            enqueue(followed);
        }
    }
}

void Fetcher::interrupt(bool killed) {
    stopping_ = true;
    killed_ = killed;
    if (retry_timer_ != 0) ports_->clock.cancel(retry_timer_);
    retry_timer_ = 0;
    give_up_needless_opening();
    if (connection_) {
        if (killed) {
            connection_->reset();
        } else {
            connection_->close();
        }
    }
    wait_over_.notify_all();
}

io::Task<void> Fetcher::stop(bool killed) {
    interrupt(killed);
    if (running_) co_await run_ended_.wait(&ports_->clock);
    followed_.clear();
    pending_.clear();
}

}  // namespace pabal::runtime
