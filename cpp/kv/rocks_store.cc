#include "kv/rocks_store.h"

#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/slice.h>
#include <rocksdb/status.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <optional>
#include <system_error>
#include <utility>

#include "base/assert.h"
#include "kv/background_threads.h"
#include "kv/ingestion.h"
#include "kv/shared_memory.h"
#include "os/system_error.h"

namespace pabal::kv {
namespace {

using namespace std::string_literals;

// Keys that begin with a zero byte are reserved for the store.
const std::string format_key = "\0format"s;

rocksdb::Slice slice(std::string_view text) {
    return {text.data(), text.size()};
}

// A missing file is no fault of the disk: the store's other files refer to it.
bool is_damage(const rocksdb::Status& status) {
    if (!status.IsPathNotFound()) return status.IsCorruption();
    // If the store's own folder cannot be made, the log directory is gone.
    return !status.getState() || !std::string_view(status.getState()).starts_with("While mkdir");
}

IoError store_error(const rocksdb::Status& status, std::string what) {
    what += ": ";
    if (status.IsNoSpace()) return IoError{ENOSPC, what + "no space left on device"};
    if (is_damage(status) || status.IsNotSupported() || status.IsInvalidArgument()) {
        return IoError{0, what + "it is damaged, or not a pabal store (" + status.ToString() + ")"};
    }
    if (status.IsBusy()) {
        return IoError{EAGAIN, what + "another broker uses it (" + status.ToString() + ")"};
    }
    return IoError{EIO, what + status.ToString()};
}

// A file has to be synced, which pays only for many changes or for large ones.
bool is_worth_a_file(std::size_t count, const io::Store::ChangeAt& change_at) {
    constexpr std::size_t least_changes = 10'000;
    constexpr std::size_t least_bytes = 2 << 20;
    if (count >= least_changes) return true;
    std::size_t bytes = 0;
    for (std::size_t index = 0; index < count; ++index) bytes += change_at(index).value.size();
    return bytes >= least_bytes;
}

}  // namespace

// Not in the unnamed namespace, where g++ would drop the name that tests/thread_sanitizer.txt uses.
class RocksStore final : public io::Store {
public:
    RocksStore(std::string directory, std::unique_ptr<rocksdb::DB> database)
        : directory_(std::move(directory)), database_(std::move(database)) {}
    // RocksDB never recovers from a damaged file, so the next run begins with an empty store.
    ~RocksStore() override {
        database_.reset();
        if (damaged_) static_cast<void>(destroy_store(directory_));
    }

    IoResult<std::optional<std::string>> get(std::string_view key) override {
        std::string value;
        const auto status = database_->Get(rocksdb::ReadOptions(), slice(key), &value);
        if (status.IsNotFound()) return std::optional<std::string>();
        if (!status.ok()) return failure(status, "read from");
        return std::optional<std::string>(std::move(value));
    }

    IoStatus write(const io::StoreBatch& batch, io::Durability durability) override {
        for (const auto& operation : batch.operations()) {
            ASSERT(operation.key.empty() || operation.key[0] != '\0',
                   "keys that begin with a zero byte are reserved for the store");
        }
        return write_any(batch, durability);
    }

    IoStatus get_many(std::span<const std::string_view> keys, const Found& found) override {
        // Each value keeps its block in the cache until it is reset.
        constexpr std::size_t most_at_once = 128;
        std::vector<rocksdb::PinnableSlice> values(std::min(keys.size(), most_at_once));
        std::vector<rocksdb::Status> statuses(values.size());
        std::vector<rocksdb::Slice> slices(values.size());
        for (std::size_t first = 0; first < keys.size(); first += most_at_once) {
            const std::size_t count = std::min(keys.size() - first, most_at_once);
            std::ranges::transform(keys.subspan(first, count), slices.begin(), slice);
            database_->MultiGet(rocksdb::ReadOptions(), database_->DefaultColumnFamily(), count,
                                slices.data(), values.data(), statuses.data(), true);
            for (std::size_t index = 0; index < count; ++index) {
                if (statuses[index].IsNotFound()) continue;
                if (!statuses[index].ok()) return failure(statuses[index], "read from");
                found(first + index, {values[index].data(), values[index].size()});
                values[index].Reset();
            }
        }
        return {};
    }

    IoStatus write_sorted(std::size_t count, const ChangeAt& change_at) override {
        if (!is_worth_a_file(count, change_at)) return Store::write_sorted(count, change_at);
        const std::string path =
            directory_ + "/" + std::to_string(++file_count_) + std::string(batch_file_suffix);
        const auto status = ingest(database_.get(), count, change_at, path);
        if (!status.ok()) return failure(status, "write to");
        return {};
    }

    IoStatus write_any(const io::StoreBatch& batch, io::Durability durability) {
        rocksdb::WriteBatch operations;
        for (const auto& operation : batch.operations()) {
            switch (operation.kind) {
                case io::StoreBatch::Kind::put:
                    operations.Put(slice(operation.key), slice(operation.value));
                    break;
                case io::StoreBatch::Kind::remove: operations.Delete(slice(operation.key)); break;
                case io::StoreBatch::Kind::remove_range:
                    if (operation.key >= operation.value) break;  // RocksDB rejects empty ranges.
                    operations.DeleteRange(slice(operation.key), slice(operation.value));
                    break;
            }
        }
        rocksdb::WriteOptions options;
        options.disableWAL = durability == io::Durability::rebuildable;
        options.sync = durability == io::Durability::synced;
        if (options.disableWAL) unlogged_.store(true, std::memory_order_release);
        const auto status = database_->Write(options, &operations);
        if (!status.ok()) return failure(status, "write to");
        return {};
    }

