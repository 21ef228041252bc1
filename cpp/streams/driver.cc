#include "streams/driver.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "base/prng.h"
#include "record/partitioner.h"
#include "streams/memory_state.h"

namespace pabal::streams {
namespace {

using StoredRecord = Driver::StoredRecord;

constexpr std::size_t driver_batch_records = 8192;
constexpr int most_crashes_per_call = 3;

std::optional<std::string> owned(std::string_view bytes) {
    return bytes.data() == nullptr ? std::nullopt : std::optional<std::string>(bytes);
}

std::string_view viewed(const std::optional<std::string>& bytes) {
    return bytes ? std::string_view(*bytes) : std::string_view();
}

// The committed records of a topic, and the application's positions in it.
struct MemoryTopic {
    struct Partition {
        std::vector<std::size_t> records;  // By offset.
        std::size_t position = 0;
        std::string checkpoint;
    };
    std::vector<StoredRecord> records;
    std::vector<Partition> partitions;

    void append(StoredRecord record) {
        auto& offsets = partitions[static_cast<std::size_t>(record.partition)].records;
        record.offset = std::ssize(offsets);
        offsets.push_back(records.size());
        records.push_back(std::move(record));
    }
};

struct RestoredState : MemoryState {
    std::size_t changelog_offset = 0;  // Of the first record that is not applied.
};

// A task with a transaction of its own.
struct Runner {
    struct Input {
        MemoryTopic* topic;
        MemoryTopic::Partition* partition;
        bool is_source;
        std::size_t position;
    };
    TaskId id;
    std::vector<Input> inputs;
    std::vector<std::pair<std::size_t, StoredRecord>> written;  // With their topics.
    bool has_read = false;                                      // Since the last commit.
    std::deque<State> states;                                   // By store of the part.
    std::unique_ptr<Task> task;
};

}  // namespace

struct Driver::World {
    const Plan& plan() const { return *layout.plan; }
    MemoryTopic& topic(std::size_t index) { return topics[plan().topics[index].name]; }
    RestoredState& state(std::size_t store, TaskId id) {
        return states[{plan().stores[store].name, id.partition}];
    }
    Runner& runner(TaskId id) { return *std::ranges::find(runners, id, &Runner::id); }
    bool is_global(const Runner& one) const { return plan().parts[one.id.part].is_global; }
    bool chance(std::uint64_t one_in) { return random && random->chance(1, one_in); }

    Status use(std::shared_ptr<const Plan> next) {
        std::map<std::string, std::int32_t> existing = options.topic_partitions;
        for (const auto& [name, one] : topics)
            existing[name] = static_cast<std::int32_t>(one.partitions.size());
        for (const Plan::Topic& one : next->topics) {
            if (one.kind == Plan::Topic::Kind::source)
                existing.emplace(one.name, options.partitions);
        }
        PABAL_TRY_ASSIGN(Layout laid_out, lay_out(std::move(next), existing));
        runners.clear();
        layout = std::move(laid_out);
        for (std::size_t index = 0; index < plan().topics.size(); ++index) {
            topic(index).partitions.resize(static_cast<std::size_t>(layout.partitions[index]));
        }
        restart(false);
        return {};
    }

    void restart(bool to_the_end) {
        stops_at_end = to_the_end;
        runners.clear();
        for (const bool global : {true, false}) {
            for (std::size_t part = 0; part < plan().parts.size(); ++part) {
                if (plan().parts[part].is_global != global) continue;
                for (std::int32_t index = 0; index < layout.tasks[part]; ++index)
                    start({part, index});
            }
        }
    }

    void start(TaskId id) {
        Runner& one = runners.emplace_back(id);
        Task::Options given;
        for (const std::size_t store : plan().parts[id.part].stores) {
            given.states.push_back(
                &one.states.emplace_back(&state(store, id), plan().stores[store].is_queryable));
            restore(store, id, &one.states.back());
        }
        given.is_first_start = std::ranges::all_of(inputs_of(layout, id), [&](TaskInput input) {
            return topic(input.topic)
                       .partitions[static_cast<std::size_t>(input.partition)]
                       .position == 0;
        });
        given.write = [&one](std::size_t to, std::span<const Record> records) {
            for (const Record& record : records) {
                one.written.push_back(
                    {to,
                     {owned(record.key), owned(record.value), std::string(record.headers),
                      record.timestamp, record.partition}});
            }
        };
        given.global = [this](std::size_t part) { return runner({part, 0}).task.get(); };
        given.stops_at_end = stops_at_end;
        given.sorts_by_time = options.sorts_by_time;
        one.task = std::make_unique<Task>(&layout, id, std::move(given), options.now);
        for (const TaskInput& input : inputs_of(layout, id)) {
            auto& partition =
                topic(input.topic).partitions[static_cast<std::size_t>(input.partition)];
            const bool is_source = plan().topics[input.topic].kind == Plan::Topic::Kind::source;
            one.task->resume(one.inputs.size(), partition.checkpoint);
            one.inputs.push_back({&topic(input.topic), &partition, is_source, partition.position});
        }
    }

