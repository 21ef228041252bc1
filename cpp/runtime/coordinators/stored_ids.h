// The keys and values in the store for one partition of a coordinator's topic. Every call blocks
// and belongs on the disk pool. There is one writer at a time; readers may run beside it.
//
//   prefix 'p'                    the position: how much of which log was applied
//   prefix 'h' id                 the head of an id: its summary, and the size of its chunks
//   prefix 'b' id                 present while the id is busy
//   prefix 'c' length id number   compressed chunks of changes: a snapshot, then the changes since
//
// Every value ends with a checksum of key and value. Errors: CORRUPT_MESSAGE if something cannot be
// read, KAFKA_STORAGE_ERROR if it cannot be written.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "io/store.h"
#include "runtime/coordinators/replayed_state.h"

namespace pabal::runtime {

struct StoredPosition {
    TopicId topic;
    Offset log_start{0};
    BatchEnd applied;
    std::int64_t id_count = 0;
    // The ids that the marker of each open transaction will change.
    std::map<ProducerId, std::set<std::string>> transactions;
};

class StoredIds {
public:
    using Visit = std::function<void(const std::string& id, const Bytes& summary)>;

    // `family` distinguishes the topic's keys from all others in the store.
    StoredIds(io::Store* store, char family, PartitionIndex partition);

    Result<std::optional<StoredPosition>> position() const;
    // Replays the state of the id, if it has any. It is void if the id is written meanwhile; that
    // happens only after the coordinator has lost the partition.
    Status load(const std::string& id, ReplayedState* state) const;
    Status load_busy(ReplayedState* state) const;
    // Visits a limited number of ids from `from` on. Returns the next id, if there is one.
    Result<std::optional<std::string>> visit_page(const std::string& from,
                                                  const Visit& visit) const;

    // Writes the changes that follow `position` together with the new position, and returns that.
    // `scratch` is empty.
    Result<StoredPosition> apply(StoredPosition position, LogChanges read,
                                 ReplayedState* scratch) const;
    Status clear() const;

private:
    // Returns the change in the number of ids.
    Result<int> update(const std::string& id, const std::vector<LogChange>& changes,
                       ReplayedState* scratch, io::StoreBatch* batch) const;
    Result<std::optional<Bytes>> get(const std::string& key) const;
    // Passes `visit` the rest of each key and its value, until it returns false or an error.
    Status scan(const std::string& prefix, const std::string& from,
                const std::function<Result<bool>(std::string, Bytes)>& visit) const;
    Status write(const io::StoreBatch& batch) const;

    std::string position_key() const { return prefix_ + 'p'; }
    std::string head_key(const std::string& id) const { return prefix_ + 'h' + id; }
    std::string busy_key(const std::string& id) const { return prefix_ + 'b' + id; }
    std::string chunk_key(const std::string& id, int number) const;

    io::Store* store_;
    std::string prefix_;
};

}  // namespace pabal::runtime
