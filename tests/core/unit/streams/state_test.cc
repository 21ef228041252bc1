#include "streams/state.h"

#include <gtest/gtest.h>

#include "base/prng.h"
#include "streams/collection.h"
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

// Reads the keys as one batch.
void expect_values(const std::vector<std::string>& keys, const Entries& expected, State* state) {
    const std::vector<std::string_view> views(keys.begin(), keys.end());
    const std::vector<Slot*> found = state->find(views);
    for (std::size_t index = 0; index < keys.size(); ++index) {
        const bool exists = found[index] != nullptr && found[index]->exists();
        ASSERT_EQ(exists, expected.contains(keys[index])) << keys[index];
        ASSERT_TRUE(!exists || found[index]->value() == expected.at(keys[index])) << keys[index];
    }
}

TEST(State, BehavesLikeAMapThroughCommitsSavesEvictionsAndCrashes) {
    for (std::uint64_t seed = 0; seed < 30; ++seed) {
        Prng random(seed);
        MemoryState disk;
        std::optional<State> state(std::in_place, &disk, true);
        if (seed % 3 == 0) state->expect_reads();
        Entries current;
        Entries committed;
        Entries saved;
        const auto any_key = [&] { return "r" + std::to_string(random.below(30 + 10 * seed)); };
        for (int step = 0; step < 1500; ++step) {
            const std::string key = any_key();
            const std::uint64_t choice = random.below(20);
            if (choice < 8) {
                state->put(
                    key,
                    current[key] = std::string(random.below(random.chance(1, 9) ? 5000 : 40), 'v') +
                                   std::to_string(step));
            } else if (choice < 15) {
                state->erase(key);
                current.erase(key);
            } else if (choice < 19) {
                state->committed();
                if (const std::string other = any_key(); random.chance(1, 4)) {
                    Record restored{other};
                    current.erase(other);
                    if (random.chance(1, 2)) restored.value = current[other] = key;
                    state->restore({&restored, 1});
                }
                committed = current;
                if (choice >= 17) {
                    disk.save(&*state);
                    saved = current;
                }
                if (choice % 2 == 0) state->evict(random.below(state->memory_bytes()));
            } else if (random.chance(1, 10)) {
                state.emplace(&disk, true);
                current = committed = saved;
            }
            ASSERT_EQ(state->get(key).has_value(), current.contains(key));
            ASSERT_EQ(state->get_committed(key).has_value(), committed.contains(key));
            if (!random.chance(1, 5)) continue;
            std::vector<std::string> keys(random.below(20));
            std::ranges::generate(keys, any_key);
            ASSERT_NO_FATAL_FAILURE(expect_values(keys, current, &*state));
            ASSERT_EQ(scanned([&](auto visit) { state->scan("r", key, visit); }),
                      Entries(current.lower_bound(key), current.end()));
            ASSERT_EQ(scanned([&](auto visit) { state->scan_committed("r", "", visit); }),
                      committed);
            ASSERT_EQ(scanned([&](auto visit) { disk.scan("", "", visit); }), saved);
        }
    }
}