    IoStatus scan(std::string_view prefix,
                  const std::function<bool(std::string_view, std::string_view)>& visit,
                  std::string_view from) override {
        rocksdb::ReadOptions options;
        options.fill_cache = false;
        options.verify_checksums = true;
        // The end of the prefix keeps the iterator from reading beyond it.
        std::string end(prefix);
        while (!end.empty() && end.back() == '\xff') end.pop_back();
        if (!end.empty()) end.back() = static_cast<char>(end.back() + 1);
        const rocksdb::Slice upper_bound = slice(end);
        if (!end.empty()) options.iterate_upper_bound = &upper_bound;
        const std::unique_ptr<rocksdb::Iterator> cursor(database_->NewIterator(options));
        for (cursor->Seek(slice(std::max(prefix, from))); cursor->Valid(); cursor->Next()) {
            const std::string_view key(cursor->key().data(), cursor->key().size());
            if (!key.empty() && key[0] == '\0') continue;
            if (!visit(key, {cursor->value().data(), cursor->value().size()})) return {};
        }
        if (!cursor->status().ok()) return failure(cursor->status(), "read from");
        return {};
    }

    IoStatus flush() override {
        // Cleared before the flush, so that concurrent writes cause another one.
        if (unlogged_.exchange(false, std::memory_order_acq_rel) || has_failed_) {
            rocksdb::FlushOptions options;
            options.allow_write_stall = true;
            const auto status = database_->Flush(options);
            if (!status.ok()) {
                unlogged_.store(true, std::memory_order_release);
                return failure(status, "flush");
            }
            return {};
        }
        const auto status = database_->SyncWAL();
        if (!status.ok()) return failure(status, "sync");
        return {};
    }

private:
    IoError failure(const rocksdb::Status& status, const char* verb) {
        has_failed_ = true;
        IoError error =
            store_error(status, std::string("cannot ") + verb + " the store " + directory_);
        if (is_damage(status)) {
            damaged_ = true;
            error.message += "; it is rebuilt after a stop and a start";
        }
        return error;
    }

    const std::string directory_;
    std::atomic<std::uint64_t> file_count_{0};
    // Set if something was written without the write-ahead log.
    std::atomic<bool> unlogged_{false};
    // The write-ahead log may be broken, and RocksDB would abort if it were synced then. Flushing
    // the memtables makes the same writes durable.
    std::atomic<bool> has_failed_{false};
    std::atomic<bool> damaged_{false};
    std::unique_ptr<rocksdb::DB> database_;
};

namespace {

// Checks that the database is a pabal store with a supported format. Initializes an empty one.
IoStatus check_format(RocksStore& store, const std::string& directory) {
    PABAL_TRY_ASSIGN(const auto found, store.get(format_key));
    if (!found) {
        bool empty = true;
        PABAL_TRY(store.scan("",
                             [&empty](std::string_view, std::string_view) {
                                 empty = false;
                                 return false;
                             },
                             {}));
        if (!empty) {
            return IoError{0,
                           "cannot open the store " + directory +
                               ": it has data but no format version, so it is not a pabal store"};
        }
        io::StoreBatch batch;
        batch.put(format_key, std::to_string(store_format));
        return store.write_any(batch, io::Durability::logged);
    }
    int version = 0;
    for (const char digit : *found) {
        if (digit < '0' || digit > '9' || version > 1'000'000) {
            return IoError{
                0, "cannot open the store " + directory + ": its format version is not a number"};
        }
        version = version * 10 + (digit - '0');
    }
    if (version > store_format) {
        return IoError{ENOTSUP, "cannot open the store " + directory + ": it has format " +
                                    std::to_string(version) +
                                    ", but this version of pabal supports up to " +
                                    std::to_string(store_format) + "; use a newer version"};
    }
    return {};
}

IoResult<std::unique_ptr<io::Store>> open_with(const rocksdb::Options& options,
                                               const std::string& directory) try {
    PABAL_TRY(start_background_threads());
#if ROCKSDB_MAJOR >= 10
    std::unique_ptr<rocksdb::DB> database;
    const auto status = rocksdb::DB::Open(options, directory, &database);
#else
    rocksdb::DB* opened = nullptr;
    const auto status = rocksdb::DB::Open(options, directory, &opened);
    std::unique_ptr<rocksdb::DB> database(opened);
#endif
    if (!status.ok()) return store_error(status, "cannot open the store " + directory);
    auto store = std::make_unique<RocksStore>(directory, std::move(database));
    PABAL_TRY(check_format(*store, directory));
    return std::unique_ptr<io::Store>(std::move(store));
} catch (const std::system_error& error) {  // RocksDB starts a thread for its timers.
    return os::system_error(error.code().value(),
                            "cannot start a thread for the store " + directory);
}

}  // namespace

IoResult<std::unique_ptr<io::Store>> open_store(const std::string& directory) {
    return open_with(shared_options(false), directory);
}

IoResult<std::unique_ptr<io::Store>> open_temporary_store(const std::string& directory) {
    return open_with(shared_options(true), directory);
}

IoResult<std::unique_ptr<io::Store>> open_large_store(const std::string& directory,
                                                      std::size_t memory_bytes) {
    PABAL_TRY_ASSIGN(auto store, open_with(options_within(memory_bytes), directory));
    remove_batch_files(directory);
    return store;
}

IoStatus destroy_store(const std::string& directory) {
    const auto status = rocksdb::DestroyDB(directory, shared_options(false));
    if (!status.ok()) return store_error(status, "cannot remove the store " + directory);
    return {};
}

}  // namespace pabal::kv
