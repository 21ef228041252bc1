// A run with one broker. After each death, no client writes until the logs have been read, so that
// they can be compared with everything that was acknowledged before.
#include "sim/cluster/broker.h"
#include "sim/cluster/run.h"
#include "sim/cluster/sabotage.h"

namespace pabal::sim {
namespace {

constexpr int deaths_in_recovery_max = 10;

class LonelyRun final : public Run {
public:
    LonelyRun(const Scenario& scenario, const SimulationOptions& options, const MakeServer& make)
        : Run(scenario, options),
          machine_(scheduler_, network_, load_.broker_hosts.front(), scenario.disk_bytes,
                   broker_skew(scheduler_, "skew of the broker")),
          broker_(scheduler_, machine_, director_, make, [this](Death death) { died(death); }),
          stage_{scheduler_,
                 network_,
                 director_,
                 {&broker_},
                 {&broker_},
                 load_,
                 random_,
                 [this] { return revive(); },
                 [this] { return restart(); },
                 nullptr,
                 nullptr} {
        apply_sabotage(options.sabotage, machine_, network_);
    }

private:
    std::uint64_t lives() const override { return broker_.lives(); }

    void died(Death death) {
        load_.may_write = false;
        power_was_lost_ = power_was_lost_ || death == Death::power_lost;
        // A broker that syncs each record has to survive a loss of power like a kill.
        const Death seen = scenario_.syncs_by_default() ? Death::killed : death;
        ledger_.each([&](Checker& checker) { checker.broker_died(seen); });
        tell(death == Death::killed ? "the broker is killed" : "the broker loses power");
    }

    io::Task<bool> tend() override {
        if (!broker_.has_died()) co_return true;
        auto up_again = co_await revive();
        co_return up_again;
    }

    io::Task<bool> strike(Fault* fault, const FaultSpec*, Duration lasts) override {
        return fault->strike(&stage_, lasts);
    }

    // Starts the broker and reads its logs if needed. Returns false once the run has failed.
    io::Task<bool> bring_up(bool may_die) {
        // Requests to the previous process must not reach the new one before its logs are read.
        while (load_.writes_under_way > 0) co_await wait(&director_, look_again);
        for (int deaths = 0;; ++deaths) {
            if (may_die && deaths < deaths_in_recovery_max && dies_in_recovery()) {
                // A broker that ends transactions at startup changes its logs before they can be
                // read, so they could not be compared with what a loss of power has left.
                const bool loses_power = !random_.chance(1, 2) && !load_.has_transactions;
                const auto death = loses_power ? Death::power_lost : Death::killed;
                broker_.die_in_disk_operation(1 + random_.below(40), death);
            }
            auto started = co_await broker_.start(scenario_.liveness);
            machine_.disk().blow_after(0, nullptr);
            if (broker_.is_up()) break;
            if (!started.ok() && started.error().code == ErrorCode::request_timed_out) {
                fail_liveness(started.error().message);
                co_return false;
            }
            if (broker_.has_died()) {
                auto buried = co_await broker_.bury(scenario_.liveness);
                if (buried.ok()) continue;
                fail_liveness(buried.error().message);
                co_return false;
            }
            const std::string why = started.error().message;
            if (broker_.lives() == 1) {
                fail_liveness("the broker did not start: " + why);
            } else {
                ledger_.each([&](Checker& checker) { checker.start_failed(why); });
            }
            co_return false;
        }
        tell("the broker is up");
        ledger_.each([](Checker& checker) { checker.broker_started(); });
        // After a loss of power, the checkers must read what is left before any client writes.
        const bool read = power_was_lost_ || random_.chance(1, 2);
        if (read && !load_.topics.empty()) {
            auto all_read = co_await read_again();
            if (!all_read) co_return false;
        }
        load_.may_write = true;
        co_return true;
    }

    io::Task<bool> read_again() {
        auto all_read = co_await read_all();
        power_was_lost_ = false;
        co_return all_read;
    }

    io::Task<bool> revive() {
        if (!broker_.gave_up().empty() && !may_give_up()) {
            fail_liveness("the broker shut itself down although its disk had no faults: " +
                          broker_.gave_up());
        }
        if (failed()) co_return false;
        auto buried = co_await broker_.bury(scenario_.liveness);
        if (!buried.ok()) {
            fail_liveness(buried.error().message);
            co_return false;
        }
        auto up = co_await bring_up(true);
        co_return up;
    }

    io::Task<bool> restart() {
        if (failed()) co_return false;
        load_.may_write = false;
        auto stopped = co_await stop();
        if (!stopped) co_return false;
        auto up = co_await bring_up(true);
        co_return up;
    }

    io::Task<bool> stop() {
        tell("the broker is asked to stop");
        auto stopped = co_await broker_.stop(scenario_.liveness);
        if (!stopped.ok()) {
            fail_liveness(stopped.error().message);
            co_return false;
        }
        ledger_.each([](Checker& checker) { checker.broker_stopped_cleanly(); });
        co_return true;
    }

    // Reads everything while the broker is idle, and again after a clean shutdown and a loss of
    // power.
    io::Task<void> conclude() {
        load_.may_write = false;
        auto all_read = co_await read_again();
        if (!all_read) co_return;
        auto stopped = co_await stop();
        if (!stopped) co_return;
        machine_.lose_power();
        auto up = co_await bring_up(false);
        if (!up) co_return;
        load_.may_write = false;
        auto read_last = co_await read_again();
        if (!read_last) co_return;
        co_await stop();
    }

    // Ends everything that still runs after a failure, so that nothing is leaked.
    io::Task<void> clean_up() {
        load_.stopping = true;
        load_.abandoned = true;
        network_.heal_all();
        if (broker_.is_alive()) {
            broker_.process().set_paused(false);
            broker_.process().die(Death::killed);
        }
        const Instant deadline = director_.now() + Duration::seconds(60);
        co_await rest(deadline);
        if (broker_.has_died()) {
            auto ignored = co_await broker_.bury(Duration::seconds(60));
        }
    }

    io::Task<void> direct() override {
        auto up = co_await bring_up(false);
        if (up) {
            auto made = co_await make_topics();
            if (made) {
                start_workloads();
                co_await safety();
            }
        }
        if (!failed()) co_await liveness();
        if (!failed()) co_await conclude();
        if (failed()) co_await clean_up();
    }

    Machine machine_;
    Broker broker_;
    Stage stage_;
    bool power_was_lost_ = false;
};

}  // namespace

std::unique_ptr<Run> make_lonely_run(const Scenario& scenario, const SimulationOptions& options,
                                     const MakeServer& make) {
    return std::make_unique<LonelyRun>(scenario, options, make);
}

}  // namespace pabal::sim
