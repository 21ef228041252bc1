#include "runtime/coordinators/coordinated_topic.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/assert.h"
#include "base/utf16.h"
#include "runtime/partitions/partitions.h"

namespace pabal::runtime {
namespace {

// Fifty logs of this size are replayed in some tens of milliseconds.
constexpr std::int64_t max_small_log_bytes = 128 << 10;
// Keeps a mistake that recurs with each load from occupying the shard.
constexpr Duration pause_before_reload = Duration::seconds(1);

std::vector<std::string> changed_ids(const std::vector<record::KeyValue>& records) {
    std::vector<std::string> ids;
    for (const record::KeyValue& record : records) {
        const std::string_view id = *coordinated_id(record);
        if (ids.empty() || ids.back() != id) ids.emplace_back(id);
    }
    return ids;
}

}  // namespace

PartitionIndex coordinating_partition(std::string_view id, std::int32_t partition_count) {
    std::uint32_t hash = 0;
    each_utf16_unit(id, [&](std::uint16_t unit) { hash = hash * 31 + unit; });
    const std::int64_t signed_hash = static_cast<std::int32_t>(hash);
    // As in Kafka, the absolute value of the smallest integer is 0.
    const std::int64_t absolute = signed_hash == INT32_MIN ? 0 : std::abs(signed_hash);
    return PartitionIndex(static_cast<std::int32_t>(absolute % partition_count));
}

CoordinatedTopic::CoordinatedTopic(io::Ports* ports, Partitions* partitions, Options options,
                                   Make make, const Logger* log)
    : ports_(ports),
      partitions_(partitions),
      options_(options),
      make_(std::move(make)),
      log_(log),
      cache_(&ports->clock) {
    context_.ports = ports;
    context_.store = &partitions->store();
    context_.log = log;
    context_.family = options.store_family;
    context_.is_pruned = options.is_pruned;
    context_.make_state = options.make_state;
    context_.small_log_bytes = std::min(max_small_log_bytes, options.cache_bytes);
    context_.advanced = [this](PartitionIndex index) {
        if (const Pointer led = find(index)) led->resident_->copy_advanced();
    };
    context_.discarded = [this](PartitionIndex index) {
        const Pointer led = find(index);
        if (led && led->resident_->depends_on_store()) reload(led);
    };
    schedule_expiry();
}

CoordinatedTopic::~CoordinatedTopic() {
    ASSERT(held_.empty() && copies_.empty(), "the coordinator is stopped before it goes");
}

// --- which partitions are ours

void CoordinatedTopic::follow() {
    const Topic* topic = partitions_->topic(options_.topic);
    partition_count_ = topic ? static_cast<std::int32_t>(topic->image->partitions.size()) : 0;
    std::erase_if(copies_, [&](const auto& each) {
        const auto& [index, copy] = each;
        if (topic && topic->partition(index) == copy->partition().get()) return false;
        if (const Pointer led = find(index)) unload(led, ErrorCode::not_coordinator);
        copy->remove();
        return true;
    });
    for (std::int32_t i = 0; i < partition_count_; ++i) {
        const PartitionIndex index(i);
        if (topic->partition(index)) follow(index, topic->partition(index)->shared_from_this());
    }
    if (!copies_.empty()) share_cache(*topic);
}

// Each shard gets the part of the cache that corresponds to its part of the broker's replicas.
void CoordinatedTopic::share_cache(const Topic& topic) {
    const std::int64_t on_broker =
        std::ranges::count_if(topic.routes, [](const auto& route) { return route != nullptr; });
    const std::int64_t on_shard = std::ssize(copies_);
    cache_.set_limit(
        static_cast<std::size_t>(options_.cache_bytes / std::max(on_broker, on_shard) * on_shard));
}

void CoordinatedTopic::follow(PartitionIndex index, const std::shared_ptr<Partition>& partition) {
    std::shared_ptr<StateCopy>& copy = copies_[index];
    if (!copy) copy = std::make_shared<StateCopy>(&context_, partition);
    const bool leads = partition->log() && partition->leads() && !partition->is_superseded();
    if (const Pointer known = find(index)) {
        if (leads && known->log_->epoch() == partition->leader_epoch()) return;
        unload(known, ErrorCode::not_coordinator);
    }
    // A log that could not be opened may open later, without a change of the metadata.
    if (!partition->log() && partition->directory()->online()) follow_soon();
    if (!leads) return;
    auto log = std::make_shared<CoordinatorLog>(ports_, partition, partition->leader_epoch());
    const Pointer made = make_(index, std::move(log));
    held_[index] = made;
    made->resident_.emplace(&context_, &cache_, copy, made.get());
    context_.start(load(made));
}

void CoordinatedTopic::unload(const Pointer& partition, ErrorCode error) {
    held_.erase(partition->index_);
    ports_->clock.cancel(partition->timer_);
    partition->timer_ = 0;
    partition->resident_->close();
    // Responses that wait for the log come first, in the order of their requests.
    partition->log_->close(error);
    partition->abandon(error);
    partition->deferred_.clear();
    partition->load_ended_.notify_all();
}

io::Task<void> CoordinatedTopic::load(Pointer partition) {
    const Instant began = ports_->clock.now();
    Status status = co_await CoordinatorLog::settled(partition->log_);
    if (status.ok()) {
        status = co_await load_patiently(partition);
    }
    if (!partition->log_->closed()) {
        if (status.ok()) {
            partition->loaded_ = true;
            partition->begin();
            const Duration taken = ports_->clock.now() - began;
            log_->debug("loaded a partition of a coordinator",
                        {{"topic", options_.topic},
                         {"partition", partition->index_},
                         {"ids", partition->id_count()},
                         {"microseconds", taken.to_nanoseconds() / 1000}});
            arm(partition);
            partition->load_ended_.notify_all();
        } else {
            log_->error(
                "cannot load a partition of a coordinator; its groups or transactions are "
                "unavailable",
                {{"topic", options_.topic},
                 {"partition", partition->index_},
                 {"reason", status.error().message}});
            unload(partition, ErrorCode::not_coordinator);
            follow_soon();
        }
    }
}

// Damage can be repaired, given up or pass by itself. Until then the partition counts as loading,
// so that a list of groups or transactions does not leave it out in silence.
io::Task<Status> CoordinatedTopic::load_patiently(Pointer partition) {
    for (bool is_first = true;; is_first = false) {
        const Instant began = ports_->clock.now();
        Status status = co_await partition->resident_->load();
        if (status.ok() || partition->log_->closed() ||
            status.error().code == ErrorCode::not_coordinator)
            co_return status;
        if (is_first) {
            log_->error("cannot load a partition of a coordinator; its groups or transactions are "
                        "unavailable until it can be read",
                        {{"topic", options_.topic},
                         {"partition", partition->index_},
                         {"reason", status.error().message}});
        }
        // A long replay must not occupy the disk all the time.
        const Instant now = ports_->clock.now();
        const Duration pause = Duration::nanoseconds(4 * (now - began).to_nanoseconds());
        const Instant deadline = now + std::max(pause, pause_before_reload);
        co_await partition->load_ended_.wait(&ports_->clock, deadline);
        if (partition->log_->closed()) co_return status;
    }
}

void CoordinatedTopic::follow_soon() {
    if (reload_timer_ != 0 || stopped_) return;
    reload_timer_ = ports_->clock.at(ports_->clock.now() + pause_before_reload, [this] {
        reload_timer_ = 0;
        follow();
    });
}

void CoordinatedTopic::reload(const Pointer& failed) {
    unload(failed, ErrorCode::not_coordinator);
    follow(failed->index_, copies_.at(failed->index_)->partition());
}

void CoordinatedTopic::stop() {
    stopped_ = true;
    ports_->clock.cancel(expiry_timer_);
    ports_->clock.cancel(reload_timer_);
    while (!held_.empty()) {
        const Pointer first = held_.begin()->second;
        unload(first, ErrorCode::not_coordinator);
    }
    for (const auto& [index, copy] : copies_) copy->close();
    copies_.clear();
}

io::Task<void> CoordinatedTopic::ended() {
    return context_.ended();
}

CoordinatedTopic::Pointer CoordinatedTopic::find(std::string_view id) const {
    if (partition_count_ == 0) return nullptr;
    return find(coordinating_partition(id, partition_count_));
}

CoordinatedTopic::Pointer CoordinatedTopic::find(PartitionIndex index) const {
    const auto found = held_.find(index);
    return found == held_.end() ? nullptr : found->second;
}

std::vector<CoordinatedTopic::Pointer> CoordinatedTopic::held() const {
    std::vector<Pointer> all;
    for (const auto& [index, partition] : held_) all.push_back(partition);
    return all;
}

std::size_t CoordinatedTopic::id_count() const {
    std::size_t count = 0;
    for (const auto& [index, partition] : held_)
        count += partition->id_count() + partition->resident_->evicted_count();
    return count;
}

CoordinatedTopic::Pointer CoordinatedTopic::ready(std::string_view id) {
    Pointer partition = find(id);
    return partition && partition->loaded_ && partition->resident_->use(id) ? partition : nullptr;
}

io::Task<Result<CoordinatedTopic::Pointer>> CoordinatedTopic::serving(std::string id) {
    const PartitionIndex index = coordinating_partition(id, std::max(partition_count_, 1));
    return serving(index, std::move(id));
}

io::Task<Result<CoordinatedTopic::Pointer>> CoordinatedTopic::serving(PartitionIndex index,
                                                                      std::string id) {
    Pointer partition = find(index);
    if (partition && partition->loaded_ && partition->resident_->use(id)) co_return partition;
    // If the store turns out to be damaged, the partition is replaced by one that is loaded anew.
    for (; partition; partition = find(index)) {
        ErrorCode error = co_await loaded(partition);
        if (error != ErrorCode::none)
            co_return Error{error, "the partition of " + id + " is being loaded"};
        const bool fetched = co_await partition->resident_->fetch(id);
        if (fetched) co_return partition;
    }
    co_return Error{ErrorCode::not_coordinator, "this broker does not coordinate " + id};
}

io::Task<ErrorCode> CoordinatedTopic::loaded(Pointer partition) {
    const auto is_whole = [&] { return partition->loaded_ && partition->restoring_count_ == 0; };
    if (!is_whole()) {
        const Instant deadline = ports_->clock.now() + options_.load_patience;
        co_await partition->load_ended_.wait(&ports_->clock, deadline);
    }
    if (partition->log_->closed()) co_return ErrorCode::not_coordinator;
    co_return is_whole() ? ErrorCode::none : ErrorCode::coordinator_load_in_progress;
}

// --- mistakes of the machines

// Invariant: every-request-is-answered.
void CoordinatedTopic::recover(const Pointer& partition, const std::string* id,
                               const std::string& mistake) {
    ++mistake_count_;
    (id ? log_->with({{"id", *id}}) : *log_)
        .error("a coordinator made a mistake and loads its committed state again; report this bug",
               {{"topic", options_.topic}, {"partition", partition->index_}, {"check", mistake}});
    if (find(partition->index_) != partition) return;
    if (id) {
        partition->discard(*id);
        partition->resident_->withdraw(*id);
        ++partition->restoring_count_;
        context_.start(restore(partition, *id));
        return;
    }
    for (const std::string& each : partition->resident_->resident()) partition->discard(each);
    unload(partition, ErrorCode::not_coordinator);
    follow_soon();
}

io::Task<void> CoordinatedTopic::restore(Pointer partition, std::string id) {
    io::Turn turn(ports_->clock);
    co_await turn;
    // The records of earlier requests are valid, and may still be on their way.
    io::Task<ErrorCode> earlier = written(partition, {}, nullptr);
    const ErrorCode error = co_await earlier;
    Status status = Error{error, "its records were not committed in time"};
    if (error == ErrorCode::none) {
        status = co_await partition->resident_->restore(id);
    }
    if (find(partition->index_) != partition) co_return;
    if (!status.ok()) {
        log_->warning("cannot restore an id of a coordinator; loading its whole partition again",
                      {{"topic", options_.topic}, {"id", id}, {"reason", status.error().message}});
        reload(partition);
        co_return;
    }
    partition->restored();
    arm(partition);
    if (--partition->restoring_count_ > 0) co_return;
    for (auto& action : std::exchange(partition->deferred_, {}))
        when_whole(partition.get(), std::move(action));
    partition->load_ended_.notify_all();
}

void CoordinatedTopic::when_whole(CoordinatedPartition* partition, std::function<void()> action) {
    if (partition->log_->closed()) return;
    if (partition->restoring_count_ == 0) return action();
    partition->deferred_.push_back(std::move(action));
}

// --- evicted ids

io::Task<ErrorCode> CoordinatedTopic::visit_evicted(Pointer partition, StoredIds::Visit visit) {
    const bool complete = co_await partition->resident_->visit_evicted(visit);
    co_return complete ? ErrorCode::none : ErrorCode::coordinator_load_in_progress;
}

void CoordinatedTopic::sweep(const Pointer& partition, ResidentIds::Sweep sweep) {
    if (partition->resident_->add_sweep(std::move(sweep))) context_.start(run_sweeps(partition));
}

io::Task<void> CoordinatedTopic::run_sweeps(Pointer partition) {
    co_await partition->resident_->run_sweeps();
}

// --- carrying out what the machines ask

void CoordinatedTopic::write(const Pointer& partition, std::vector<record::KeyValue> records,
                             Done done) {
    done = writing(partition, changed_ids(records), std::move(done));
    CoordinatorLog::write(partition->log_, std::move(records), std::move(done));
}

io::Task<ErrorCode> CoordinatedTopic::written(Pointer partition,
                                              std::vector<record::KeyValue> records, Done done,
                                              CoordinatorLog::Producer producer) {
    auto outcome = std::make_shared<Outcome>(ports_->clock);
    done = writing(partition, changed_ids(records), tell(outcome, std::move(done)));
    CoordinatorLog::write(partition->log_, std::move(records), std::move(done), producer);
    return known(outcome);
}

io::Task<ErrorCode> CoordinatedTopic::marker_written(Pointer partition,
                                                     CoordinatorLog::Marker marker,
                                                     std::vector<std::string> ids) {
    auto outcome = std::make_shared<Outcome>(ports_->clock);
    CoordinatorLog::write_marker(partition->log_, marker,
                                 writing(partition, std::move(ids), tell(outcome, nullptr)));
    return known(outcome);
}

CoordinatedTopic::Done CoordinatedTopic::writing(const Pointer& partition,
                                                 std::vector<std::string> ids, Done done) {
    for (const std::string& id : ids) partition->resident_->begin_write(id);
    return [this, partition, ids = std::move(ids), done = std::move(done)](ErrorCode error) {
        if (done) done(error);
        if (error == ErrorCode::none) {
            for (const std::string& id : ids) partition->resident_->end_write(id);
        } else if (find(partition->index_) == partition) {
            log_->warning("a partition of a coordinator could not be written; loading it again",
                          {{"topic", options_.topic}, {"partition", partition->index_}});
            reload(partition);
        }
    };
}

CoordinatedTopic::Done CoordinatedTopic::tell(const std::shared_ptr<Outcome>& outcome, Done done) {
    return [outcome, done = std::move(done)](ErrorCode error) {
        outcome->error = error;
        outcome->known = true;
        outcome->gate.open();
        if (done) done(error);
    };
}

io::Task<ErrorCode> CoordinatedTopic::known(std::shared_ptr<Outcome> outcome) {
    if (!outcome->known) {
        Instant deadline = ports_->clock.now() + options_.write_patience;
        co_await outcome->gate.opened(deadline);
    }
    co_return outcome->known ? outcome->error : ErrorCode::coordinator_not_available;
}

void CoordinatedTopic::arm(const Pointer& partition) {
    // A partition that was dropped has no timer and gets no requests.
    if (partition->log_->closed()) return;
    const Instant due = partition->deadline();
    if (due == partition->timer_due_ && partition->timer_ != 0) return;
    // A timer that fires too early is set again.
    if (partition->timer_ != 0 && partition->timer_due_ < due) return;
    ports_->clock.cancel(partition->timer_);
    partition->timer_ = 0;
    partition->timer_due_ = due;
    if (due == Instant::never()) return;
    partition->timer_ = ports_->clock.at_policy(due, [this, partition] { elapsed(partition); });
}

void CoordinatedTopic::elapsed(const Pointer& partition) {
    partition->timer_ = 0;
    partition->timer_due_ = Instant::never();
    partition->elapsed();
    arm(partition);
}

void CoordinatedTopic::schedule_expiry() {
    const Instant due = ports_->clock.policy_now() + options_.expiry_interval;
    const io::PeriodicCheck check{options_.expiry_interval,
                                  [this](WallTime then) { return has_expired(then); }};
    expiry_timer_ = ports_->clock.at_check(due, check, [this] { context_.start(expire()); });
}

io::Task<bool> CoordinatedTopic::has_expired(WallTime then) {
    bool is_found = false;
    io::Task<void> search = find_expired(then, &is_found);
    co_await context_.counted(std::move(search));
    co_return is_found;
}

io::Task<void> CoordinatedTopic::find_expired(WallTime then, bool* is_found) {
    const std::vector<Pointer> partitions = held();
    for (const Pointer& each : partitions) {
        if (!each->may_expire()) continue;
        *is_found = each->has_expired(then);
        const auto selects = each->selects_expired(then);
        if (!*is_found && selects) {
            const StoredIds::Visit visit = [&](const std::string& id, const Bytes& summary) {
                *is_found = *is_found || selects(id, summary);
            };
            const bool is_complete = co_await each->resident_->visit_evicted(visit);
            *is_found = *is_found || !is_complete;
        }
        if (*is_found) break;
    }
}

io::Task<void> CoordinatedTopic::expire() {
    constexpr std::size_t ids_before_yield = 64;
    schedule_expiry();
    std::size_t visited = 0;
    const std::vector<Pointer> partitions = held();
    for (Pointer each : partitions) {
        if (!each->may_expire()) continue;
        visited += each->id_count();
        if (partitions_->allows_expiry()) each->expire();
        each->resident_->review();
        if (visited < ids_before_yield) continue;
        visited = 0;
        io::Turn turn(ports_->clock);
        co_await turn;
    }
}

}  // namespace pabal::runtime