    void restore(std::size_t store, TaskId id, State* restored) {
        if (plan().stores[store].changelog == none) return;
        const MemoryTopic& changelog = topic(plan().stores[store].changelog);
        const auto& offsets = changelog.partitions[static_cast<std::size_t>(id.partition)].records;
        std::vector<Record> records;
        for (const std::size_t index :
             std::span(offsets).subspan(state(store, id).changelog_offset))
            records.push_back(
                {*changelog.records[index].key, viewed(changelog.records[index].value)});
        restored->restore(records);
    }

    // Gives the task a batch of each input. Returns true if it did any work.
    bool step(Runner& one) {
        if (random) one.task->pace(chance(4) ? 1 + random->below(8) : most_rows_per_pass);
        for (std::size_t index = 0; const Runner::Input& input : one.inputs) {
            if (input.position < input.partition->records.size()) one.task->fell_behind(index);
            ++index;
        }
        bool has_worked = false;
        for (std::size_t index = 0; index < one.inputs.size(); ++index) {
            Runner::Input& input = one.inputs[index];
            const std::vector<std::size_t>& offsets = input.partition->records;
            if (input.position < offsets.size() && one.task->wants(index)) {
                has_worked = true;
                if (chance(3)) continue;
                const std::size_t most = random ? 1 + random->below(chance(4) ? 200 : 8)
                                         : options.sorts_by_time ? offsets.size()
                                                                 : driver_batch_records;
                std::vector<Record> batch;
                for (; input.position < offsets.size() && batch.size() < most; ++input.position) {
                    const StoredRecord& record = input.topic->records[offsets[input.position]];
                    batch.push_back({viewed(record.key), viewed(record.value), record.headers,
                                     record.timestamp, record.offset});
                }
                one.task->process(index, batch, options.now);
                one.has_read = true;
            }
            if (input.position < offsets.size()) continue;
            one.task->reached_end(index, options.now, false);
            if (stops_at_end && input.is_source) one.task->finish(index);
        }
        return one.task->advance(options.now) || has_worked || can_read(one);
    }

    static bool can_read(const Runner& one) {
        for (std::size_t index = 0; index < one.inputs.size(); ++index) {
            const Runner::Input& input = one.inputs[index];
            if (input.position < input.partition->records.size() && one.task->wants(index))
                return true;
        }
        return false;
    }

    // Returns true if there was something to commit.
    bool commit(Runner& one) {
        if (!one.has_read && !one.task->has_changes(options.now)) return false;
        one.task->flush(options.now);
        if (one.task->error()) return false;
        for (auto& [to, record] : std::exchange(one.written, {}))
            topic(to).append(std::move(record));
        for (std::size_t index = 0; index < one.inputs.size(); ++index) {
            one.inputs[index].partition->position = one.inputs[index].position;
            one.inputs[index].partition->checkpoint = one.task->checkpoint(index);
        }
        one.has_read = false;
        one.task->committed();
        if (is_global(one) || chance(3)) save(one);  // A global table has no changelog.
        return true;
    }

    void save(Runner& one) {
        for (std::size_t place = 0; const std::size_t store : plan().parts[one.id.part].stores) {
            State& saved = one.states[place++];
            state(store, one.id).save(&saved);
            if (chance(2)) saved.evict(random->below(saved.memory_bytes() + 1));
            const std::size_t changelog = plan().stores[store].changelog;
            if (changelog == none) continue;
            const auto& partition =
                topic(changelog).partitions[static_cast<std::size_t>(one.id.partition)];
            state(store, one.id).changelog_offset = partition.records.size();
        }
    }

