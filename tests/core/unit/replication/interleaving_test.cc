// Random interleavings of a partition with three replicas, without a broker: the state machines,
// simple logs, a minimal controller, and messages that are delayed, lost, or answered by a node
// with old metadata. Committed records are never lost, and in the end all logs are equal.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <string>

#include "base/prng.h"
#include "base/probe.h"
#include "replication/follower.h"
#include "replication/leader.h"

namespace pabal::replication {
namespace {

constexpr int replica_count = 3;

struct Entry {
    LeaderEpoch epoch;
    std::int64_t value;
    bool operator==(const Entry&) const = default;
};

struct Replica {
    static constexpr Duration lag_max = Duration::milliseconds(50);

    explicit Replica(BrokerId broker) : id(broker), machine(broker, Offset(0), bounds(), lag_max) {}

    BrokerId id;
    std::vector<Entry> log;
    PartitionLeader machine;
    PartitionFollower follower;
    std::int64_t incarnation = 1;
    bool alive = true;

    LogBounds bounds() const { return {Offset(0), Offset(static_cast<std::int64_t>(log.size()))}; }
    std::optional<LeaderEpoch> latest() const {
        if (log.empty()) return std::nullopt;
        return log.back().epoch;
    }
    // Returns the end offset of an epoch, as a log with its epoch history does.
    std::optional<EpochEnd> end_of(LeaderEpoch epoch) const {
        if (epoch < LeaderEpoch(0)) return std::nullopt;
        const Offset end = bounds().end;
        if (machine.leads()) {
            if (epoch > machine.epoch()) return std::nullopt;
            if (epoch == machine.epoch() || !latest()) return EpochEnd{epoch, end};
            if (epoch > *latest()) return EpochEnd{*latest(), end};
        }
        if (!latest() || epoch > *latest()) return std::nullopt;
        std::optional<EpochEnd> found;
        for (std::size_t i = 0; i < log.size(); ++i) {
            if (log[i].epoch > epoch) {
                if (!found) return EpochEnd{epoch, Offset(static_cast<std::int64_t>(i))};
                break;
            }
            found = EpochEnd{log[i].epoch, Offset(static_cast<std::int64_t>(i) + 1)};
        }
        return found;
    }
};

class World {
public:
    explicit World(std::uint64_t seed) : random_(seed) {
        for (int i = 0; i < replica_count; ++i) replicas_.emplace_back(BrokerId(i));
        truth_.leader = BrokerId(0);
        truth_.epoch = LeaderEpoch(0);
        truth_.partition_epoch = PartitionEpoch(0);
        for (int i = 0; i < replica_count; ++i) truth_.replicas.push_back(BrokerId(i));
        truth_.in_sync = truth_.replicas;
        publish();
    }

    void run(int steps) {
        for (int i = 0; i < steps && failure_.empty(); ++i) {
            now_ = now_ + Duration::milliseconds(static_cast<std::int64_t>(random_.below(5)));
            step();
            check();
        }
    }

    // Ends all faults: every node runs, no message is lost, and the logs become equal.
    void settle() {
        for (auto& replica : replicas_) restart(&replica);
        elect();
        for (int i = 0; i < 400 && failure_.empty(); ++i) {
            now_ = now_ + Duration::milliseconds(1);
            deliver_all();
            for (auto& replica : replicas_) fetch(&replica);
            deliver_all();
            ask_controller();
            check();
        }
        auto& leader = replica(truth_.leader);
        for (const auto& each : replicas_) {
            if (each.log != leader.log) fail(each, "its log differs from the leader's");
            if (each.machine.high_watermark() != leader.bounds().end)
                fail(each, "its high watermark lags behind");
        }
        if (truth_.in_sync.size() != static_cast<std::size_t>(replica_count))
            fail(leader, "not all replicas are in sync");
    }

    const std::string& failure() const { return failure_; }
    std::size_t committed_count() const { return committed_.size(); }
    int elections() const { return elections_; }
    int truncations() const { return truncations_; }

private:
    using Message = std::function<void()>;

    Replica& replica(BrokerId id) { return replicas_[static_cast<std::size_t>(id.value())]; }
    Replica& any() { return replicas_[random_.below(replica_count)]; }
    bool holds(const std::vector<BrokerId>& ids, BrokerId id) const {
        return std::find(ids.begin(), ids.end(), id) != ids.end();
    }
    void send(Message message) { messages_.push_back(std::move(message)); }

    void step() {
        switch (random_.below(14)) {
            case 0:
            case 1:
            case 2: append(&any()); break;
            case 3:
            case 4:
            case 5: fetch(&any()); break;
            case 6: ask_controller(); break;
            case 7:
                if (random_.below(6) == 0) kill(&any());
                break;
            case 8: restart(&any()); break;
            case 9:
                if (random_.below(4) == 0) elect();
                break;
            default: deliver_one();
        }
    }

