#include "os/poller.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <latch>
#include <string>
#include <thread>
#include <utility>

#include "io/gate.h"
#include "io/task.h"
#include "os/shard.h"

namespace pabal::os {
namespace {

class PollerTest : public testing::Test, public Poller::Watcher {
protected:
    void SetUp() override {
        std::array<int, 2> ends{};
        ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
        watched_ = ends[0];
        peer_ = ends[1];
        ASSERT_TRUE(poller_.open().ok());
        ASSERT_TRUE(poller_.add(watched_, this, {.read = true}));
    }
    void TearDown() override {
        ::close(watched_);
        ::close(peer_);
    }
    void became_ready(Directions ready) override { ready_ = ready; }

    Directions reported() {
        poller_.collect(Instant(), Instant());
        while (poller_.has_events()) poller_.deliver_event();
        return std::exchange(ready_, {});
    }

    Poller poller_;
    int watched_ = -1;
    int peer_ = -1;
    Directions ready_;
};

TEST_F(PollerTest, a_descriptor_is_reported_while_it_is_ready_and_watched) {
    EXPECT_EQ(reported(), Directions());
    ASSERT_EQ(::write(peer_, "a", 1), 1);
    EXPECT_EQ(reported(), Directions{.read = true});
    EXPECT_EQ(reported(), Directions{.read = true});
    poller_.change(watched_, this, {.write = true});
    EXPECT_EQ(reported(), Directions{.write = true});
}

TEST_F(PollerTest, a_lost_peer_is_not_reported_again_until_it_is_watched) {
    poller_.change(watched_, this, {});
    ::close(std::exchange(peer_, -1));
    reported();
    EXPECT_EQ(reported(), Directions());
    poller_.change(watched_, this, {.read = true});
    EXPECT_TRUE(reported().read);
}

TEST_F(PollerTest, a_removed_watcher_gets_no_event_that_was_collected_before) {
    ASSERT_EQ(::write(peer_, "a", 1), 1);
    poller_.collect(Instant(), Instant::never());
    ASSERT_TRUE(poller_.has_events());
    poller_.remove(watched_, this);
    EXPECT_FALSE(poller_.has_events());
    EXPECT_EQ(reported(), Directions());
}

TEST_F(PollerTest, each_wake_and_each_deadline_ends_a_wait) {
    for (int round = 0; round < 20; ++round) {
        std::thread waker([this] { poller_.wake(); });
        poller_.collect(Shard::steady_now(), Instant::never());
        waker.join();
        const Instant now = Shard::steady_now();
        const Instant deadline = now + Duration::microseconds(100);
        poller_.collect(now, deadline);
        EXPECT_TRUE(Shard::steady_now() >= deadline);
        EXPECT_FALSE(poller_.has_events());
    }
}

template <class Turn>
io::Task<void> note_steps(Shard* shard, char letter, int count, std::string* steps,
                          std::latch* ended) {
    for (int step = 0; step < count; ++step) {
        Turn turn(*shard);
        co_await turn;
        *steps += letter;
    }
    ended->count_down();
}

TEST(BulkTurn, bulk_work_takes_turns_and_does_not_starve_on_a_busy_shard) {
    std::string steps;
    std::latch ended(3);
    Shard shard("test", std::make_shared<PolicyTime>());
    shard.post([&] {
        io::detach(note_steps<Shard::BulkTurn>(&shard, 'a', 3, &steps, &ended));
        io::detach(note_steps<Shard::BulkTurn>(&shard, 'b', 3, &steps, &ended));
        io::detach(note_steps<io::Turn>(&shard, '.', 1000, &steps, &ended));
    });
    ended.wait();
    EXPECT_EQ(steps.back(), '.');
    std::erase(steps, '.');
    EXPECT_EQ(steps, "ababab");
}

}  // namespace
}  // namespace pabal::os
