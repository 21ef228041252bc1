// The members whose sessions an advance of policy time has ended. Their clients keep link time, and
// join again after the advance. While such a client is connected, the offsets that it reads do not
// expire. Has no effect on a server. Owned by a partition of the GroupCoordinator; lives on the
// shard. See docs/decisions/0080-an-advance-skips-checks-without-work.md.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "group/shard.h"
#include "io/clock.h"
#include "io/gate.h"
#include "io/hold.h"
#include "io/task.h"

namespace pabal::runtime {

class ExpiredMembers {
public:
    // Expires when a client's connection ends.
    using Connection = std::weak_ptr<const void>;

    // `clock` and `groups` outlive this object.
    ExpiredMembers(io::Clock* clock, const group::Shard* groups, Duration retention,
                   Duration check_interval);

    // To be called when the groups are loaded. Until their members have found this coordinator, it
    // cannot tell live ones from dead ones. So an advance waits before it expires their offsets.
    void loaded();
    bool awaits(const std::string& group) const;
    // Returns whether the checks right after that time may expire the offsets of an awaited group.
    bool endangers_awaited(WallTime then) const;
    // To be called for each request with which a client joins a group or stays in it.
    void heard(const std::string& group, const std::string& member, bool is_joining,
               const Connection& connection);
    void left(const std::string& group, const Connection& connection);
    // To be called before the groups handle the timeouts that are due.
    void note_timeouts();
    void forget_disconnected();
    group::AbsentMembers absent() const;

    // Returns at the end of the advance, or at `deadline`. A member that learned of its expiry at
    // once would join again for each session that the advance spans. Meanwhile, `*delayed` is a
    // gate that ends the wait.
    io::Task<void> delay_notice(Instant deadline, io::Gate** delayed);

private:
    struct Client {
        Connection connection;
        std::string member;
        Instant heard_at;  // In link time.
        Instant heard_at_policy;
        bool is_spared = true;  // False after a timeout in real time.
        bool has_left = false;
        bool has_seen_timeout = false;        // In its group, since it was heard.
        std::set<std::string> unread_topics;  // By its group, at the first such timeout.
    };

    bool has_clock_jumped(const Client& client) const;

    io::Clock* clock_;
    const group::Shard* groups_;
    Duration retention_;
    Duration check_interval_;
    std::map<std::string, std::vector<Client>> clients_;  // By group.
    // They had members when they were loaded. Each has its unread topics, after its first timeout.
    std::map<std::string, std::optional<std::set<std::string>>> unheard_groups_;
    Instant awaited_until_;
    io::Hold hold_;
};

}  // namespace pabal::runtime
