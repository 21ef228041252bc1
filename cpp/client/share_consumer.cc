#include "client/share_consumer.h"

#include <algorithm>
#include <utility>

#include "client/log_truncation.h"
#include "client/refusal.h"

namespace pabal::client {
namespace {

// The longest wait of a fetch while the member holds records on that broker. Apache Kafka reads
// their acknowledgements only after it.
constexpr Duration holding_wait = Duration::milliseconds(50);
// The pause between two fetches from a broker without records, while another has a backlog.
constexpr Duration dry_pause = Duration::milliseconds(5);
// How late a response may be before its records are asked of another broker.
constexpr Duration fetch_patience = Duration::seconds(2);

// Returns the wait of a fetch if the pollers want fewer records than there are brokers to ask. It
// grows while no record arrives, so that idle members send few requests.
Duration turn_wait(Duration idle) {
    return std::clamp(Duration::microseconds(idle.to_microseconds() / 16),
                      Duration::milliseconds(2), Duration::milliseconds(100));
}

}  // namespace

ShareConsumer::ShareConsumer(const io::Ports* ports, Prng random, Options options,
                             std::shared_ptr<AcquiredRecords> records)
    : clock_(ports->clock),
      options_(std::move(options)),
      records_(std::move(records)),
      brokers_(ports, random.fork("brokers"), options_.brokers),
      tasks_(&clock_),
      metadata_(
          &clock_, &brokers_, &tasks_, [this] { return options_.topics; },
          [this](const auto&, const Status& status) { metadata_refreshed(status); }),
      member_(&clock_, random.fork("member"), options_.group_id, options_.rack, &brokers_, &tasks_,
              {.poll_deadline = [this] { return poll_deadline(); },
               .assignment_changed = [this] { assignment_changed(); },
               .failed = [this](Error error) { records_->fail(std::move(error), true); }}),
      decoder_({.check_crcs = options_.check_crcs}),
      context_{.clock = &clock_,
               .brokers = &brokers_,
               .tasks = &tasks_,
               .records = records_.get(),
               .decoder = &decoder_,
               .group_id = options_.group_id,
               .member_id = member_.member_id(),
               .max_bytes = options_.max_bytes,
               .longest_hold = options_.longest_hold,
               .ended = [this] { pump_soon(); },
               .partition_failed = std::bind_front(&ShareConsumer::partition_failed, this),
               .delivered = std::bind_front(&ShareConsumer::delivered, this)},
      timer_(&clock_, [this] { pump(); }) {}

ShareConsumer::~ShareConsumer() = default;

io::Task<void> ShareConsumer::stop() {
    is_stopping_ = true;
    pump();
    while (!is_quiet_) co_await became_quiet_.wait(&clock_);
    timer_.stop();
    metadata_.stop();
    TaskGroup closing(&clock_);
    for (auto& [broker, session] : sessions_) closing.start(session.close());
    if (member_.is_subscribed()) closing.start(member_.leave());
    co_await closing.ended();
    member_.stop();
    brokers_.close();
    co_await tasks_.ended();
    co_await brokers_.stop();
}

ShareSession& ShareConsumer::session(BrokerId broker) {
    return sessions_.try_emplace(broker, &context_, broker).first->second;
}

void ShareConsumer::pump() {
    const Instant now = clock_.now();
    const AcquiredRecords::Wishes wishes = records_->take_wishes();
    for (const Decision& decision : wishes.decisions) {
        session(decision.receipt.broker).held().decide(decision, now, wishes.first);
    }
    if (!wishes.decisions.empty()) timer_.wake_at(now + AcquiredRecords::busy_interval);
    const bool is_polling = wishes.record_count > 0 && now < wishes.deadline && !is_stopping_;
    if ((wishes.was_polled || is_polling) && !is_stopping_) {
        if (std::exchange(polled_at_, now) == Instant::never()) {
            context_.acquired_at = now;
            metadata_.request();
            member_.subscribe(options_.topics, "");
        }
        if (member_.member_epoch() == 0) member_.wake();
    }
    if (wishes.wants_renewal) {
        for (auto& [broker, session] : sessions_) session.held().renew_all(now, wishes.first);
    }
    const Leaders wanted = is_polling ? leaders() : Leaders();
    if (is_polling) start_fetches(wanted, wishes.record_count, wishes.deadline - now);
    std::uint64_t first_wish = HeldRecords::no_wish;
    is_quiet_ = true;
    for (auto& [broker, session] : sessions_) {
        if (is_stopping_) session.held().give_back_untaken();
        if (!session.is_busy()) session.acknowledge();
        const HeldRecords& held = session.held();
        const Instant due = held.next_due();
        const std::uint64_t wish = held.first_wish();
        const auto partitions = wanted.find(broker);
        const bool is_outdated =
            partitions == wanted.end() || partitions->second != session.partitions();
        const bool is_awaited = wishes.is_flushing && wish != HeldRecords::no_wish;
        if (due <= now || is_outdated || is_awaited) session.interrupt();
        if (due > now) timer_.wake_at(due);
        const Instant overdue = session.expected_at() + fetch_patience;
        if (session.asked_count() > 0 && overdue > now) timer_.wake_at(overdue);
        first_wish = std::min(first_wish, wish);
        is_quiet_ = is_quiet_ && !session.is_busy() && !held.has_decisions();
    }
    records_->settled_before(first_wish);
    if (is_quiet_) became_quiet_.notify_all();
}

const ShareConsumer::Leaders& ShareConsumer::leaders() {
    if (leaders_metadata_ != brokers_.changes() || leaders_expire_at_ <= clock_.now()) {
        find_leaders();
    }
    timer_.wake_at(leaders_expire_at_);
    metadata_.retry_if_old();
    return leaders_;
}

void ShareConsumer::find_leaders() {
    leaders_metadata_ = brokers_.changes();
    leaders_expire_at_ = Instant::never();
    const Instant now = clock_.now();
    std::erase_if(paused_until_, [&](const auto& paused) { return paused.second <= now; });
    std::map<BrokerId, ShareSession::PartitionSet> leaders;
    for (const Membership::Share& share : member_.assignment()) {
        const TopicPartition partition{share.topic_id, share.partition};
        const Brokers::Topic* topic = brokers_.topic(share.topic_id);
        const auto known = topic ? brokers_.partition(topic->name, share.partition) : std::nullopt;
        if (!known || known->leader == no_broker) {
            if (topic != nullptr) {
                brokers_.note("topic " + topic->name,
                              brokers_.leaderless({topic->name, share.partition}));
            }
            metadata_.retry();
            continue;
        }
        const auto paused = paused_until_.find(partition);
        const Instant not_before = std::max(session(known->leader).not_before(),
                                            paused == paused_until_.end() ? now : paused->second);
        if (not_before > now) {
            leaders_expire_at_ = std::min(leaders_expire_at_, not_before);
        } else {
            leaders[known->leader].insert(partition);
        }
    }
    for (const std::string& name : options_.topics) {
        const Brokers::Topic* topic = brokers_.topic(name);
        if (topic == nullptr || topic->error == ErrorCode::none) continue;
        brokers_.note("topic " + name, brokers_.leaderless({name, PartitionIndex(0)}));
        metadata_.retry();
    }
    leaders_.clear();
    for (auto& [broker, partitions] : leaders) {
        const ShareSession::Partitions& current = session(broker).partitions();
        leaders_[broker] =
            *current == partitions
                ? current
                : std::make_shared<const ShareSession::PartitionSet>(std::move(partitions));
    }
}

std::size_t ShareConsumer::asked_count() {
    std::size_t count = 0;
    for (const auto& [broker, session] : sessions_) {
        if (session.asked_count() == 0) continue;
        // A broker that hangs must not keep the pollers from the others.
        if (session.expected_at() + fetch_patience <= clock_.now()) {
            metadata_.retry();
        } else {
            count += session.asked_count();
        }
    }
    return count;
}

// Divides the wanted records among the brokers, which take turns. A broker is dry if its last fetch
// was empty. It is asked for one record, so that those with a backlog get the rest.
void ShareConsumer::start_fetches(const Leaders& leaders, std::size_t wanted_count,
                                  Duration time_left) {
    const Instant now = clock_.now();
    const auto backlog_count = static_cast<std::size_t>(std::ranges::count_if(
        leaders, [this](const auto& leader) { return !session(leader.first).is_dry(); }));
    const std::size_t portion = (wanted_count - 1) / std::max<std::size_t>(backlog_count, 1) + 1;
    std::vector<BrokerId> turns;
    for (const auto& [broker, partitions] : leaders) turns.push_back(broker);
    std::rotate(turns.begin(), std::ranges::upper_bound(turns, last_asked_), turns.end());
    std::size_t free_count = wanted_count - std::min(wanted_count, asked_count());
    for (const BrokerId broker : turns) {
        ShareSession& next = session(broker);
        if (free_count == 0 || next.is_busy()) continue;
        if (backlog_count > 0 && next.is_dry() && now < next.expected_at() + dry_pause) {
            timer_.wake_at(next.expected_at() + dry_pause);
            continue;
        }
        std::size_t count = std::min(portion, free_count);
        Duration wait = next.held().empty() ? options_.max_wait : holding_wait;
        if (leaders.size() > 1) {
            if (next.is_dry()) count = 1;
            if (wanted_count < leaders.size()) wait = turn_wait(now - context_.acquired_at);
            if (backlog_count > 0) wait = Duration();
        }
        // The protocol counts whole milliseconds.
        wait = std::min({wait, options_.max_wait, time_left + Duration::microseconds(999)});
        next.fetch(leaders.at(broker), count, wait);
        free_count -= next.asked_count();
        last_asked_ = broker;
    }
}

Instant ShareConsumer::poll_deadline() {
    const bool holds_records =
        std::ranges::any_of(sessions_, [](auto& entry) { return !entry.second.held().empty(); });
    return holds_records ? Instant::never() : polled_at_ + options_.max_poll_interval;
}

void ShareConsumer::assignment_changed() {
    leaders_expire_at_ = clock_.now();
    if (member_.assignment().empty()) {
        for (auto& [broker, session] : sessions_) session.member_left();
    }
    pump_soon();
}

// After a change of the leader, the new lock replaces the old one.
void ShareConsumer::delivered(const Receipt& receipt) {
    if (sessions_.size() == 1) return;
    // The response of a former leader may arrive after that of the new one.
    const auto known = brokers_.partition(*receipt.topic, receipt.partition.partition);
    if (!known || known->leader != receipt.broker) return;
    for (auto& [broker, session] : sessions_) {
        if (broker != receipt.broker) session.held().forget(receipt.partition, receipt.offset);
    }
}

void ShareConsumer::partition_failed(const TopicPartition& partition, const Error& error) {
    leaders_expire_at_ = clock_.now();
    const bool may_pass = may_succeed_later(error.code) || leader_may_have_moved(error.code) ||
                          error.code == ErrorCode::fenced_state_epoch ||
                          error.code == ErrorCode::unknown_member_id;
    const Brokers::Options& brokers = options_.brokers;
    paused_until_[partition] =
        clock_.now() + (may_pass ? brokers.retry_backoff : brokers.retry_backoff_max);
    if (error.code == log_truncation) {
        if (logged_truncations_.insert(error.message).second) records_->warn(error.message);
        return;
    }
    if (!may_pass) return records_->fail(error, false);
    brokers_.note("the records of group " + options_.group_id, error);
    metadata_.request();
}

void ShareConsumer::metadata_refreshed(const Status& status) {
    leaders_expire_at_ = clock_.now();
    if (!status.ok() && rpc::is_login_failure(status.error().code)) {
        records_->fail(status.error(), false);
    }
    for (const std::string& name : options_.topics) {
        const Brokers::Topic* topic = brokers_.topic(name);
        if (topic == nullptr || !status.ok()) continue;
        if (auto refused = not_authorized(topic->error, "READ", name))
            records_->fail(*refused, false);
    }
    pump_soon();
}

}  // namespace pabal::client