    void deliver_one() {
        if (messages_.empty()) return;
        // Delivers one of the oldest messages, late ones too, and occasionally loses it.
        const auto index = random_.below(std::min<std::size_t>(messages_.size(), 4));
        auto message = std::move(messages_[index]);
        messages_.erase(messages_.begin() + static_cast<std::ptrdiff_t>(index));
        if (random_.below(12) != 0) message();
    }
    void deliver_all() {
        while (!messages_.empty()) {
            auto message = std::move(messages_.front());
            messages_.pop_front();
            message();
        }
    }

    void append(Replica* leader) {
        if (!leader->alive || leader->machine.prepare(RequiredAcks::all) != ErrorCode::none) return;
        leader->log.push_back({leader->machine.epoch(), ++last_value_});
        const auto end = leader->bounds().end;
        leader->machine.appended(end, end, now_);
    }

    void fetch(Replica* follower) {
        auto& machine = follower->machine;
        if (!follower->alive || machine.leads() || machine.leader() == no_broker) return;
        const auto place =
            follower->follower.ask(follower->bounds(), machine.epoch(), follower->latest());
        const auto incarnation = follower->incarnation;
        send([this, from = follower->id, to = machine.leader(), place, incarnation] {
            serve(&replica(to), from, place, incarnation);
        });
    }

    void serve(Replica* leader, BrokerId from, FollowerPlace place, std::int64_t incarnation) {
        if (!leader->alive) return;
        const ReadPlace wanted{place.offset, place.leader_epoch, place.last_fetched_epoch};
        auto readable = leader->machine.readable(
            wanted, Isolation::read_uncommitted, leader->bounds(), leader->bounds().end,
            leader->end_of(place.last_fetched_epoch), Reader::follower);
        LeaderAnswer answer;
        answer.error = readable.error;
        std::vector<Entry> records;
        if (answer.error == ErrorCode::none && !readable.diverging) {
            FollowerFetch fetch{from, BrokerEpoch(incarnation), place.offset, Offset(0),
                                eligible(from, incarnation)};
            answer.error = leader->machine.fetched(fetch, leader->bounds(), now_).error;
        }
        if (answer.error == ErrorCode::none) {
            answer.diverging = readable.diverging;
            answer.high_watermark = leader->machine.high_watermark();
            answer.log_start = Offset(0);
            if (!answer.diverging) {
                records.assign(leader->log.begin() + place.offset.value(), leader->log.end());
                if (records.size() > 3) records.resize(3);
            }
        }
        const LogBounds bounds = leader->bounds();
        send([this, from, place, answer, records, bounds, incarnation] {
            take(&replica(from), place, answer, records, bounds, incarnation);
        });
    }

    void take(Replica* follower, FollowerPlace place, const LeaderAnswer& answer,
              const std::vector<Entry>& records, LogBounds leader, std::int64_t incarnation) {
        // The connection drops responses to older requests and to earlier incarnations.
        if (!follower->alive || follower->incarnation != incarnation) return;
        if (follower->follower.asked() != place || follower->machine.leads()) return;
        FollowerLog log{follower->bounds(), follower->machine.epoch(), std::nullopt};
        if (answer.diverging) log.diverging_here = follower->end_of(answer.diverging->epoch);
        auto step = follower->follower.answered(answer, log);
        using Do = FollowerStep::Do;
        if (step.what == Do::ask_bounds) step = follower->follower.bounds_told(leader, log);
        if (step.what == Do::truncate || step.what == Do::restart) {
            ++truncations_;
            follower->log.resize(static_cast<std::size_t>(step.offset.value()));
            follower->machine.truncated(follower->bounds());
            follower->follower.forget();
        } else if (step.what == Do::take && answer.error == ErrorCode::none) {
            follower->log.insert(follower->log.end(), records.begin(), records.end());
            follower->machine.committed(answer.high_watermark, follower->bounds());
            follower->follower.forget();
        }
    }