    Status run(bool commits) {
        int crashes_left = options.crashes ? most_crashes_per_call : 0;
        // A round after one without work skips no task, so that it can be the last.
        for (bool has_worked = true, has_skipped = false; has_worked || has_skipped;) {
            const bool may_skip = std::exchange(has_worked, false);
            has_skipped = false;
            for (Runner& one : runners) {
                if (may_skip && !is_global(one) && chance(3)) {
                    has_skipped = true;
                    continue;
                }
                bool is_busy = step(one);
                while (is_busy && is_global(one)) is_busy = step(one);
                if (commits && (!is_busy || !random || chance(3))) is_busy = commit(one) || is_busy;
                if (const auto& error = one.task->error())
                    return Error{ErrorCode::invalid_record, *error};
                has_worked = has_worked || is_busy;
                if (is_busy && crashes_left > 0 && chance(40)) {
                    --crashes_left;
                    restart(stops_at_end);
                    break;
                }
            }
        }
        return {};
    }

    Options options;
    std::optional<Prng> random;
    Layout layout;
    std::map<std::string, MemoryTopic> topics;
    std::map<std::pair<std::string, std::int32_t>, RestoredState>
        states;                  // By store and partition.
    std::deque<Runner> runners;  // The global ones first.
    bool stops_at_end = false;
};

Result<std::unique_ptr<Driver>> Driver::start(std::shared_ptr<const Plan> plan, Options options) {
    auto world = std::make_unique<World>();
    if (options.seed) world->random.emplace(*options.seed);
    world->options = std::move(options);
    PABAL_TRY(world->use(std::move(plan)));
    return std::unique_ptr<Driver>(new Driver(std::move(world)));
}

Driver::Driver(std::unique_ptr<World> world) : world_(std::move(world)) {}
Driver::~Driver() = default;

Status Driver::append(const std::string& topic, std::vector<StoredRecord> records) {
    const Plan& plan = world_->plan();
    const auto source = std::ranges::find(plan.topics, topic, &Plan::Topic::name);
    if (source == plan.topics.end() || source->kind != Plan::Topic::Kind::source) {
        return Error{ErrorCode::unknown_topic_or_partition,
                     fmt::format("{} does not read the topic {}", plan.id, topic)};
    }
    MemoryTopic& stored = world_->topics[topic];
    const auto count = static_cast<std::int32_t>(stored.partitions.size());
    for (const StoredRecord& record : records) {
        if (record.partition < count) continue;
        return Error{ErrorCode::unknown_topic_or_partition,
                     fmt::format("{} has {} partitions, so there is no partition {}", topic, count,
                                 record.partition)};
    }
    for (StoredRecord& record : records) {
        if (record.partition < 0) {
            record.partition = record.key
                                   ? record::partition_for_key(as_bytes(*record.key), count).value()
                                   : static_cast<std::int32_t>(std::ssize(stored.records) % count);
        }
        stored.append(std::move(record));
    }
    return {};
}

Status Driver::process() {
    return world_->run(false);
}

Status Driver::settle() {
    return world_->run(true);
}

// Tasks confirm over several beats that partitions are idle, so the last beats are not skipped.
Status Driver::advance(Duration duration) {
    constexpr std::int64_t last_beats = 8;
    const std::int64_t beat = world_->plan().beat.to_milliseconds();
    PABAL_TRY(settle());
    for (std::int64_t left = duration.to_milliseconds(); left > 0;) {
        const std::int64_t step =
            left > last_beats * beat ? left - last_beats * beat : std::min(left, beat);
        world_->options.now.milliseconds += step;
        left -= step;
        PABAL_TRY(settle());
    }
    return {};
}

Status Driver::finish() {
    PABAL_TRY(settle());
    world_->restart(true);
    const Status finished = settle();
    world_->restart(false);
    return finished;
}

void Driver::crash() {
    world_->restart(false);
}

Status Driver::replace(std::shared_ptr<const Plan> plan) {
    PABAL_TRY(settle());
    return world_->use(std::move(plan));
}

WallTime Driver::wall_time() const {
    return world_->options.now;
}

const Layout& Driver::layout() const {
    return world_->layout;
}

const std::vector<StoredRecord>& Driver::read(const std::string& topic) {
    static const std::vector<StoredRecord> nothing;
    const auto found = world_->topics.find(topic);
    return found == world_->topics.end() ? nothing : found->second.records;
}

Task& Driver::task(TaskId id) {
    return *world_->runner(id).task;
}

}  // namespace pabal::streams
