// The environment of a contract suite: an implementation of the ports, and a shard to run on. The
// operating system and the simulator run the same suites (INSTANTIATE_TEST_SUITE_P), which keeps
// the simulator accurate.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>

#include "io/clock.h"
#include "io/disk.h"
#include "io/network.h"
#include "io/store.h"
#include "io/task.h"

namespace pabal::io::contract {

class World {
public:
    virtual ~World() = default;

    virtual Clock& clock() = 0;
    virtual Network& network() = 0;
    virtual Disk& disk() = 0;
    // An existing, empty directory, without a trailing slash; always the same one.
    virtual std::string directory() = 0;
    // An address on which this world can listen and be reached.
    virtual std::string host() = 0;

    // Runs `test` on the shard until it completes, and keeps the closure alive meanwhile. The ports
    // may only be used inside of it.
    virtual void run(std::function<Task<void>()> test) = 0;
    // Advances policy time and runs everything that became due. Called outside of `run`.
    virtual void advance(Duration by) = 0;

    virtual IoResult<std::unique_ptr<Store>> open_store(const std::string& directory) = 0;
    // Closes the store as if the process had been killed.
    virtual void kill_store(std::unique_ptr<Store> store) = 0;
};

using MakeWorld = std::unique_ptr<World> (*)();

class ContractTest : public testing::TestWithParam<MakeWorld> {
protected:
    ContractTest() : world_(GetParam()()) {}
    Clock& clock() { return world_->clock(); }
    Network& network() { return world_->network(); }
    Disk& disk() { return world_->disk(); }
    std::string path(const std::string& name) { return world_->directory() + "/" + name; }
    Instant after(Duration duration) { return clock().now() + duration; }
    void run(std::function<Task<void>()> test) { world_->run(std::move(test)); }
    // Runs a test that does not wait.
    void run_now(std::function<void()> test) {
        world_->run([&test]() -> Task<void> {
            test();
            co_return;
        });
    }

    std::unique_ptr<World> world_;
};

// ASSERT_TRUE for coroutines.
#define REQUIRE(condition)               \
    do {                                 \
        if (!(condition)) {              \
            ADD_FAILURE() << #condition; \
            co_return;                   \
        }                                \
    } while (false)

}  // namespace pabal::io::contract
