#include "kv/rocks_store.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/version.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/core/unit/os/os_world.h"

namespace pabal::kv {
namespace {

using io::Durability;
using io::Store;
using io::StoreBatch;

class RocksStoreTest : public testing::Test {
protected:
    std::string path() const { return directory_.path() + "/store"; }
    std::unique_ptr<Store> open() {
        auto store = open_store(path());
        EXPECT_TRUE(store.ok()) << store.error().message;
        return store.ok() ? std::move(store).value() : nullptr;
    }
    std::string failure_to_open() {
        const auto store = open_store(path());
        return store.ok() ? "opened" : store.error().message;
    }
    static void put(Store& store, const std::string& key, const std::string& value,
                    Durability durability) {
        StoreBatch batch;
        batch.put(key, value);
        ASSERT_TRUE(store.write(batch, durability).ok());
    }
    static std::string get(Store& store, const std::string& key) {
        const auto value = store.get(key);
        return value.ok() ? value->value_or("-") : value.error().message;
    }
    std::string file_ending_in(const std::string& end) {
        for (const auto& entry : std::filesystem::directory_iterator(path())) {
            if (entry.path().string().ends_with(end)) return entry.path();
        }
        return "";
    }

    os::TemporaryDirectory directory_;
};

TEST_F(RocksStoreTest, reports_a_flush_after_a_failed_write_instead_of_aborting) {
    const auto store = open();
    StoreBatch batch;
    batch.put("key", std::string(100'000, 'x'));
    rlimit usual{};
    getrlimit(RLIMIT_FSIZE, &usual);
    const rlimit small{50'000, usual.rlim_max};
    const auto handler = signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &small);
    const IoStatus written = store->write(batch, Durability::logged);
    setrlimit(RLIMIT_FSIZE, &usual);
    signal(SIGXFSZ, handler);
    EXPECT_FALSE(written.ok());
    EXPECT_FALSE(store->flush().ok());
}

TEST_F(RocksStoreTest, a_large_batch_keeps_its_order_and_survives_a_kill) {
    const std::string shared = "k";
    {
        const auto store = open_large_store(path(), 8 << 20).value();
        put(*store, "removed", "old", Durability::logged);
        std::map<std::string, std::string> entries;
        for (int number = 0; number < 10'000; ++number)
            entries[shared + std::to_string(number)] = std::to_string(number);
        std::vector<io::Store::Change> changes;
        for (const auto& [key, value] : entries) changes.push_back({key, value});
        changes.push_back({"removed", {}});
        const auto change_at = [&](std::size_t index) { return changes[index]; };
        ASSERT_TRUE(store->write_sorted(changes.size(), change_at).ok());
        put(*store, shared + "8", "later", Durability::logged);
        std::ofstream(path() + "/9.batch") << "left by a crash";
    }
    const auto store = open_large_store(path(), 8 << 20).value();
    EXPECT_EQ(get(*store, shared + "9999"), "9999");
    EXPECT_EQ(get(*store, shared + "0"), "0");
    std::string found;
    const std::vector<std::string_view> keys = {"k1", "k1x", "k2"};
    ASSERT_TRUE(store
                    ->get_many(keys,
                               [&](std::size_t index, std::string_view value) {
                                   found += std::to_string(index) + ":" + std::string(value) + " ";
                               })
                    .ok());
    EXPECT_EQ(found, "0:1 2:2 ");
    EXPECT_EQ(get(*store, shared + "8"), "later");
    EXPECT_EQ(get(*store, "removed"), "-");
    EXPECT_EQ(file_ending_in(".batch"), "");
}

TEST_F(RocksStoreTest, a_removed_range_hides_the_keys_of_older_files) {
    const auto found_in = [](Store& store) {
        const std::vector<std::string_view> keys = {"a", "b", "c"};
        std::string found;
        const auto note = [&](std::size_t index, std::string_view) { found += keys[index]; };
        EXPECT_TRUE(store.get_many(keys, note).ok());
        return found;
    };
    {
        const auto store = open_large_store(path(), 8 << 20).value();
        for (const char* key : {"a", "b", "c"}) put(*store, key, "old", Durability::rebuildable);
        ASSERT_TRUE(store->flush().ok());
        ASSERT_NE(file_ending_in(".sst"), "");
        StoreBatch batch;
        batch.remove_range("b", "c");
        ASSERT_TRUE(store->write(batch, Durability::logged).ok());
        EXPECT_EQ(found_in(*store), "ac");
    }
    EXPECT_EQ(found_in(*open_large_store(path(), 8 << 20).value()), "ac");
}

// Writes one entry as another program would, and creates the database if needed.
bool put_with_rocksdb(const std::string& path, const std::string& key, const std::string& value) {
    rocksdb::Options options;
    options.create_if_missing = true;
    std::unique_ptr<rocksdb::DB> database;
#if ROCKSDB_MAJOR >= 10
    const auto opened = rocksdb::DB::Open(options, path, &database);
#else
    const auto opened = rocksdb::DB::Open(options, path, std::out_ptr(database));
#endif
    return opened.ok() && database->Put(rocksdb::WriteOptions(), key, value).ok();
}

TEST_F(RocksStoreTest, a_newer_format_is_rejected_with_both_versions) {
    open().reset();
    ASSERT_TRUE(put_with_rocksdb(path(), std::string("\0format", 7), "7"));
    const std::string message = failure_to_open();
    EXPECT_NE(message.find("has format 7"), std::string::npos) << message;
    EXPECT_NE(message.find("supports up to 1"), std::string::npos) << message;
}

TEST_F(RocksStoreTest, another_programs_database_is_rejected) {
    ASSERT_TRUE(put_with_rocksdb(path(), "a", "1"));
    EXPECT_NE(failure_to_open().find("not a pabal store"), std::string::npos);
}

TEST_F(RocksStoreTest, keys_that_start_with_zero_are_reserved) {
    auto store = open();
    put(*store, "a", "1", Durability::logged);
    int count = 0;
    ASSERT_TRUE(
        store->scan("", [&](std::string_view, std::string_view) { return ++count > 0; }).ok());
    EXPECT_EQ(count, 1);
    StoreBatch batch;
    batch.put(std::string("\0x", 2), "");
    EXPECT_DEATH((void)store->write(batch, Durability::logged), "are reserved");
}

TEST_F(RocksStoreTest, a_store_can_be_opened_only_once) {
    const auto store = open();
    const std::string message = failure_to_open();
    EXPECT_NE(message.find(path()), std::string::npos) << message;
    EXPECT_NE(message.find("another broker uses it"), std::string::npos) << message;
}

TEST_F(RocksStoreTest, a_store_is_locked_under_all_of_its_names) {
    const auto store = open();
    const auto second = open_store(directory_.path() + "/./store");
    ASSERT_FALSE(second.ok());
    EXPECT_EQ(second.error().errno_value, EAGAIN);
}

TEST_F(RocksStoreTest, words_in_a_path_do_not_change_the_kind_of_an_error) {
    const auto store = open_store(directory_.path() + "/missing-block-device/store");
    ASSERT_FALSE(store.ok());
    EXPECT_EQ(store.error().errno_value, EIO) << store.error().message;
}

TEST_F(RocksStoreTest, a_lock_file_that_cannot_be_opened_is_not_taken_for_a_held_lock) {
    std::filesystem::create_directories(path() + "/LOCK");
    const auto store = open_store(path());
    ASSERT_FALSE(store.ok());
    EXPECT_EQ(store.error().errno_value, EIO) << store.error().message;
}

TEST_F(RocksStoreTest, the_write_ahead_log_is_bounded) {
    auto store = open();
    const std::string value(64 << 10, 'v');
    for (int i = 0; i < 512; ++i) put(*store, "a", value, Durability::logged);
    store.reset();
    std::uintmax_t log_bytes = 0;
    for (const auto& entry : std::filesystem::directory_iterator(path())) {
        if (entry.path().extension() == ".log") log_bytes += entry.file_size();
    }
    EXPECT_LT(log_bytes, 16u << 20) << "of 32 MiB that were written";
}

TEST_F(RocksStoreTest, an_error_names_the_corrupt_store) {
    {
        auto store = open();
        put(*store, "a", "1", Durability::rebuildable);
        ASSERT_TRUE(store->flush().ok());
    }
    std::ofstream(path() + "/CURRENT") << "MANIFEST-999999\n";
    const auto store = open_store(path());
    ASSERT_FALSE(store.ok());
    EXPECT_NE(store.error().message.find(path()), std::string::npos) << store.error().message;
    ASSERT_TRUE(destroy_store(path()).ok());
    EXPECT_EQ(get(*open(), "a"), "-");
}

TEST_F(RocksStoreTest, a_corrupt_table_returns_an_error) {
    {
        auto store = open();
        for (int i = 0; i < 1000; ++i) {
            put(*store, "k" + std::to_string(i), std::string(100, 'v'), Durability::rebuildable);
        }
        ASSERT_TRUE(store->flush().ok());
    }
    const std::string table = file_ending_in(".sst");
    std::fstream file(table, std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(1000);
    file.write("damage", 6);
    file.close();
    auto opened = open_store(path());
    if (!opened.ok()) {
        EXPECT_NE(opened.error().message.find("damaged"), std::string::npos);
        return;
    }
    std::string failure;
    for (int i = 0; i < 1000; ++i) {
        const auto value = (*opened)->get("k" + std::to_string(i));
        if (!value.ok()) {
            failure = value.error().message;
        } else {
            EXPECT_EQ(value->value_or("-"), std::string(100, 'v'));
        }
    }
    EXPECT_NE(failure.find("damaged"), std::string::npos) << failure;
    EXPECT_FALSE(
        (*opened)->scan("k", [](std::string_view, std::string_view) { return true; }).ok());
}

TEST_F(RocksStoreTest, an_error_names_a_directory_that_cannot_be_created) {
    const auto store = open_store("/proc/no/store");
    ASSERT_FALSE(store.ok());
    EXPECT_NE(store.error().message.find("/proc/no/store"), std::string::npos);
}

// The next test runs this one in a process of its own, which dies while RocksDB's threads are
// active.
TEST(DyingProcess, writes_batches_of_both_kinds) {
    const char* path = std::getenv("PABAL_DYING_STORE");
    if (!path) GTEST_SKIP() << "runs as a child of the next test";
    const int count = std::atoi(std::getenv("PABAL_DYING_COUNT"));
    const std::string padding(2000, 'p');
    auto store = std::move(open_store(path)).value();
    StoreBatch clear;
    clear.remove_range("a", "z");
    ASSERT_TRUE(store->write(clear, Durability::rebuildable).ok());
    ASSERT_TRUE(store->flush().ok());
    for (int i = 1; i <= count; ++i) {
        StoreBatch batch;
        batch.put("k" + std::to_string(i), padding);
        batch.put("applied", std::to_string(i));
        ASSERT_TRUE(store->write(batch, Durability::rebuildable).ok());
        if (i % 10 != 0) continue;
        StoreBatch logged;
        logged.put("logged", std::to_string(i));
        ASSERT_TRUE(store->write(logged, Durability::logged).ok());
    }
    kill(getpid(), SIGKILL);
}

// The writes fill several memtables, so RocksDB flushes at times of its own choice.
TEST_F(RocksStoreTest, a_killed_process_leaves_a_prefix_of_each_kind) {
    for (int count = 6000; count <= 8000; count += 1000) {
        const pid_t child = fork();
        if (child == 0) {
            setenv("PABAL_DYING_STORE", path().c_str(), 1);
            setenv("PABAL_DYING_COUNT", std::to_string(count).c_str(), 1);
            execl("/proc/self/exe", "unit_ports", "--gtest_filter=DyingProcess.*", nullptr);
            _exit(1);
        }
        int status = 0;
        waitpid(child, &status, 0);
        ASSERT_TRUE(WIFSIGNALED(status));
        auto store = open();
        EXPECT_EQ(get(*store, "logged"), std::to_string(count));
        const std::string text = get(*store, "applied");
        const int applied = text == "-" ? 0 : std::stoi(text);
        EXPECT_GT(applied, 0);  // 12 MB went through memtables of 4 MB.
        int kept = 0;
        const auto status_of_scan = store->scan("k", [&](std::string_view key, std::string_view) {
            ++kept;
            EXPECT_LE(std::stoi(std::string(key.substr(1))), applied);
            return true;
        });
        EXPECT_TRUE(status_of_scan.ok());
        EXPECT_EQ(kept, applied);
    }
}

TEST_F(RocksStoreTest, threads_can_write_and_read_concurrently) {
    auto store = open();
    std::vector<std::thread> threads;
    for (int t = 0; t < 4; ++t) {
        threads.emplace_back([&store, t] {
            for (int i = 0; i < 500; ++i) {
                const std::string key = std::to_string(t) + "/" + std::to_string(i);
                put(*store, key, key, i % 3 ? Durability::rebuildable : Durability::logged);
                EXPECT_EQ(get(*store, key), key);
                if (i % 200 == 0) {
                    EXPECT_TRUE(store->flush().ok());
                }
            }
        });
    }
    for (auto& thread : threads) thread.join();
}

TEST(NodeStoreTest, a_killed_node_stops_writing_to_its_store) {
    const os::TemporaryDirectory directory;
    const std::string path = directory.path() + "/store";
    {
        os::NodePorts node("node", std::make_shared<os::PolicyTime>(), open_store);
        auto opened = node.ports().open_store(path);
        ASSERT_TRUE(opened.ok());
        auto store = std::move(opened).value();
        StoreBatch batch;
        batch.put("logged", "1");
        ASSERT_TRUE(store->write(batch, Durability::logged).ok());
        StoreBatch rebuildable;
        rebuildable.put("rebuildable", "1");
        ASSERT_TRUE(store->write(rebuildable, Durability::rebuildable).ok());
        node.kill();
        StoreBatch late;
        late.put("late", "1");
        EXPECT_FALSE(store->write(late, Durability::logged).ok());
        EXPECT_FALSE(store->flush().ok());
        EXPECT_FALSE(node.ports().open_store(path + "2").ok());
    }
    auto store = open_store(path);
    ASSERT_TRUE(store.ok());
    EXPECT_EQ(*(*store)->get("logged"), "1");
    EXPECT_EQ(*(*store)->get("late"), std::nullopt);
    EXPECT_EQ(*(*store)->get("rebuildable"), std::nullopt);
}

}  // namespace
}  // namespace pabal::kv
