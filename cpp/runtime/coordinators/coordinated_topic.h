// The partitions of a coordinator's topic (__consumer_offsets, __transaction_state,
// __share_group_state) that this broker holds. Each has a copy of its state in the store
// (StateCopy). Those that the broker leads also have a state machine with the ids that are in use
// (ResidentIds). If records cannot be written or the copy is lost, the machine is dropped and
// loaded again; after a mistake of the machine, only the id that it concerns. Owned by the
// coordinator; lives on the shard.
//
//   absent ──becomes leader──▶ loading ─────loaded─────▶ active ──append failed──▶ loading
//      ▲                         │                         │
//      └───no longer leader──────┴─────────────────────────┘
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/log.h"
#include "base/mistake.h"
#include "base/probe.h"
#include "base/result.h"
#include "base/time.h"
#include "io/condition.h"
#include "io/gate.h"
#include "io/ports.h"
#include "io/task.h"
#include "runtime/coordinators/coordinator_log.h"
#include "runtime/coordinators/resident_ids.h"
#include "runtime/coordinators/state_copy.h"

namespace pabal::runtime {

class Partitions;
struct Topic;

// The partition, out of `partition_count`, of a group or transactional id: as in Kafka, by Java's
// String.hashCode.
PartitionIndex coordinating_partition(std::string_view id, std::int32_t partition_count);

// One partition. Derived classes hold the state machine.
class CoordinatedPartition : public std::enable_shared_from_this<CoordinatedPartition>,
                             public EvictableState {
public:
    CoordinatedPartition(PartitionIndex index, std::shared_ptr<CoordinatorLog> log)
        : index_(index), log_(std::move(log)) {}
    CoordinatedPartition(const CoordinatedPartition&) = delete;
    CoordinatedPartition& operator=(const CoordinatedPartition&) = delete;

    PartitionIndex index() const { return index_; }
    const std::shared_ptr<CoordinatorLog>& log() const { return log_; }
    bool is_loaded() const { return loaded_; }

protected:
    using Selects = decltype(ResidentIds::Sweep::selects);

    ResidentIds* resident_ids() { return &*resident_; }

private:
    friend class CoordinatedTopic;

    bool may_expire() const { return loaded_ && restoring_count_ == 0 && !log_->closed(); }

    // The busy ids were adopted, and no request was handled yet.
    virtual void begin() = 0;
    // The log is closed: requests that wait for the machine end with `error`.
    virtual void abandon(ErrorCode error) = 0;
    // Forgets an id after a mistake, even a busy one, and ends the requests that wait for it.
    virtual void discard(const std::string& id) = 0;
    // A discarded id was adopted again, and may have missed changes of the metadata.
    virtual void restored() = 0;
    // The machine's next deadline, in policy time.
    virtual Instant deadline() const = 0;
    virtual void elapsed() = 0;
    // Called from time to time: removes expired entries.
    virtual void expire() = 0;
    // Whether that would change the machine `then`.
    virtual bool has_expired(WallTime then) const = 0;
    // Selects the evicted ids that may have expired `then`. Empty if evicted ids never expire.
    virtual Selects selects_expired(WallTime) const { return nullptr; }
    // The number of groups or transactional ids in the machine.
    virtual std::size_t id_count() const = 0;

    PartitionIndex index_;
    std::shared_ptr<CoordinatorLog> log_;
    std::optional<ResidentIds> resident_;  // Set by CoordinatedTopic.
    bool loaded_ = false;
    int restoring_count_ = 0;                      // Ids that were discarded.
    std::vector<std::function<void()>> deferred_;  // Until they are restored.
    io::Condition load_ended_;  // Awaited by requests while the partition is being loaded.
    io::TimerId timer_ = 0;
    Instant timer_due_ = Instant::never();
};

class CoordinatedTopic {
public:
    using Pointer = std::shared_ptr<CoordinatedPartition>;
    using Make = std::function<Pointer(PartitionIndex, std::shared_ptr<CoordinatorLog>)>;
    using Done = CoordinatorLog::Done;

    struct Options {
        std::string_view topic;
        char store_family;  // See StoredIds.
        // For all partitions of the topic on this broker, on whichever shard they are.
        std::int64_t cache_bytes;
        MakeReplayedState make_state;
        // How long a request waits until its partition is loaded.
        Duration load_patience = Duration::seconds(1);
        // How long a request waits until its records are committed.
        Duration write_patience = Duration::seconds(5);
        Duration expiry_interval;
        bool is_pruned = false;  // See CopyContext.
    };

    // `ports`, `partitions`, `log` and everything that `make` refers to outlive this object.
    CoordinatedTopic(io::Ports* ports, Partitions* partitions, Options options, Make make,
                     const Logger* log);
    ~CoordinatedTopic();
    CoordinatedTopic(const CoordinatedTopic&) = delete;
    CoordinatedTopic& operator=(const CoordinatedTopic&) = delete;

    // After Partitions::apply: loads partitions that this broker leads now, and drops others.
    void follow();
    // Ends all waits with NOT_COORDINATOR; later calls get the same error.
    void stop();
    bool is_stopped() const { return stopped_; }
    Duration expiry_interval() const { return options_.expiry_interval; }
    // After stop(): ends when no task is running.
    io::Task<void> ended();