TEST(SlotTable, ASweepKeepsValuesThatJustFitTheirRoom) {
    for (std::size_t size = 4090; size < 4104; ++size) {
        for (const std::string_view key : {"r", "ra", "rab", "rabc"}) {
            SlotTable table;
            const std::string value(size, 'v');
            table.set_value(table.add(key, SlotTable::hash(key), 4096), value);
            table.sweep(1, [](Slot*, std::uint64_t) { return true; }, [] {});
            ASSERT_TRUE(table.find(key, SlotTable::hash(key))->value() == value) << size;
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
    EXPECT_LT(state.memory_bytes(), 200U);
    state.save([](auto, std::span<Slot* const> slots) { EXPECT_TRUE(slots.empty()); });
}

class CountingDisk : public MemoryState {
public:
    void get(std::span<const std::string_view> keys, const Found& found) override {
        search_count += keys.size();
        MemoryState::get(keys, found);
    }

    std::unique_ptr<ScratchFile> new_scratch_file() override {
        auto created = std::make_unique<MemoryFile>();
        file = created.get();
        return created;
    }

    std::size_t search_count = 0;
    MemoryFile* file = nullptr;  // The latest one.
};

std::string numbered(int number) {
    return "r" + std::to_string(1'000'000'007ULL * static_cast<unsigned>(number));
}

void add_keys(int first, int end, State* state) {
    for (int number = first; number < end; ++number) state->put(numbered(number), "a value");
    state->committed();
}

TEST(State, AKeyTakesLittleMoreThanItsBytes) {
    MemoryState disk;
    State state(&disk, false);
    add_keys(0, 100'000, &state);
    disk.save(&state);
    EXPECT_LT(state.memory_bytes() / 100'000, numbered(100'000).size() + 7 + 35);
}

TEST(State, EvictionKeepsTheKeysInUseAndNewKeysRarelyReachTheDisk) {
    CountingDisk disk;
    State state(&disk, false);
    add_keys(0, 20'000, &state);
    disk.save(&state);
    for (int number = 0; number < 1000; ++number) state.get(numbered(number));
    const std::size_t most_bytes = state.memory_bytes() * 2 / 3;
    ASSERT_TRUE(state.evict(most_bytes));
    EXPECT_LE(state.memory_bytes(), most_bytes);
    EXPECT_GT(state.memory_bytes(), most_bytes * 2 / 3);  // The hash table has halved at the end.
    for (int number = 0; number < 1000; ++number) EXPECT_EQ(state.get(numbered(number)), "a value");
    EXPECT_EQ(disk.search_count, 0U);
    add_keys(20'000, 40'000, &state);
    EXPECT_LT(disk.search_count, 400U);
}

class ManyKeys : public testing::Test {
protected:
    // Gives each key a new value, and saves and evicts as a task would.
    void write_all(std::size_t most_bytes) {
        for (int number = 0; number < key_count; ++number) {
            const std::string key = numbered(number);
            state.put(key, expected[key] = std::to_string(random.next()));
            if (number % 500 != 499) continue;
            state.committed();
            disk.save(&state);
            ASSERT_TRUE(state.evict(most_bytes));
            ASSERT_LE(state.memory_bytes(), most_bytes);
        }
    }

    // Returns how many of the keys had to be searched in the saved state.
    std::size_t read(int first, int end) {
        std::vector<std::string> keys;
        for (int number = first; number < end; ++number) keys.push_back(numbered(number));
        disk.search_count = 0;
        expect_values(keys, expected, &state);
        return disk.search_count;
    }

    std::size_t read_in_batches(int first, int end) {
        std::size_t search_count = 0;
        for (; first < end; first += 50) search_count += read(first, first + 50);
        return search_count;
    }

    static constexpr int key_count = 10'000;
    Prng random{1};
    CountingDisk disk;
    State state{&disk, false};
    Entries expected;
};

TEST_F(ManyKeys, NoFileIsWrittenWhileFewEvictedOnesAreRead) {
    write_all(300'000);
    EXPECT_EQ(read(0, 50), 50U);
    read(key_count, 5 * key_count);  // Searches in vain would not gain from copies.
    ASSERT_TRUE(state.evict(100'000));
    EXPECT_EQ(disk.file, nullptr);
}

TEST_F(ManyKeys, SkippedCopiesAreMadeOnceManyAreRead) {
    write_all(300'000);
    EXPECT_LT(read_in_batches(0, key_count), key_count / 16U);
    write_all(300'000);
    EXPECT_LT(read(0, key_count), 10U);
}

TEST_F(ManyKeys, ALongRestoreWritesNoFileAndDoesNotDelayTheCopies) {
    write_all(300'000);
    std::vector<Record> records;
    records.reserve(expected.size());
    for (const auto& [key, value] : expected) records.push_back({key, value});
    for (int round = 0; round < 8; ++round) {
        state.restore(records);
        disk.save(&state);
        ASSERT_TRUE(state.evict(300'000));
    }
    EXPECT_EQ(disk.file, nullptr);
    EXPECT_LT(read_in_batches(0, key_count), key_count / 10U);
}

TEST_F(ManyKeys, LateCopiesEndWhenTheIndexIsFull) {
    write_all(60'000);
    state.expect_reads();
    read_in_batches(0, 1000);
    ASSERT_NE(disk.file, nullptr);
    EXPECT_LT(disk.file->bytes.size(), 48U * key_count / 2);
    ASSERT_TRUE(state.evict(60'000));
    EXPECT_LE(state.memory_bytes(), 60'000U);
    read(0, key_count);
}

TEST_F(ManyKeys, LateCopiesBringNoErasedKeyBack) {
    write_all(300'000);
    const auto first = expected.lower_bound("r2");
    const auto end = expected.lower_bound("r3");
    std::vector<std::string_view> keys;
    for (auto entry = first; entry != end; ++entry) keys.emplace_back(entry->first);
    state.erase_for_good({"r2", "r3"}, keys);
    expected.erase(first, end);
    read_in_batches(1000, 2000);
    ASSERT_NE(disk.file, nullptr);
    state.committed();
    disk.save(&state);
    read(0, key_count);
}

TEST_F(ManyKeys, EvictedOnesComeBackFromAFileThatDropsOldValues) {
    state.expect_reads();
    for (int round = 0; round < 5; ++round) write_all(300'000);
    EXPECT_LT(disk.file->bytes.size(), 2U * 48 * key_count + 5000);
    EXPECT_LT(read(0, key_count), 10U);
}

TEST_F(ManyKeys, AnIndexThatIsFullKeepsTheNewest) {
    state.expect_reads();
    for (int round = 0; round < 2; ++round) write_all(120'000);
    EXPECT_LT(read(key_count - 3000, key_count), 10U);
    EXPECT_EQ(read(0, 1000), 1000U);
    read(0, key_count);
}

TEST_F(ManyKeys, ADamagedScratchFileChangesNoValue) {
    state.expect_reads();
    const auto damage = [&] {
        for (int count = 0; count < 500; ++count)
            disk.file->bytes[random.below(disk.file->bytes.size())] ^= 1U;
    };
    write_all(300'000);
    damage();
    EXPECT_GT(read(0, key_count), 100U);
    for (int round = 0; round < 3; ++round) write_all(300'000);
    read(0, key_count);
}

TEST_F(ManyKeys, ARangeThatIsErasedLeavesNoCopies) {
    state.expect_reads();
    write_all(300'000);
    std::vector<std::string_view> keys;
    for (const auto& [key, value] : expected) keys.emplace_back(key);
    state.erase_for_good({"r", "s"}, keys);
    state.committed();
    disk.save(&state);
    expected.clear();
    read(0, key_count);
}

TEST(State, LearnsWhichKeysTheDiskHasAfterARestart) {
    CountingDisk disk;
    State before(&disk, false);
    add_keys(0, 20'000, &before);
    disk.save(&before);
    State after(&disk, false);
    add_keys(20'000, 60'000, &after);
    EXPECT_LT(disk.search_count, 3000U);
    for (int number = 0; number < 20'000; ++number) ASSERT_TRUE(after.get(numbered(number)));
}

TEST(Collection, BehavesLikeAMapWhetherItIsSmallOrLarge) {
    Prng random(1);
    MemoryState disk;
    State state(&disk, false);
    Collections all(&state);
    Entries expected;
    std::string stored;
    for (int step = 0; step < 5000; ++step) {
        Collection items(&all, stored);
        const std::string item = std::to_string(100 + random.below(300));
        if (random.chance(1, 200)) {
            items.erase_while([&](auto first, auto) { return first < item; });
            expected.erase(expected.begin(), expected.lower_bound(item));
        } else if (random.chance(1, 700)) {
            items.discard();
            expected.clear();
        } else if (expected.erase(item) > 0) {
            items.erase(item);
        } else {
            items.put(item, expected[item] = std::to_string(step));
        }
        ASSERT_EQ(items.size(), std::ssize(expected));
        ASSERT_EQ(scanned([&](auto visit) { items.scan(item, visit); }),
                  Entries(expected.lower_bound(item), expected.end()));
        stored.clear();
        items.write(&stored);
        all.clean(7);
    }
    Collection(&all, stored).discard();
    while (all.clean(7)) continue;
    EXPECT_EQ(scanned([&](auto visit) { state.scan("m", "", visit); }), Entries());
}

TEST(Timers, FireInOrderAndAreFoundAfterARestart) {
    using Keys = std::vector<std::string_view>;
    columns::Arena arena;
    MemoryState disk;
    State before(&disk, false);
    Timers timers(&before, &arena);
    timers.set(30, "c");
    timers.set(-10, "a");
    timers.store();
    timers.set(20, "b");
    EXPECT_EQ(timers.take_due(20, 1), Keys{"a"});
    before.committed();
    disk.save(&before);

    State after(&disk, false);
    Timers restored(&after, &arena);
    EXPECT_EQ(restored.next(), 20);
    EXPECT_EQ(restored.take_due(end_of_time, 9), (Keys{"b", "c"}));
    EXPECT_FALSE(restored.is_due(end_of_time));
}

TEST(Timers, ManyShareAnEntry) {
    columns::Arena arena;
    MemoryState disk;
    State state(&disk, false);
    Timers timers(&state, &arena);
    for (int number = 0; number < 10'000; ++number) timers.set(number, numbered(number));
    timers.store();
    EXPECT_LT(state.changes().size(), 50U);
}

}  // namespace
}  // namespace pabal::streams
