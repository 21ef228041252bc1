// The part that all kinds of clients share: a Crew runs a number of clients, each of which pauses,
// does one step and repeats this until the run comes to rest. A Seat is the state of one client. It
// is constructed from its Client, which it holds as `client`. With two clusters, every second
// client works on the second one.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "io/gate.h"
#include "io/task.h"
#include "sim/workloads/load.h"

namespace pabal::sim {

// A seat of clients without any other state.
struct PlainSeat {
    explicit PlainSeat(Client& its) : client(its) {}

    Client& client;
};

template <class Seat>
class Crew : public Workload {
public:
    Crew(Load& load, WorkloadSpec spec) : load_(load), spec_(std::move(spec)) {}

    void start() override {
        for (int number = 0; number < spec_.clients; ++number) {
            seats_.push_back(
                std::make_unique<Seat>(load_.add_client(number % load_.cluster_count())));
            ++busy_;
            ++load_.busy_clients;
            Seat* seat = seats_.back().get();
            take_seat(number, seat);
            seat->client.run(work(this, seat));
        }
    }
    int busy() const override { return busy_; }
    std::uint64_t progress() const override { return progress_; }

protected:
    // How long a client waits for a response.
    static constexpr Duration patience = Duration::seconds(5);

    virtual void take_seat(int /*number*/, Seat*) {}
    // Does one step, until it is complete or has failed.
    virtual io::Task<void> step(Seat* seat) = 0;
    // Does the remaining work after the last step.
    virtual io::Task<void> finish(Seat*) { co_return; }

    Load& load_;
    const WorkloadSpec spec_;
    std::uint64_t progress_ = 0;

private:
    static io::Task<void> work(Crew* self, Seat* seat) {
        while (!self->load_.stopping) {
            const Instant until = seat->client.after(seat->client.draw(self->spec_.pause));
            io::Sleep sleep(seat->client.clock(), until);
            co_await sleep;
            co_await self->step(seat);
        }
        co_await self->finish(seat);
        --self->busy_;
        --self->load_.busy_clients;
    }

    std::vector<std::unique_ptr<Seat>> seats_;
    int busy_ = 0;
};

}  // namespace pabal::sim
