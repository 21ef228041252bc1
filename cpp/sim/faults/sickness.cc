#include "sim/faults/sickness.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/probe.h"

namespace pabal::sim {
namespace {

// The promised ten seconds, and the time for which a simulated client waits for a response.
constexpr Duration time_to_recover = Duration::seconds(15);
// A flapping server has to relapse a few times.
constexpr Duration time_to_outlast_flapping = Duration::seconds(90);
constexpr Duration hung = Duration::seconds(3600);

std::uint64_t suspension_count() {
    const auto found = probe::counts().find("broker-is-suspended");
    return found == probe::counts().end() ? 0 : found->second;
}

class Sickness final : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) override {
        stage_ = stage;
        sick_ = stage->struck.front();
        const std::uint64_t kind = stage->random.below(8);
        const bool flaps = kind == 0;
        const Duration grace = flaps ? time_to_outlast_flapping : time_to_recover;
        bool may_relapse = false;
        if (kind < 4) {
            choose_links();
            cut_links();
        } else if (kind < 7) {
            may_relapse = delay_disk();
        } else {
            const std::size_t shard = stage->random.below(sick_->process().shard_count());
            stage->load.tell(fmt::format("shard {} hangs", shard));
            sick_->process().set_paused(shard, true);
        }
        if (flaps) {
            down_ = Duration::milliseconds(stage->random.between(2500, 8000));
            up_ = Duration::milliseconds(stage->random.between(500, 4000));
            stage->load.tell(fmt::format("the links flap: {} ms down, {} ms up",
                                         down_.to_milliseconds(), up_.to_milliseconds()));
            flap(true);
        }
        co_await wait(&stage->clock, grace);
        bool is_healthy = co_await stage->demand_health(sick_, duration, !may_relapse);
        if (is_healthy && may_relapse) {
            co_await wait(&stage->clock, time_to_outlast_flapping);
            is_healthy = co_await stage->demand_health(sick_, duration, true);
        }
        stage->clock.cancel(flap_timer_);
        stage->network.heal_all();
        sick_->machine().disk().end_delays();
        sick_->set_paused(false);
        co_return is_healthy;
    }

private:
    struct Link {
        std::string from;
        std::string to;
        std::uint16_t port;
    };

    void choose_links() {
        constexpr std::array<std::uint16_t, 4> ports{Network::any_port, Network::any_port,
                                                     broker_port, controller_port};
        const std::uint16_t port = ports[stage_->random.below(ports.size())];
        const std::string& host = sick_->machine().name();
        links_.clear();
        while (links_.empty()) {
            for (Broker* broker : stage_->brokers) {
                const std::string& other = broker->machine().name();
                if (other == host) continue;
                if (stage_->random.chance(1, 2)) links_.push_back({host, other, port});
                if (stage_->random.chance(1, 2)) links_.push_back({other, host, port});
            }
        }
        for (const Link& link : links_) {
            stage_->load.tell(
                fmt::format("{} cannot send to {}{}", link.from, link.to,
                            port == Network::any_port ? "" : fmt::format(":{}", port)));
        }
    }

    void cut_links() {
        for (const Link& link : links_) stage_->network.cut(link.from, link.to, link.port);
    }

    void flap(bool is_down) {
        const Instant change = stage_->clock.now() + (is_down ? down_ : up_);
        flap_timer_ = stage_->clock.at(change, [this, is_down] {
            stage_->network.heal_all();
            if (!is_down) cut_links();
            flap(!is_down);
        });
    }

    // Returns whether shards now run only from time to time, so that the heartbeats flap.
    bool delay_disk() {
        Disk::Faults& faults = sick_->machine().disk().faults;
        const std::array calls{std::pair("sync", &faults.sync_delay),
                               std::pair("write", &faults.write_delay),
                               std::pair("read", &faults.read_delay)};
        const auto [name, delay] = calls[stage_->random.below(calls.size())];
        const Duration slow = Duration::milliseconds(stage_->random.between(700, 2500));
        *delay = stage_->random.chance(1, 2) ? slow : hung;
        stage_->load.tell(fmt::format("each {} takes {} ms", name, delay->to_milliseconds()));
        return *delay != hung && delay != &faults.sync_delay;
    }

    Stage* stage_ = nullptr;
    Broker* sick_ = nullptr;
    std::vector<Link> links_;
    Duration down_;
    Duration up_;
    io::TimerId flap_timer_ = 0;
};

class SlowEverywhere final : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) override {
        const std::uint64_t before = suspension_count();
        const bool pauses = stage->random.chance(1, 4);
        const std::int64_t least = std::int64_t{100} << stage->random.below(7);
        stage->load.tell(pauses ? "all brokers are paused"
                                : fmt::format("each sync takes {} ms or more", least));
        for (Broker* broker : stage->brokers) {
            broker->set_paused(pauses);
            broker->machine().disk().faults.sync_delay =
                Duration::milliseconds(stage->random.between(least, least * 3 / 2));
        }
        co_await wait(&stage->clock, duration);
        for (Broker* broker : stage->brokers) {
            broker->set_paused(false);
            broker->machine().disk().end_delays();
        }
        co_await wait(&stage->clock, time_to_recover);
        if (suspension_count() == before) co_return true;
        stage->fail("a broker was suspended although the others were no better off");
        co_return false;
    }
};

class SlowSyncs final : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) override {
        const bool is_settled = co_await stage->settle();
        if (!is_settled) co_return false;
        const std::uint64_t before = suspension_count();
        Broker* slow = stage->struck.front();
        const std::int64_t delay = stage->random.between(3500, 12000);
        stage->load.tell(fmt::format("each sync takes {} ms", delay));
        slow->machine().disk().faults.sync_delay = Duration::milliseconds(delay);
        const bool is_healthy = co_await stage->demand_health(slow, duration, true);
        slow->machine().disk().end_delays();
        if (suspension_count() == before) co_return is_healthy;
        stage->fail("a broker was suspended although no commit waited for it");
        co_return false;
    }
};

class Relapses final : public Fault {
public:
    io::Task<bool> strike(Stage* stage, Duration duration) override {
        Broker* shaky = stage->struck.front();
        for (std::int64_t count = stage->random.between(4, 6); count > 0; --count) {
            const bool is_settled = co_await stage->settle();
            if (!is_settled) co_return false;
            stage->load.tell("the broker is paused");
            shaky->set_paused(true);
            const Duration pause = Duration::milliseconds(stage->random.between(4000, 8000));
            co_await wait(&stage->clock, pause);
            shaky->set_paused(false);
        }
        co_await wait(&stage->clock, time_to_recover);

        Broker* victim = shaky;
        while (victim == shaky) victim = stage->brokers[stage->random.below(stage->brokers.size())];
        stage->hold(victim, true);
        victim->die(Death::killed);
        co_await wait(&stage->clock, time_to_recover);
        const bool is_healthy = co_await stage->demand_health(victim, duration, false);
        stage->hold(victim, false);
        co_return is_healthy;
    }
};

}  // namespace

std::unique_ptr<Fault> make_sickness() {
    return std::make_unique<Sickness>();
}

std::unique_ptr<Fault> make_slow_everywhere() {
    return std::make_unique<SlowEverywhere>();
}

std::unique_ptr<Fault> make_slow_syncs() {
    return std::make_unique<SlowSyncs>();
}

std::unique_ptr<Fault> make_relapses() {
    return std::make_unique<Relapses>();
}

}  // namespace pabal::sim
