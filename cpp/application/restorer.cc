#include "application/restorer.h"

#include <algorithm>
#include <numeric>

#include <fmt/format.h>

#include "application/commit_metadata.h"
#include "application/errors.h"
#include "application/truncation.h"
#include "base/probe.h"

namespace pabal::application {
namespace {

// A lookup that has to wait, as for an open transaction, lets new tasks join it after this time.
constexpr Duration lookup_timeout = Duration::seconds(5);
// A changelog that ends before its last commit for this long has lost those records for good.
constexpr Duration loss_patience = Duration::seconds(30);
constexpr Duration standby_write_interval = Duration::seconds(1);
// A standby that lacks no more records than this can take over within moments.
constexpr std::int64_t warm_lag = 10'000;

}  // namespace

Restorer::Restorer(io::Ports* ports, const Context* context, std::size_t thread, Totals* totals,
                   std::function<void()> changed)
    : ports_(*ports),
      context_(*context),
      thread_(thread),
      totals_(*totals),
      changed_(std::move(changed)),
      reader_(ports, ports->random.fork("changelogs"), context, client::Assigned::no_reset,
              changed_),
      tasks_(&ports->clock) {
    tasks_.start(keep_looking_up());
}

void Restorer::follow(const TaskSet& standby, const TaskSet& starting, BrokerId coordinator) {
    coordinator_ = coordinator;
    std::erase_if(followers_, [&](const auto& entry) {
        const bool stays = standby.contains(entry.first) || starting.contains(entry.first);
        if (!stays) drop(entry.second.get());
        return !stays;
    });
    for (const TaskSet* tasks : {&standby, &starting}) {
        for (const TaskId id : *tasks) {
            auto& follower = followers_[id];
            if (!follower) follower = std::make_shared<Follower>(Follower{.id = id});
            if (follower->is_starting == starting.contains(id)) continue;
            follower->is_starting = !follower->is_starting;
            follower->start.reset();
            follower->short_since.reset();
            ++follower->version;
        }
    }
    progress_.notify_all();
}

void Restorer::drop(Follower* follower) {
    for (const Copy& copy : std::exchange(follower->copies, {})) reader_.remove(copy.partition);
    follower->is_open = follower->is_starting = false;
    ++follower->version;
}

void Restorer::forget_positions() {
    for (const auto& [id, follower] : followers_) {
        if (context_.plan().parts[id.part].is_global) continue;
        follower->start.reset();
        ++follower->version;
    }
    progress_.notify_all();
}

// --- Lookups

io::Task<void> Restorer::keep_looking_up() {
    const auto needs_lookup = [](const auto& entry) {
        return !entry.second->is_open || (entry.second->is_starting && !entry.second->start);
    };
    for (int failures = 0; !is_stopping_ && status_.ok();) {
        const bool needs_ends = context_.settings.stops_at_end && !source_ends_;
        if (!needs_ends && std::ranges::none_of(followers_, needs_lookup)) {
            co_await progress_.wait(&ports_.clock);
            continue;
        }
        const Status found = co_await look_up();
        if (!found.ok() && is_fatal(found.error().code)) status_ = found;
        changed_();
        failures = found.ok() ? 0 : failures + 1;
        if (failures == 0) continue;
        client::Brokers& brokers = reader_.consumer().brokers();
        co_await brokers.wait_to_retry(failures, Instant::never());
        std::vector<std::string> no_topics;
        auto ignored = co_await brokers.refresh(std::move(no_topics));
        static_cast<void>(ignored);  // The coordinator's address may have been missing.
    }
}

io::Task<Status> Restorer::look_up() {
    if (context_.settings.stops_at_end && !source_ends_) {
        std::vector<client::NamedPartition> sources;
        for (std::size_t topic = 0; topic < context_.plan().topics.size(); ++topic) {
            if (context_.plan().topics[topic].kind != streams::Plan::Topic::Kind::source) continue;
            for (std::int32_t index = 0; index < context_.layout.partitions[topic]; ++index) {
                sources.push_back(context_.named(topic, index));
            }
        }
        auto ends = co_await list_ends(std::move(sources), false);
        if (!ends.ok()) co_return ends.error();
        source_ends_ = std::move(*ends);
    }
    Followers closed;
    for (const auto& [id, follower] : followers_) {
        if (!follower->is_open) closed.push_back(follower);
    }
    const Status opened = co_await open(std::move(closed));
    Followers starting;
    for (const auto& [id, follower] : followers_) {
        if (follower->is_open && follower->is_starting && !follower->start) {
            starting.push_back(follower);
        }
    }
    const Status fetched = co_await fetch_positions(std::move(starting));
    co_return opened.ok() ? fetched : opened;
}

// Returns the partitions whose records make up the saved state of these tasks.
std::vector<client::NamedPartition> Restorer::copied_by(const Followers& followers) const {
    std::vector<client::NamedPartition> partitions;
    for (const auto& follower : followers) {
        const streams::Plan::Part& part = context_.plan().parts[follower->id.part];
        if (part.is_global) {
            for (const auto& input : streams::inputs_of(context_.layout, follower->id)) {
                partitions.push_back(context_.named(input.topic, input.partition));
            }
            continue;
        }
        for (const std::size_t store : part.stores) {
            const std::size_t changelog = context_.plan().stores[store].changelog;
            partitions.push_back(context_.named(changelog, follower->id.partition));
        }
    }
    return partitions;
}

io::Task<Result<Restorer::Offsets>> Restorer::list_ends(
    std::vector<client::NamedPartition> partitions, bool includes_open) {
    Offsets ends;
    if (partitions.empty()) co_return ends;
    std::ranges::sort(partitions);
    std::vector<client::Consumer::OffsetQuery> queries;
    std::vector<std::string> topics;
    for (const client::NamedPartition& partition : partitions) {
        queries.push_back({partition, client::Assigned::log_end});
        if (topics.empty() || topics.back() != partition.topic) topics.push_back(partition.topic);
    }
    client::Consumer& consumer = reader_.consumer();
    const Instant deadline = ports_.clock.now() + lookup_timeout;
    auto refreshed = co_await consumer.brokers().refresh(std::move(topics), deadline);
    if (!refreshed.ok()) co_return refreshed.error();
    auto offsets =
        co_await consumer.list_offsets(std::move(queries), lookup_timeout, includes_open);
    if (!offsets.ok()) co_return offsets.error();
    for (std::size_t index = 0; index < partitions.size(); ++index) {
        const std::string& topic = partitions[index].topic;
        const TopicId id = consumer.brokers().topic_id(topic);
        // The instance will soon fail with the reason. Until then the saved state is kept.
        if (topic_ids_.try_emplace(topic, id).first->second != id) {
            co_return Error{ErrorCode::unknown_topic_id, ""};
        }
        ends[partitions[index]] = (*offsets)[index];
    }
    co_return ends;
}

io::Task<Status> Restorer::open(Followers followers) {
    std::vector<client::NamedPartition> partitions = copied_by(followers);
    // The last write for one of them may still be running.
    while (is_releasing()) co_await progress_.wait(&ports_.clock);
    const auto ends = co_await list_ends(std::move(partitions), true);
    if (!ends.ok()) co_return ends.error();
    for (const auto& follower : followers) {
        const auto current = followers_.find(follower->id);
        if (current == followers_.end() || current->second != follower) continue;
        const bool is_global = context_.plan().parts[follower->id.part].is_global;
        fail(is_global ? open_global(follower.get(), *ends) : open(follower.get(), *ends));
        follower->is_open = true;
    }
    co_return status_;
}

IoStatus Restorer::open(Follower* follower, const Offsets& ends) {
    const WallTime now = ports_.clock.wall_now();
    const std::vector<std::size_t>& stores = context_.plan().parts[follower->id.part].stores;
    for (SavedPartition& saved : saved_state_of(context_, follower->id, thread_)) {
        const std::size_t store = stores[follower->copies.size()];
        const std::size_t topic = context_.plan().stores[store].changelog;
        const client::NamedPartition name = context_.named(topic, follower->id.partition);
        const TopicId id = topic_ids_.at(name.topic);
        PABAL_TRY_ASSIGN(std::vector<Mark> marks, saved.marks());
        if (marks.empty() ||
            !marks[0].fits(id, ends.at(name), now, context_.settings.tombstone_retention)) {
            PABAL_TRY(saved.wipe());
            marks = {{id, 0, now}};
        } else if (marks[0].offset + 1 < ends.at(name)) {
            REACHED("restore-reads-only-the-tail");
        }
        const Reader::Partition partition =
            reader_.add({name, marks[0].offset, -1, "", id}, client::Assigned::no_reset);
        follower->copies.push_back({store, saved, local_state(store, saved), 0, partition, marks[0],
                                    ends.at(name), marks[0].offset});
    }
    return {};
}

std::size_t Restorer::changelog_of(const Copy& copy) const {
    return context_.plan().stores[copy.store].changelog;
}

std::shared_ptr<LocalState> Restorer::local_state(std::size_t store,
                                                  const SavedPartition& saved) const {
    return std::make_shared<LocalState>(saved, context_.plan().stores[store].is_queryable);
}

// A global task has no changelogs. It starts at once, and reads its sources from the marks on.
IoStatus Restorer::open_global(Follower* follower, const Offsets& ends) {
    const WallTime now = ports_.clock.wall_now();
    const std::vector<client::NamedPartition> inputs = copied_by({followers_.at(follower->id)});
    std::vector<SavedPartition> stores = saved_state_of(context_, follower->id, thread_);
    std::vector<Mark> marks;
    bool fits = !stores.empty();
    for (std::size_t place = 0; place < stores.size(); ++place) {
        PABAL_TRY_ASSIGN(const std::vector<Mark> own, stores[place].marks());
        if (place == 0) marks = own;
        fits = fits && own == marks && marks.size() == inputs.size();
    }
    const std::vector<streams::TaskInput> sources =
        streams::inputs_of(context_.layout, follower->id);
    for (std::size_t index = 0; index < inputs.size() && fits; ++index) {
        const auto& retentions = context_.settings.source_tombstone_retention;
        const auto own = retentions.find(sources[index].topic);
        fits = marks[index].fits(
            topic_ids_.at(inputs[index].topic), ends.at(inputs[index]), now,
            own != retentions.end() ? own->second : context_.settings.tombstone_retention);
    }
    if (!fits) {
        for (SavedPartition& saved : stores) PABAL_TRY(saved.wipe());
        marks.clear();
        for (const auto& input : inputs) marks.push_back({topic_ids_.at(input.topic), -1, now});
    }
    Start& start = follower->start.emplace(Start{.id = follower->id, .marks = marks});
    for (std::size_t index = 0; index < inputs.size(); ++index) {
        const Mark& mark = marks[index];
        start.positions.push_back({inputs[index], mark.offset, -1, mark.checkpoint, mark.topic_id});
        start.ends.push_back(ends.at(inputs[index]));
    }
    for (const std::size_t store : context_.plan().parts[follower->id.part].stores)
        start.states.push_back(local_state(store, stores[start.states.size()]));
    return {};
}

// The positions are stable: no transaction that could change them is open. The changelogs are
// listed afterwards, and up to the high watermark, because the markers of the last commit may not
// have reached them yet. Invariant: each-input-has-one-effect.
io::Task<Status> Restorer::fetch_positions(Followers followers) {
    if (followers.empty()) co_return Status();
    std::vector<std::uint64_t> versions;
    std::vector<client::NamedPartition> inputs;
    for (const auto& follower : followers) {
        versions.push_back(follower->version);
        for (const auto& input : streams::inputs_of(context_.layout, follower->id)) {
            inputs.push_back(context_.named(input.topic, input.partition));
        }
    }
    auto committed = co_await reader_.consumer().group().committed(std::move(inputs),
                                                                   lookup_timeout, coordinator_);
    if (!committed.ok()) co_return committed.error();
    std::vector<client::NamedPartition> changelogs = copied_by(followers);
    const auto ends = co_await list_ends(std::move(changelogs), true);
    if (!ends.ok()) co_return ends.error();
    Status status;
    for (std::size_t index = 0; index < followers.size(); ++index) {
        if (followers[index]->version != versions[index]) continue;
        const Status taken = take_positions(followers[index].get(), *committed, *ends);
        if (!taken.ok()) status = taken;
    }
    co_return status;
}

Status Restorer::take_positions(Follower* follower,
                                const std::vector<client::CommittedPosition>& committed,
                                const Offsets& ends) {
    Start start{.id = follower->id};
    ChangelogEnds committed_ends;
    for (const auto& input : streams::inputs_of(context_.layout, follower->id)) {
        const client::NamedPartition name = context_.named(input.topic, input.partition);
        start.positions.push_back(
            *std::ranges::lower_bound(committed, name, {}, &client::CommittedPosition::partition));
        take_changelog_ends(&start.positions.back().metadata, &committed_ends);
        const bool has_end = source_ends_ && source_ends_->contains(name);
        start.ends.push_back(has_end ? source_ends_->at(name) : -1);
    }
    for (Copy& copy : follower->copies) {
        copy.end = ends.at(context_.named(changelog_of(copy), follower->id.partition));
        if (copy.end < committed_ends[copy.mark.topic_id]) {
            REACHED("changelog-ends-before-its-commit");
            const Instant now = ports_.clock.now();
            if (!follower->short_since) follower->short_since = now;
            if (now < *follower->short_since + loss_patience)
                return Error{ErrorCode::not_leader_or_follower, ""};
            report_lost_updates(copy, committed_ends[copy.mark.topic_id]);
        }
        if (SABOTAGED("task-starts-before-it-is-restored")) copy.end = 0;
    }
    follower->start = std::move(start);
    return {};
}

// --- Copying

bool Restorer::work(std::size_t most_bytes) {
    if (followers_.empty()) return false;
    if (writing_.empty()) start_writing(most_bytes);
    const bool has_room = state_bytes() <= most_bytes + excess_bytes_;
    bool has_read = false;
    for (const auto& [id, follower] : followers_) {
        bool is_close = follower->is_open;
        for (Copy& copy : follower->copies) {
            if (has_room && !follower->is_writing)
                has_read = read(follower.get(), &copy) || has_read;
            const std::int64_t stable = copy.partition->last_stable_offset;
            is_close =
                is_close && (stable < 0 ? copy.end : stable) - copy.partition->position <= warm_lag;
        }
        follower->is_warm = follower->is_warm || is_close;
    }
    // `read` has dealt with positions that are out of range.
    const Status fetched = reader_.take_error();
    if (!fetched.ok() && is_fatal(fetched.error().code)) status_ = fetched;
    return has_read;
}

bool Restorer::read(Follower* follower, Copy* copy) {
    const Reader::Partition& partition = copy->partition;
    if (partition->position < 0 && partition->reset_to == client::Assigned::no_reset)
        start_over(follower, copy);
    if (const auto at = reader_.take_end(partition)) copy->mark.as_of = *at;
    const bool has_records = !partition->ready.empty();
    if (has_records) {
        const auto records = reader_.take(partition, Reader::most_records);
        copy->local->state().restore(records);
        totals_.restored_count += records.size();
    }
    copy->mark.offset = std::max(copy->mark.offset, partition->position);
    copy->memory_bytes = copy->local->memory_bytes();
    return has_records;
}

// Called when the position is out of range, or the changelog was truncated before it.
void Restorer::start_over(Follower* follower, Copy* copy) {
    // Before the first response, this only means that the changelog starts after the mark.
    if (copy->partition->high_watermark >= 0) {
        report_lost_updates(*copy, copy->mark.offset);
        // The changelog may no longer reach the end that was listed.
        follower->start.reset();
        ++follower->version;
        progress_.notify_all();
    }
    fail(copy->saved.wipe());
    copy->local = local_state(copy->store, copy->saved);
    copy->mark = {copy->mark.topic_id, 0, ports_.clock.wall_now()};
    copy->saved_offset = 0;
    reader_.seek(copy->partition, -1);
}

void Restorer::report_lost_updates(const Copy& copy, std::int64_t offset) {
    const Status reported = report_truncation(
        context_, fmt::format("{}-{} has lost records around offset {}, so the state that is "
                              "restored from it may lack updates, and give wrong results",
                              *copy.partition->topic, copy.partition->partition.value(), offset));
    if (status_.ok()) status_ = reported;
}

std::vector<std::size_t> Restorer::state_sizes() const {
    std::vector<std::size_t> sizes;
    for (const auto& [id, follower] : followers_) {
        for (const Copy& copy : follower->copies) sizes.push_back(copy.memory_bytes);
    }
    return sizes;
}

std::size_t Restorer::state_bytes() const {
    const std::vector<std::size_t> sizes = state_sizes();
    return std::reduce(sizes.begin(), sizes.end());
}

// Writes when the memory is short, and for standbys that have caught up.
void Restorer::start_writing(std::size_t most_bytes) {
    const Instant now = ports_.clock.now();
    const bool is_short = state_bytes() > most_bytes + excess_bytes_;
    const std::size_t share = is_short ? fair_share(state_sizes(), most_bytes) : SIZE_MAX;
    std::vector<Write> writes;
    for (const auto& [id, follower] : followers_) {
        for (Copy& copy : follower->copies) {
            if (copy.memory_bytes > share) {
                writes.emplace_back([local = copy.local, mark = copy.mark, share] {
                    return local->shrink(share, {mark});
                });
            } else if (!follower->is_starting && follower->is_warm &&
                       copy.mark.offset > copy.saved_offset &&
                       now - copy.saved_at >= standby_write_interval) {
                copy.saved_offset = copy.mark.offset;
                copy.saved_at = now;
                writes.emplace_back(
                    [local = copy.local, mark = copy.mark] { return local->save({mark}); });
            } else {
                continue;
            }
            if (!std::exchange(follower->is_writing, true)) writing_.push_back(follower);
        }
    }
    if (!writes.empty()) tasks_.start(write(std::move(writes), is_short ? most_bytes : SIZE_MAX));
}

io::Task<void> Restorer::write(std::vector<Write> writes, std::size_t most_bytes) {
    IoStatus written;
    std::function<void()> work = [&] {
        for (const Write& one : writes) {
            if (written.ok()) written = one();
        }
    };
    co_await ports_.disk.run(std::move(work));
    fail(written);
    for (const auto& follower : std::exchange(writing_, {})) {
        follower->is_writing = false;
        for (Copy& copy : follower->copies) copy.memory_bytes = copy.local->memory_bytes();
    }
    excess_bytes_ = state_bytes() > most_bytes ? state_bytes() : 0;
    progress_.notify_all();
    changed_();
}

void Restorer::fail(const IoStatus& status) {
    if (!status.ok() && status_.ok()) status_ = store_failure(status.error());
}

std::vector<Start> Restorer::take_ready(bool is_global) {
    std::vector<Start> ready;
    const auto is_complete = [](const Copy& copy) { return copy.mark.offset >= copy.end; };
    std::erase_if(followers_, [&](const auto& entry) {
        Follower& follower = *entry.second;
        if (context_.plan().parts[follower.id.part].is_global != is_global) return false;
        if (!follower.start || follower.is_writing || !status_.ok()) return false;
        if (!std::ranges::all_of(follower.copies, is_complete)) return false;
        ready.push_back(std::move(*follower.start));
        for (const Copy& copy : follower.copies) {
            ready.back().marks.push_back(
                {copy.mark.topic_id, copy.mark.offset, ports_.clock.wall_now()});
            ready.back().states.push_back(copy.local);
        }
        drop(&follower);
        return true;
    });
    return ready;
}

bool Restorer::is_releasing() const {
    return !std::ranges::all_of(writing_, [](const auto& follower) { return follower->is_open; });
}

TaskSet Restorer::warm() const {
    TaskSet tasks;
    for (const auto& [id, follower] : followers_) {
        if (follower->is_warm) tasks.insert(id);
    }
    return tasks;
}

void Restorer::report(std::vector<TaskReport>* reports) const {
    for (const auto& [id, follower] : followers_) {
        reports->push_back({id, thread_, follower->is_starting ? Role::restoring : Role::standby});
        for (const Copy& copy : follower->copies) {
            reports->back().inputs.push_back(
                {changelog_of(copy), id.partition, copy.partition->position, copy.mark.offset,
                 std::max(copy.end, copy.partition->last_stable_offset)});
        }
    }
}

io::Task<void> Restorer::stop() {
    is_stopping_ = true;
    follow({}, {}, no_broker);
    reader_.consumer().brokers().close();
    co_await tasks_.ended();
    co_await reader_.stop();
}

}  // namespace pabal::application
