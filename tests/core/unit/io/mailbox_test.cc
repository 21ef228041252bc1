#include "io/mailbox.h"

#include <gtest/gtest.h>

#include <numeric>

#include "io/gate.h"
#include "io/siblings.h"
#include "sim/clock.h"
#include "tests/core/unit/sim/run_task.h"

namespace pabal::io {
namespace {

struct Counted {
    int add(int amount) { return count += amount; }
    Task<void> add_after_a_second() {
        Sleep sleep(*clock, clock->now() + Duration::seconds(1));
        co_await sleep;
        ++count;
    }

    Clock* clock;
    int count = 0;
    Siblings<Counted> siblings{this};
};

class TwoShards : public testing::Test {
protected:
    TwoShards() {
        here.siblings.connect(mailboxes[0].get(), {&here, &there});
        there.siblings.connect(mailboxes[1].get(), {&here, &there});
    }

    sim::Scheduler scheduler{1};
    Instant began = scheduler.now();
    sim::Clock first{scheduler, "first", {}};
    sim::Clock second{scheduler, "second", {}};
    std::vector<std::unique_ptr<Mailbox>> mailboxes = Mailbox::connect({&first, &second});
    Counted here{&first};
    Counted there{&second};
};

TEST_F(TwoShards, messages_arrive_in_order_and_in_bounded_batches) {
    std::vector<int> sent(3 * Mailbox::most_in_batch + 1);
    std::iota(sent.begin(), sent.end(), 0);
    std::vector<int> handled;
    for (const int number : sent) mailboxes[0]->send(1, [&, number] { handled.push_back(number); });
    while (handled.empty()) ASSERT_TRUE(scheduler.step());
    EXPECT_EQ(handled.size(), Mailbox::most_in_batch);
    sim::run_task(scheduler, mailboxes[0]->drained());
    EXPECT_EQ(handled, sent);
}

TEST_F(TwoShards, a_long_turn_does_not_hold_its_earlier_messages_back) {
    std::vector<int> handled;
    scheduler.set_paused(first.lane(), true);  // Its turn does not end.
    for (const int number : {1, 2}) {
        mailboxes[0]->send(1, [&, number] { handled.push_back(number); });
        scheduler.run_for(Duration::milliseconds(1));
    }
    EXPECT_EQ(handled, std::vector{1});
    scheduler.set_paused(first.lane(), false);
    scheduler.drain();
    EXPECT_EQ(handled, (std::vector{1, 2}));
}

TEST_F(TwoShards, a_call_runs_on_the_shard_of_its_object) {
    scheduler.set_paused(second.lane(), true);
    EXPECT_EQ(sim::run_task(scheduler, here.siblings.call(0, &Counted::add, 2)), 2);
    first.at(first.now() + Duration::seconds(5), [&] {
        EXPECT_EQ(there.count, 0);
        scheduler.set_paused(second.lane(), false);
    });
    EXPECT_EQ(sim::run_task(scheduler, here.siblings.call(1, &Counted::add, 3)), 3);
    EXPECT_GE(scheduler.now() - began, Duration::seconds(5));
}

TEST_F(TwoShards, calls_on_all_shards_overlap) {
    sim::run_task(scheduler, here.siblings.call_each(&Counted::add_after_a_second));
    EXPECT_EQ(here.count + there.count, 2);
    EXPECT_LT(scheduler.now() - began, Duration::seconds(2));
}

}  // namespace
}  // namespace pabal::io
