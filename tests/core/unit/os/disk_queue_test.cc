// The queues of the disk pool, on real threads.
#include <gtest/gtest.h>

#include <future>

#include "io/condition.h"
#include "os/cores.h"
#include "tests/core/unit/os/os_world.h"

namespace pabal::os {
namespace {

using io::DiskQueue;

constexpr DiskQueue all_queues[] = {DiskQueue::general, DiskQueue::background,
                                    DiskQueue::metadata_log};

class DiskQueueTest : public testing::TestWithParam<DiskQueue> {
protected:
    io::Task<void> block(DiskQueue queue) {
        std::function<void()> work = [released = released_] { released.wait(); };
        ++blocked_count_;
        co_await world_.disk().run_in(queue, work);
        --blocked_count_;
        ended_.notify_all();
    }

    std::promise<void> release_;
    std::shared_future<void> released_ = release_.get_future();
    std::size_t blocked_count_ = 0;
    io::Condition ended_;
    OsWorld world_;
};
INSTANTIATE_TEST_SUITE_P(queues, DiskQueueTest, testing::ValuesIn(all_queues));

TEST_P(DiskQueueTest, a_job_runs_while_the_other_queues_are_blocked) {
    world_.run([this]() -> io::Task<void> {
        const std::size_t job_count = 2 * core_count() + 8;  // More than a queue has threads.
        for (const DiskQueue queue : all_queues) {
            if (queue == GetParam()) continue;
            for (std::size_t i = 0; i < job_count; ++i) io::detach(block(queue));
        }
        std::function<void()> nothing = [] {};
        co_await world_.disk().run_in(GetParam(), nothing);
        EXPECT_EQ(blocked_count_, 2 * job_count);
        release_.set_value();
        while (blocked_count_ > 0) co_await ended_.wait(&world_.clock());
    });
}

}  // namespace
}  // namespace pabal::os
