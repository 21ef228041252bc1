#include "runtime/coordinators/expired_members.h"

#include <algorithm>
#include <utility>

namespace pabal::runtime {
namespace {

// The longer an outage lasts, the less often clients try to connect. By default, kafka-python
// pauses for up to 36 seconds.
constexpr Duration time_to_find_coordinator = Duration::seconds(40);
// The two times are not read at the same instant.
constexpr Duration smallest_jump = Duration::milliseconds(100);

bool is_same(const ExpiredMembers::Connection& left, const ExpiredMembers::Connection& right) {
    return !left.owner_before(right) && !right.owner_before(left);
}

}  // namespace

ExpiredMembers::ExpiredMembers(io::Clock* clock, const group::Shard* groups, Duration retention,
                               Duration check_interval)
    : clock_(clock),
      groups_(groups),
      retention_(retention),
      check_interval_(check_interval),
      hold_(
          clock, [this] { return endangers_awaited(clock_->wall_now()); },
          io::longest_unrest + time_to_find_coordinator) {}

void ExpiredMembers::loaded() {
    if (!hold_.has_effect()) return;
    awaited_until_ = clock_->now() + time_to_find_coordinator;
    for (const std::string& group : groups_->ids()) {
        const auto summary = groups_->summary(group);
        if (summary && summary->has_members && !summary->topics.empty() &&
            !clients_.contains(group))
            unheard_groups_.try_emplace(group);
    }
}

bool ExpiredMembers::awaits(const std::string& group) const {
    return unheard_groups_.contains(group) && clock_->now() < awaited_until_;
}

// Looks two checks ahead, so that an advance stops at one of them and waits before the other.
bool ExpiredMembers::endangers_awaited(WallTime then) const {
    const WallTime soon{then.milliseconds + 2 * check_interval_.to_milliseconds()};
    return std::ranges::any_of(unheard_groups_, [&](const auto& entry) {
        const auto summary = awaits(entry.first) ? groups_->summary(entry.first) : std::nullopt;
        return summary && !summary->has_members && summary->may_expire(soon, retention_);
    });
}

void ExpiredMembers::heard(const std::string& group, const std::string& member, bool is_joining,
                           const Connection& connection) {
    if (!hold_.has_effect()) return;
    std::vector<Client>& clients = clients_[group];
    const auto known = std::ranges::find_if(
        clients, [&](const Client& client) { return is_same(client.connection, connection); });
    Client& client = known == clients.end() ? clients.emplace_back() : *known;
    // librdkafka may repeat a heartbeat after it has left.
    if (client.has_left && !is_joining && !groups_->has_member(group, member)) return;
    client.connection = connection;
    client.member = member;
    client.has_left = false;
    client.is_spared = true;
    client.has_seen_timeout = false;
    client.heard_at = clock_->now();
    client.heard_at_policy = clock_->policy_now();
    if (const auto unheard = unheard_groups_.extract(group); unheard && unheard.mapped())
        client.unread_topics = *unheard.mapped();
}

void ExpiredMembers::left(const std::string& group, const Connection& connection) {
    unheard_groups_.erase(group);
    const auto found = clients_.find(group);
    if (found == clients_.end()) return;
    for (Client& client : found->second)
        if (is_same(client.connection, connection)) client.has_left = true;
}

void ExpiredMembers::note_timeouts() {
    if (clients_.empty() && unheard_groups_.empty()) return;
    for (const std::string& group : groups_->due_ids(clock_->policy_now())) {
        const auto unheard = unheard_groups_.find(group);
        if (unheard != unheard_groups_.end() && !unheard->second)
            unheard->second = groups_->unread_topics(group);
        const auto found = clients_.find(group);
        if (found == clients_.end()) continue;
        const std::set<std::string> unread_topics = groups_->unread_topics(group);
        for (Client& client : found->second) {
            if (!groups_->has_member(group, client.member)) continue;
            // At later timeouts, the members that read other topics may be gone.
            if (!std::exchange(client.has_seen_timeout, true)) client.unread_topics = unread_topics;
            client.is_spared = has_clock_jumped(client);
        }
    }
}

void ExpiredMembers::forget_disconnected() {
    for (auto& [group, clients] : clients_)
        std::erase_if(clients, [](const Client& client) { return client.connection.expired(); });
    std::erase_if(clients_, [](const auto& entry) { return entry.second.empty(); });
}

group::AbsentMembers ExpiredMembers::absent() const {
    group::AbsentMembers by_group;
    for (const auto& [group, clients] : clients_) {
        for (const Client& client : clients) {
            if (!client.is_spared || client.has_left || client.connection.expired() ||
                groups_->has_member(group, client.member))
                continue;
            auto& unread_by_all = by_group.try_emplace(group, client.unread_topics).first->second;
            std::erase_if(unread_by_all, [&client](const std::string& topic) {
                return !client.unread_topics.contains(topic);
            });
        }
    }
    return by_group;
}

io::Task<void> ExpiredMembers::delay_notice(Instant deadline, io::Gate** delayed) {
    if (!hold_.has_effect() || !delayed) co_return;
    io::Gate gate(*clock_);
    // A check that never has work runs at the end of an advance, and otherwise at once.
    const io::PeriodicCheck check{Duration::milliseconds(1), nullptr};
    const io::TimerId at_end =
        clock_->at_check(clock_->policy_now() + check.period, check, [&gate] { gate.open(); });
    *delayed = &gate;
    co_await gate.opened(deadline);
    *delayed = nullptr;
    clock_->cancel(at_end);
}

bool ExpiredMembers::has_clock_jumped(const Client& client) const {
    return clock_->policy_now() - client.heard_at_policy >
           (clock_->now() - client.heard_at) + smallest_jump;
}

}  // namespace pabal::runtime
