// Several instances of the quorum's state machine with one clock and one seed. The network loses,
// repeats, delays and reorders messages; disks lose unsynced writes in a crash; all logs are
// compared after every step. The first violation is described in a sentence.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <queue>
#include <string>
#include <vector>

#include "base/prng.h"
#include "raft/quorum.h"

namespace pabal::raft {

struct WorldOptions {
    std::uint64_t seed = 1;
    int voters = 3;
    int observers = 0;
    bool snapshots = false;
    bool faults = true;
    // The first `voters` nodes start as voters. If `dynamic` is set, voters are added and removed
    // among them and the `observers`.
    bool dynamic = false;
    // One voter at a time loses its disk, its log or its state.
    bool losses = false;
};

class QuorumWorld {
public:
    explicit QuorumWorld(WorldOptions options);
    ~QuorumWorld();

    void run_for(Duration duration);
    // Runs until `done` returns true, or until the duration has passed.
    bool run_until(const std::function<bool()>& done, Duration limit);
    // Ends all faults: all nodes run, and every message arrives.
    void heal();
    void kill(int node);
    void start(int node);
    // Kills the node, and leaves its disk as it was formatted.
    void wipe(int node);
    void cut(int from, int to, bool is_cut) { cut_[{from, to}] = cut_[{to, from}] = is_cut; }
    // Shuts the leader down cleanly; returns -1 if there is none.
    int resign_leader();
    // Followers of a killed leader notice that its connections are reset.
    void tell_of_death(int node);

    // The node that leads in the highest epoch, or -1.
    int leader() const;
    bool propose();
    // The first violated rule; empty if there is none.
    const std::string& violation() const { return violation_; }
    Offset committed() const { return Offset(static_cast<std::int64_t>(committed_.size())); }
    bool everybody_has(Offset offset) const;
    int elections() const { return static_cast<int>(leaders_.size()); }
    Instant now() const { return now_; }
    const Quorum& machine(int node) const;
    int changes_of_voters() const { return changes_; }
    int losses() const { return losses_; }
    bool is_whole(int node) const;

private:
    struct Entry {
        LeaderEpoch epoch;
        std::string value;
        bool operator==(const Entry&) const = default;
    };
    struct Batch {
        Offset base;
        Offset last;
        Bytes bytes;
    };
    // The content of a snapshot.
    struct Content {
        std::vector<Entry> entries;
        VoterHistory voters;
    };
    struct Node;
    struct Event {
        Instant when;
        std::uint64_t order;
        std::function<void()> action;
        bool operator<(const Event& other) const {
            return when != other.when ? when > other.when : order > other.order;
        }
    };

    Now both() const;
    void at(Duration delay, std::function<void()> action);
    void step(Node& node, const std::function<void()>& action);
    void settle(Node& node);
    void begin_sync(Node& node);
    void end_sync(Node& node, std::uint64_t life);
    void when_saved(Node& node, std::function<void()> action);
    void post(int from, int to, std::function<void()> deliver);
    void send(Node& node, Message message);
    void fetch(Node& node);
    void serve(Node& node, FetchAsk ask, int from, std::uint64_t id, Instant until);
    void take_answer(Node& node, std::uint64_t id, FetchAsk ask, FetchReply reply,
                     Content snapshot);
    void take_snapshot(Node& node);
    void forget_log(Node& node);
    bool everybody_is_whole() const;
    void lose_data(Node& node);
    void change_voters();
    void check_change(const Voters& before, const Voters& after);
    void arm(Node& node);
    void chaos();
    void check(Node& node);
    void fail(const std::string& rule, const std::string& what);
    std::vector<Entry> entries(const Batch& batch) const;
    std::optional<Entry> entry_at(const Node& node, Offset offset) const;

    WorldOptions options_;
    Prng random_;
    Instant now_ = Instant::from_nanoseconds(1);
    std::uint64_t order_ = 0;
    std::priority_queue<Event> events_;
    std::vector<std::unique_ptr<Node>> nodes_;
    std::vector<BrokerId> voters_;
    std::map<std::pair<int, int>, bool> cut_;  // From, to.
    std::map<LeaderEpoch, int> leaders_;
    std::vector<Entry> committed_;
    Voters committed_voters_;
    int changes_ = 0;
    int losses_ = 0;
    std::string violation_;
    int proposed_ = 0;
    bool faults_;
};

}  // namespace pabal::raft
