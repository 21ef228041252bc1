// Runs a simulation until a task has ended, and returns the task's result.
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "io/task.h"
#include "sim/scheduler.h"

namespace pabal::sim {

inline constexpr Duration longest_test = Duration::seconds(600);

inline void run_task(Scheduler& scheduler, io::Task<void> task) {
    bool done = false;
    const auto run = [](io::Task<void> awaited, bool* ended) -> io::Task<void> {
        co_await awaited;
        *ended = true;
    };
    io::detach(run(std::move(task), &done));
    const bool ended = scheduler.run_until([&] { return done; }, scheduler.now() + longest_test);
    ASSERT_TRUE(ended) << "the task waits for something that never happens";
}

template <class T>
T run_task(Scheduler& scheduler, io::Task<T> task) {
    std::optional<T> result;
    const auto keep = [](io::Task<T> awaited, std::optional<T>* kept) -> io::Task<void> {
        auto value = co_await awaited;
        kept->emplace(std::move(value));
    };
    run_task(scheduler, keep(std::move(task), &result));
    return std::move(*result);
}

}  // namespace pabal::sim
