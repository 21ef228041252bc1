#include "streams/state.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "streams/memory_state.h"
#include "streams/timers.h"

namespace pabal::streams {
namespace {

using Entries = std::map<std::string, std::string>;

template <class Scan>
Entries scanned(Scan scan) {
    Entries all;
    scan([&](std::string_view key, std::string_view value) {
        EXPECT_TRUE(all.empty() || all.rbegin()->first < key);
        all.emplace(key, value);
        return true;
    });
    return all;
}

TEST(State, BehavesLikeAMapThroughCommitsSavesEvictionsAndCrashes) {
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        Prng random(seed);
        MemoryState disk;
        std::optional<State> state(std::in_place, &disk, true);
        Entries current;
        Entries committed;
        Entries saved;
        for (int step = 0; step < 400; ++step) {
            const std::string key = "r" + std::to_string(random.below(30));
            const std::uint64_t choice = random.below(20);
            if (choice < 8) {
                state->put(key, current[key] = std::to_string(step));
            } else if (choice < 15) {
                state->erase(key);
                current.erase(key);
            } else if (choice < 19) {
                state->committed();
                committed = current;
                if (choice >= 17) {
                    state->save([&](auto name, auto value) { disk.apply(name, value); });
                    saved = current;
                }
                if (choice == 18) state->evict();
            } else {
                state.emplace(&disk, true);
                current = committed = saved;
            }
            ASSERT_EQ(state->get(key).has_value(), current.contains(key));
            ASSERT_EQ(state->get_committed(key).has_value(), committed.contains(key));
            if (!random.chance(1, 5)) continue;
            ASSERT_EQ(scanned([&](auto visit) { state->scan("r", key, visit); }),
                      Entries(current.lower_bound(key), current.end()));
            ASSERT_EQ(scanned([&](auto visit) { state->scan_committed("r", "", visit); }),
                      committed);
            ASSERT_EQ(scanned([&](auto visit) { disk.scan("", "", visit); }), saved);
        }
    }
}

TEST(State, KeysThatComeAndGoBetweenSavesTakeNoMemoryAndNeverReachTheDisk) {
    MemoryState disk;
    State state(&disk, false);
    for (int key = 0; key < 100; ++key) state.put("w" + std::to_string(key), "1");
    state.committed();
    for (int key = 0; key < 100; ++key) state.erase("w" + std::to_string(key));
    state.committed();
    EXPECT_EQ(state.memory_bytes(), 0u);
    state.save([](auto key, auto) { ADD_FAILURE() << key; });
}

TEST(Timers, FireInOrderAndAreFoundAfterARestart) {
    MemoryState disk;
    State before(&disk, false);
    Timers timers(&before);
    timers.set(30, "c");
    timers.set(-10, "a");
    timers.set(20, "b");
    timers.set(25, "cancelled");
    timers.cancel(25, "cancelled");
    EXPECT_EQ(timers.take_due(20, 1), std::vector<std::string>{"a"});
    before.committed();
    before.save([&](auto key, auto value) { disk.apply(key, value); });

    State after(&disk, false);
    Timers restored(&after);
    EXPECT_EQ(restored.next(), 20);
    EXPECT_EQ(restored.take_due(end_of_time, 9), (std::vector<std::string>{"b", "c"}));
    EXPECT_FALSE(restored.is_due(end_of_time));
}

}  // namespace
}  // namespace pabal::streams