    // --- the controller
    bool eligible(BrokerId id, std::int64_t incarnation) {
        return !fenced_[id] && replica(id).incarnation == incarnation;
    }
    void ask_controller() {
        for (auto& leader : replicas_) {
            if (!leader.alive || !leader.machine.leads()) continue;
            auto change = leader.machine.expand(now_);
            if (!change) change = leader.machine.shrink(leader.bounds(), now_);
            if (!change) continue;
            send([this, id = leader.id, asked = *change] { decide(id, asked); });
        }
    }
    void decide(BrokerId leader, const IsrChange& change) {
        IsrAnswer answer;
        if (change.leader_epoch != truth_.epoch || leader != truth_.leader) {
            answer.error = ErrorCode::fenced_leader_epoch;
        } else if (change.partition_epoch != truth_.partition_epoch) {
            answer.error = ErrorCode::invalid_update_version;
        } else {
            for (const auto& member : change.in_sync) {
                if (member.id == leader) continue;
                if (!eligible(member.id, member.epoch.value()) && !holds(truth_.in_sync, member.id))
                    answer.error = ErrorCode::ineligible_replica;
            }
        }
        if (answer.error == ErrorCode::none) {
            truth_.in_sync.clear();
            for (const auto& member : change.in_sync) truth_.in_sync.push_back(member.id);
            ++truth_.partition_epoch;
            publish();
        }
        answer.state = truth_;
        send([this, leader, change, answer] {
            auto& asker = replica(leader);
            if (asker.alive) asker.machine.answered(change, answer, now_);
        });
    }
    void publish() {
        for (auto& each : replicas_) {
            send([this, id = each.id, news = truth_] {
                auto& replica = this->replica(id);
                if (!replica.alive) return;
                replica.machine.lead(news, replica.bounds(), replica.bounds().end, now_);
                judge(&replica);
            });
        }
    }
    void judge(Replica* replica) {
        replica->machine.judge(
            [this](const Follower& each) { return eligible(each.id, each.broker_epoch.value()); },
            now_);
    }
    // The controller fences dead brokers and elects an in-sync replica.
    void elect() {
        for (auto& each : replicas_) fenced_[each.id] = !each.alive;
        std::vector<BrokerId> living;
        for (const auto id : truth_.in_sync) {
            if (replica(id).alive) living.push_back(id);
        }
        if (living.empty()) return;
        truth_.in_sync = living;
        truth_.leader = living[random_.below(living.size())];
        ++truth_.epoch;
        ++truth_.partition_epoch;
        ++elections_;
        publish();
    }

    void kill(Replica* replica) { replica->alive = false; }
    // The log is complete, because the machine stayed up; the state in memory is lost.
    void restart(Replica* replica) {
        if (replica->alive) return;
        const Offset known = Offset(static_cast<std::int64_t>(random_.below(
            static_cast<std::uint64_t>(replica->machine.high_watermark().value()) + 1)));
        replica->machine = PartitionLeader(replica->id, known, replica->bounds(), Replica::lag_max);
        replica->follower = PartitionFollower();
        ++replica->incarnation;
        replica->alive = true;
        // Until it is registered, a new incarnation is fenced. It does not lead, and is in sync
        // only if it is the last replica.
        if (truth_.leader == replica->id || truth_.in_sync.size() > 1) {
            if (truth_.in_sync.size() > 1) std::erase(truth_.in_sync, replica->id);
            ++truth_.partition_epoch;
            if (truth_.leader == replica->id) {
                truth_.leader = truth_.in_sync[random_.below(truth_.in_sync.size())];
                ++truth_.epoch;
            }
        }
        fenced_[replica->id] = false;
        publish();
    }

    // Invariant: every later leader has the records that a leader committed, at the same offsets.
    void check() {
        for (const auto& each : replicas_) {
            // Only the leader of the latest epoch counts; a former one may have an old high
            // watermark.
            const auto high = static_cast<std::size_t>(each.machine.high_watermark().value());
            if (!each.alive) continue;
            for (std::size_t i = 0; i < high; ++i) {
                if (i < committed_.size()) {
                    if (committed_[i] == each.log[i]) continue;
                    return fail(each, "the record committed at " + std::to_string(i) + " is lost");
                } else {
                    committed_.push_back(each.log[i]);
                }
            }
        }
    }

    void fail(const Replica& replica, const std::string& what) {
        if (failure_.empty())
            failure_ = "replica " + std::to_string(replica.id.value()) + ": " + what;
    }

    std::string failure_;
    Prng random_;
    std::vector<Replica> replicas_;
    Leadership truth_;
    std::map<BrokerId, bool> fenced_;
    std::deque<Message> messages_;
    std::vector<Entry> committed_;
    Instant now_;
    std::int64_t last_value_ = 0;
    int elections_ = 0;
    int truncations_ = 0;
};

std::string outcome_of(std::uint64_t seed, World* world) {
    world->run(1500);
    if (world->failure().empty()) world->settle();
    return world->failure().empty() ? "" : "seed " + std::to_string(seed) + ": " + world->failure();
}

TEST(Replication, loses_no_committed_record_in_any_order_of_events) {
    std::size_t committed = 0;
    int elections = 0;
    int truncations = 0;
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        World world(seed);
        ASSERT_EQ(outcome_of(seed, &world), "");
        committed += world.committed_count();
        elections += world.elections();
        truncations += world.truncations();
    }
    EXPECT_GT(committed, 5000u);
    EXPECT_GT(elections, 1000);
    EXPECT_GT(truncations, 300);
}

// Checks that this test can fail.
TEST(Replication, detects_each_sabotage) {
    for (const char* sabotage : {"truncation-is-skipped", "high-watermark-ignores-followers"}) {
        probe::begin(sabotage);
        int failures = 0;
        for (std::uint64_t seed = 1; seed <= 50; ++seed) {
            World world(seed);
            if (!outcome_of(seed, &world).empty()) ++failures;
        }
        probe::end();
        EXPECT_GT(failures, 5) << sabotage;
    }
}

}  // namespace
}  // namespace pabal::replication