    // Null if another broker is the coordinator.
    Pointer find(std::string_view id) const;
    Pointer find(PartitionIndex index) const;
    // Null unless the id's machine can be used at once.
    Pointer ready(std::string_view id);
    // Waits until the partition and the id are loaded. An idle id stays in the machine only until
    // the caller suspends. NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS.
    io::Task<Result<Pointer>> serving(std::string id);
    // The same for a topic in which the id alone does not decide the partition.
    io::Task<Result<Pointer>> serving(PartitionIndex index, std::string id);
    // Waits until the machine has all busy ids.
    io::Task<ErrorCode> loaded(Pointer partition);
    // All partitions at this moment, loaded or not.
    std::vector<Pointer> held() const;
    // Includes evicted ids.
    std::size_t id_count() const;
    std::size_t cached_bytes() const { return cache_.used_bytes(); }
    // Visits, on the disk pool, the ids that are not in the loaded machine at the time of the call.
    // COORDINATOR_LOAD_IN_PROGRESS if the partition was unloaded meanwhile.
    io::Task<ErrorCode> visit_evicted(Pointer partition, StoredIds::Visit visit);
    // Changes those ids in the background.
    void sweep(const Pointer& partition, ResidentIds::Sweep sweep);

    // Runs `work`, which uses the machine for one id. Returns false after a mistake (see
    // base/mistake.h): the caller drops the work's effects, and the id is loaded again.
    template <class Work>
    [[nodiscard]] bool attempt(CoordinatedPartition* partition, const std::string& id,
                               const Work& work) {
        return guard(partition, &id, work);
    }
    // The same for work on any ids. After a mistake, the whole partition is loaded again.
    template <class Work>
    [[nodiscard]] bool attempt(CoordinatedPartition* partition, const Work& work) {
        return guard(partition, nullptr, work);
    }
    // Calls `action` as soon as no id is being restored, unless the partition is unloaded by then.
    static void when_whole(CoordinatedPartition* partition, std::function<void()> action);
    std::uint64_t mistake_count() const { return mistake_count_; }

    // Writes the records. `done` may be empty. After an error it is called before the machine is
    // loaded again.
    void write(const Pointer& partition, std::vector<record::KeyValue> records, Done done);
    // The same, and waits until they are committed. COORDINATOR_NOT_AVAILABLE if that takes too
    // long.
    io::Task<ErrorCode> written(Pointer partition, std::vector<record::KeyValue> records, Done done,
                                CoordinatorLog::Producer producer = {});
    // `ids` are those that the marker has changed.
    io::Task<ErrorCode> marker_written(Pointer partition, CoordinatorLog::Marker marker,
                                       std::vector<std::string> ids);
    // To be called after each use of the machine: its deadline may have changed.
    void arm(const Pointer& partition);

private:
    // The outcome of a write, for a request that waits for it.
    struct Outcome {
        explicit Outcome(io::Clock& clock) : gate(clock) {}
        io::Gate gate;
        ErrorCode error = ErrorCode::none;
        bool known = false;
    };

    template <class Work>
    bool guard(CoordinatedPartition* partition, const std::string* id, const Work& work) {
        const std::optional<std::string> mistake = find_mistake([&] {
            work();
            CHECK_STATE(!SABOTAGED("coordinator-makes-mistakes"), "a test has planted no mistake");
        });
        if (mistake) recover(partition->shared_from_this(), id, *mistake);
        return !mistake;
    }
    void recover(const Pointer& partition, const std::string* id, const std::string& mistake);
    io::Task<void> restore(Pointer partition, std::string id);

    void share_cache(const Topic& topic);
    void follow(PartitionIndex index, const std::shared_ptr<Partition>& partition);
    void unload(const Pointer& partition, ErrorCode error);
    void follow_soon();
    io::Task<void> load(Pointer partition);
    io::Task<Status> load_patiently(Pointer partition);
    // Replaces a failed machine by a newly loaded one if this broker still leads.
    void reload(const Pointer& failed);
    static io::Task<void> run_sweeps(Pointer partition);
    // Keeps `ids` in memory until the write with the returned callback has ended.
    Done writing(const Pointer& partition, std::vector<std::string> ids, Done done);
    static Done tell(const std::shared_ptr<Outcome>& outcome, Done done);
    io::Task<ErrorCode> known(std::shared_ptr<Outcome> outcome);
    void elapsed(const Pointer& partition);
    void schedule_expiry();
    io::Task<void> expire();
    io::Task<bool> has_expired(WallTime then);
    io::Task<void> find_expired(WallTime then, bool* is_found);

    io::Ports* ports_;
    Partitions* partitions_;
    Options options_;
    Make make_;
    const Logger* log_;
    CopyContext context_;
    IdCache cache_;
    std::map<PartitionIndex, std::shared_ptr<StateCopy>> copies_;
    std::map<PartitionIndex, Pointer> held_;
    std::int32_t partition_count_ = 0;  // Of the topic; 0 until it exists.
    io::TimerId expiry_timer_ = 0;
    io::TimerId reload_timer_ = 0;
    std::uint64_t mistake_count_ = 0;
    bool stopped_ = false;
};

}  // namespace pabal::runtime
