// Which groups or transactional ids are in memory. An id is *resident* if the state machine is the
// authority on it, even if the machine says that it does not exist. The state of any other id is in
// the store, with all of its records applied. Idle ids are evicted, least recently used first,
// while they take more memory than the cache allows. Lives on the shard.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "io/condition.h"
#include "io/task.h"
#include "runtime/coordinators/state_copy.h"

namespace pabal::runtime {

class ResidentIds;

// The state machine of a partition, as far as loading and eviction are concerned.
class EvictableState {
public:
    virtual ~EvictableState() = default;
    // Takes over the ids of `state`, none of which the machine has.
    virtual void adopt(ReplayedState* state) = 0;
    // Returns the estimated memory of the id: 0 if it has no state, nothing if it is busy.
    virtual std::optional<std::size_t> idle_bytes(const std::string& id) const = 0;
    // Forgets an idle id. Returns whether the log has state for it.
    virtual bool evict(const std::string& id) = 0;
};

// The memory bound that the partitions of one topic share.
class IdCache {
public:
    explicit IdCache(io::Clock* clock) : clock_(clock) {}
    ~IdCache() { clock_->cancel(timer_); }
    IdCache(const IdCache&) = delete;
    IdCache& operator=(const IdCache&) = delete;

    void set_limit(std::size_t bytes);
    std::size_t used_bytes() const { return used_bytes_; }

private:
    friend class ResidentIds;
    struct Candidate {
        ResidentIds* owner;
        const std::string* id;
    };
    using Candidates = std::map<std::uint64_t, Candidate>;  // By last use.

    // Evicts in a turn of its own, so an id stays resident until its user suspends.
    void schedule_eviction();
    void evict_some();

    io::Clock* clock_;
    std::size_t limit_bytes_ = 0;
    std::size_t used_bytes_ = 0;
    std::uint64_t last_use_ = 0;
    Candidates candidates_;
    io::TimerId timer_ = 0;
};

// The resident ids of one partition that this broker leads. Callers keep it alive while they await
// it. Calls that read the store return false if the partition was unloaded meanwhile.
class ResidentIds {
public:
    // A change to the ids that are not resident, such as the expiry of their offsets.
    struct Sweep {
        // Whether the id may be affected. Called on the disk pool.
        std::function<bool(const std::string& id, const Bytes& summary)> selects;
        // Called once for each selected id, and for others that are loaded during the sweep, before
        // a request sees them.
        std::function<void(const std::string& id)> change;
    };

    ResidentIds(CopyContext* context, IdCache* cache, std::shared_ptr<StateCopy> copy,
                EvictableState* machine)
        : context_(context), cache_(cache), copy_(std::move(copy)), machine_(machine) {}

    // Loads the busy ids from the store, or else all ids from the log, which is fully committed.
    io::Task<Status> load();
    void close();

    // Whether some ids may be only in the store.
    bool depends_on_store() const { return depends_on_store_; }
    std::size_t evicted_count() const { return evicted_count_; }

    // Returns whether the id is resident, and counts that as a use.
    bool use(std::string_view id);
    // Makes the id resident.
    io::Task<bool> fetch(std::string id);
    // The machine has discarded the id. Requests for it wait until `restore` has ended.
    void withdraw(const std::string& id);
    // Loads a withdrawn id, all of whose records are committed.
    io::Task<Status> restore(std::string id);
    std::set<std::string> resident() const;

    // A change of the id is on its way to the log, and has been committed.
    void begin_write(const std::string& id);
    void end_write(const std::string& id);
    void copy_advanced();
    // Finds ids that have become idle without a record, and forgets those that have no state.
    void review();

    // Visits, on the disk pool, the ids that are not resident at the time of the call.
    io::Task<bool> visit_evicted(StoredIds::Visit visit);
    // Reads the store on the disk pool, without making any id resident. Only while ids are evicted.
    io::Task<Status> read_store(StateCopy::Read work) { return copy_->read(std::move(work)); }
    // Queues a sweep. Returns true if the caller has to start `run_sweeps`.
    bool add_sweep(Sweep sweep);
    io::Task<void> run_sweeps();

private:
    friend class IdCache;
    struct Entry {
        bool loaded = false;
        int pin_count = 0;           // Fetches and writes in progress.
        Offset written_end{0};       // The copy has to reach this offset before an eviction.
        std::size_t bytes = 0;       // Its part of IdCache::used_bytes; 0 while it is busy.
        std::uint64_t last_use = 0;  // Its key among the candidates.
    };
    using Entries = std::map<std::string, Entry, std::less<>>;
    struct QueuedSweep {
        Sweep sweep;
        std::set<std::string> done;
    };

    io::Task<Status> replay_log(ReplayedState* state);
    io::Task<void> load_id(std::string id);
    io::Task<bool> visit_stored(StoredIds::Visit visit);
    // Measures the id again and makes it the most recently used one.
    void refresh(Entries::iterator entry);
    void uncount(Entry* entry);
    // Evicts the id if that is possible now. Either way it is no candidate afterwards.
    void try_evict(const std::string& id);

    CopyContext* context_;
    IdCache* cache_;
    std::shared_ptr<StateCopy> copy_;
    EvictableState* machine_;
    Entries entries_;
    IdCache::Candidates awaiting_copy_;
    std::list<QueuedSweep> sweeps_;
    io::Condition changed_;  // An id was loaded, or a write has ended.
    std::size_t write_count_ = 0;
    std::size_t evicted_count_ = 0;
    bool depends_on_store_ = false;
    bool closed_ = false;
};

}  // namespace pabal::runtime
