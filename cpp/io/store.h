// The Store port: ordered keys and values, one store per broker, for state that a log can rebuild.
// Writes of different durability survive independently of each other. After the process has ended,
// all logged writes are there, and a prefix of the rebuildable ones. After a loss of power there is
// a prefix of the logged writes too, which includes all synced ones. A logged write can therefore
// outlive an older rebuildable one: everything that one applied offset covers, removals included,
// must be written with the same durability or be separated by a flush. Safe to call from any
// thread.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace pabal::io {

// A batch of changes that is applied as a whole or not at all.
class StoreBatch {
public:
    void put(std::string key, std::string value);
    void remove(std::string key);
    // Removes every key in [first, last).
    void remove_range(std::string first, std::string last);
    bool empty() const { return operations_.empty(); }

    enum class Kind { put, remove, remove_range };
    struct Operation {
        Kind kind;
        std::string key;
        std::string value;  // The value for put; the end of the range for remove_range.
    };
    const std::vector<Operation>& operations() const { return operations_; }

private:
    std::vector<Operation> operations_;
};

enum class Durability {
    rebuildable,  // Has no write-ahead log: a crash may lose it, and it is rebuilt from its source.
    logged,       // Survives the end of the process, but not a loss of power.
    synced,       // Survives a loss of power once the call has returned.
};

class Store {
public:
    // Does not flush: an orderly shutdown calls `flush` first.
    virtual ~Store() = default;
    virtual IoResult<std::optional<std::string>> get(std::string_view key) = 0;
    // Keys must not begin with a zero byte; those are reserved for the store.
    virtual IoStatus write(const StoreBatch& batch, Durability durability) = 0;
    // Calls `visit` for each key that begins with `prefix`, in order, until it returns false. Skips
    // the keys below `from`.
    virtual IoStatus scan(
        std::string_view prefix,
        const std::function<bool(std::string_view key, std::string_view value)>& visit,
        std::string_view from = {}) = 0;
    // Makes everything written so far durable.
    virtual IoStatus flush() = 0;

    // The next two have plain implementations, which a store may replace with faster ones.

    // Calls `found` with the index and the value of each key that exists. The keys are sorted.
    using Found = std::function<void(std::size_t index, std::string_view value)>;
    virtual IoStatus get_many(std::span<const std::string_view> keys, const Found& found);
    // Writes `count` changes like one logged batch, without keeping them in memory. Their keys
    // ascend. A change is valid until the next one is asked for.
    struct Change {
        std::string_view key;
        std::string_view value;  // Removes the key if its data is null.
    };
    using ChangeAt = std::function<Change(std::size_t index)>;
    virtual IoStatus write_sorted(std::size_t count, const ChangeAt& change_at);
};

}  // namespace pabal::io
