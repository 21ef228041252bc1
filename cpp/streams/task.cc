#include "streams/task.h"

#include <algorithm>

#include "base/probe.h"
#include "streams/drop_checkpoint.h"
#include "streams/stages/stage.h"
#include "streams/stages/table.h"

namespace pabal::streams {
namespace {

std::unique_ptr<Stage> make_stage(const Stage::Setup& setup) {
    const Step& step = setup.node->step;
    if (const Aggregate* aggregate = aggregate_of(step)) {
        const bool is_over = is_one_of<Over>(step);
        switch (aggregate->window.kind) {
            case Window::Kind::none: return is_over ? make_running(setup) : make_aggregate(setup);
            case Window::Kind::fixed:
                return is_over ? make_over_window(setup) : make_fixed_windows(setup);
            case Window::Kind::session: return make_sessions(setup);
            case Window::Kind::sliding: return make_sliding(setup);
            case Window::Kind::rows: return make_running(setup);
        }
    }
    if (is_one_of<Source>(step)) return make_source(setup);
    if (is_one_of<Sink>(step)) return make_sink(setup);
    if (is_one_of<Send, Receive>(step)) return make_repartition(setup);
    if (is_one_of<Explode>(step) && setup.node->shape.is_table) return make_explode_table(setup);
    if (is_one_of<Order>(step)) return make_order(setup);
    if (is_one_of<Unique>(step)) return make_unique_rows(setup);
    if (is_one_of<Process>(step)) return make_process(setup);
    if (is_one_of<Table>(step)) return std::make_unique<TableStage>(setup);
    if (is_one_of<Retract>(step)) return make_retract(setup);
    if (is_one_of<JoinTable>(step)) return make_join_table(setup);
    if (is_one_of<JoinTables>(step)) return make_join_tables(setup);
    if (is_one_of<Subscribe, Answer, JoinForeign>(step)) return make_join_foreign(setup);
    if (is_one_of<JoinStreams>(step)) return make_join_streams(setup);
    return make_stateless(setup);
}

}  // namespace

std::vector<TaskInput> inputs_of(const Layout& layout, TaskId id) {
    const Plan::Part& part = layout.plan->parts[id.part];
    std::vector<TaskInput> inputs;
    for (const std::size_t topic : part.topics) {
        for (std::int32_t partition = 0; partition < layout.partitions[topic]; ++partition) {
            if (part.is_global || partition == id.partition) inputs.push_back({topic, partition});
        }
    }
    return inputs;
}

struct Task::Parts {
    // A stage, and what it has yielded in the current pass.
    struct Running {
        std::unique_ptr<Stage> stage;
        Frame rows;
        Progress progress;
        Time input_time = no_time;
    };

    const Plan& plan() const { return *context.layout.plan; }
    const Plan::Part& part() const { return plan().parts[context.id.part]; }

    // Calls `visit` for each stage that reads the input's topic.
    template <class Visit>
    void for_each_reader(std::size_t input, Visit visit) {
        for (const std::size_t index : part().nodes) {
            const Plan::Node& node = plan().nodes[index];
            if (!is_one_of<Source, Receive>(node.step) || node.topic != inputs[input].topic)
                continue;
            visit(static_cast<InputStage&>(*running[index].stage), node, inputs[input].partition);
        }
    }

    TableStage& table(std::size_t store) {
        ASSERT(plan().stores[store].is_queryable, "only tables are queried");
        return static_cast<TableStage&>(*running[plan().stores[store].step].stage);
    }

    void pass() {
        context.has_more = false;
        released_count = 0;
        std::vector<Progress> progress;
        for (const std::size_t index : part().nodes) {
            const Step& step = plan().nodes[index].step;
            Running& current = running[index];
            progress.clear();
            for (std::size_t side = 0; side < step.inputs.size() && !is_one_of<Receive>(step);
                 ++side) {
                const Running& input = running[step.inputs[side]];
                if (input.rows.row_count > 0) current.stage->accept(side, input.rows);
                if (input.stage) progress.push_back(input.progress);
            }
            const std::uint64_t accepted_count = current.stage->counts().rows;
            const bool was_at_end = current.progress.was_at_end;
            current.progress = current.stage->advance(progress);
            released_count = std::max<std::size_t>(released_count,
                                                   current.stage->counts().rows - accepted_count);
            current.rows = current.stage->finish_pass();
            if (context.has_more) current.progress.stay_before_end(was_at_end);
            current.input_time = progress.empty()
                                     ? current.progress.time
                                     : std::ranges::min(progress, {}, &Progress::time).time;
        }
        for (const std::size_t index : part().nodes) running[index].rows = {};
        context.arena.clear();
    }

    void write_changelog(std::size_t store, const State& state) {
        const std::size_t topic = plan().stores[store].changelog;
        if (topic == none) return;
        std::vector<Record> records;
        state.for_each_change([&](Record record) {
            record.timestamp = context.now / 1000;
            record.partition = context.id.partition;
            records.push_back(record);
            if (records.size() < most_rows_per_pass) return;
            context.write(topic, records);
            records.clear();
        });
        context.write(topic, records);
    }

    bool is_at_end() const {
        return std::ranges::all_of(
            part().nodes, [&](std::size_t index) { return running[index].progress.is_finished; });
    }

    std::vector<StepDrops> drops() const {
        std::vector<StepDrops> all;
        for (const std::size_t index : part().nodes)
            all.push_back({plan().nodes[index].step.label, running[index].stage->dropped()});
        return all;
    }

    const std::vector<State*>& states() const { return context.options.states; }

    TaskContext context;
    std::vector<TaskInput> inputs;
    std::size_t released_count = 0;
    std::vector<Running> running;  // By node; empty for those of other parts.
    bool is_finished = false;
};

Task::Task(const Layout* layout, TaskId id, Options options, WallTime now)
    : parts_(new Parts{{*layout, id, std::move(options), time_of(now), time_of(now)},
                       inputs_of(*layout, id)}) {
    const Plan& plan = *layout->plan;
    const Options& given = parts_->context.options;
    parts_->running.resize(plan.nodes.size());
    auto state = given.states.begin();
    for (const std::size_t index : parts_->part().nodes) {
        const Plan::Node& node = plan.nodes[index];
        Stage::Setup setup{&parts_->context, &node, nullptr, {}};
        if (node.store != none) setup.state = *state++;
        for (const std::size_t input : node.step.inputs) {
            if (is_one_of<Receive>(node.step)) break;
            const std::size_t part = plan.nodes[input].part;
            const Task* owner = part == id.part ? this : given.global(part);
            setup.inputs.push_back(owner->parts_->running[input].stage.get());
        }
        parts_->running[index].stage = make_stage(setup);
    }
}

Task::~Task() = default;

std::string Task::checkpoint(std::size_t input) const {
    std::string all;
    parts_->for_each_reader(input,
                            [&](InputStage& stage, const Plan::Node&, std::int32_t partition) {
                                all += stage.checkpoint(partition);
                            });
    return input == 0 ? all + drop_checkpoint(parts_->drops()) : all;
}

void Task::resume(std::size_t input, std::string_view checkpoint) {
    parts_->for_each_reader(input,
                            [&](InputStage& stage, const Plan::Node&, std::int32_t partition) {
                                stage.resume(partition, checkpoint);
                            });
    // Invariant: no-row-is-unaccounted.
    if (!SABOTAGED("task-forgets-its-drops")) resume_drops(checkpoint, parts_->drops());
}

bool Task::wants(std::size_t input) const {
    bool is_wanted = true;
    parts_->for_each_reader(input, [&](InputStage&, const Plan::Node& node, std::int32_t) {
        for (const std::size_t join : node.waits_for) {
            if (parts_->running[join].stage->is_waiting()) is_wanted = false;
        }
    });
    return is_wanted;
}

void Task::fell_behind(std::size_t input) {
    parts_->for_each_reader(input, [](InputStage& stage, const Plan::Node&,
                                      std::int32_t partition) { stage.fell_behind(partition); });
}

void Task::process(std::size_t input, std::span<const Record> records, WallTime now) {
    if (records.empty()) return;
    TaskContext& context = parts_->context;
    context.now = time_of(now);
    context.source = parts_->inputs[input];
    context.records = records;
    parts_->for_each_reader(input, [&](InputStage& stage, const Plan::Node&,
                                       std::int32_t partition) { stage.read(partition, records); });
    parts_->pass();
    context.records = {};
}

void Task::reached_end(std::size_t input, WallTime at, bool has_open_transaction) {
    parts_->for_each_reader(input,
                            [&](InputStage& stage, const Plan::Node&, std::int32_t partition) {
                                stage.reached_end(partition, time_of(at), has_open_transaction);
                            });
}

void Task::lost(std::size_t input, std::int64_t first, std::int64_t end, WallTime now) {
    parts_->context.now = time_of(now);
    parts_->for_each_reader(input,
                            [&](InputStage& stage, const Plan::Node&, std::int32_t partition) {
                                stage.lost(partition, first, end);
                            });
}

void Task::finish(std::size_t input) {
    parts_->for_each_reader(input, [](InputStage& stage, const Plan::Node&,
                                      std::int32_t partition) { stage.finish(partition); });
}

bool Task::advance(WallTime now) {
    parts_->context.now = time_of(now);
    parts_->pass();
    return parts_->context.has_more && !parts_->context.error;
}

void Task::pace(std::size_t most_rows) {
    parts_->context.rows_per_pass = std::clamp<std::size_t>(most_rows, 1, most_rows_per_pass);
}

std::size_t Task::released_count() const {
    return parts_->released_count;
}

bool Task::has_changes(WallTime now) const {
    parts_->context.now = time_of(now);
    const auto has_changed = [](const State* state) { return !state->changes().empty(); };
    const auto wants_flush = [&](std::size_t index) {
        return parts_->running[index].stage->wants_flush();
    };
    return parts_->context.has_written || std::ranges::any_of(parts_->states(), has_changed) ||
           std::ranges::any_of(parts_->part().nodes, wants_flush) ||
           (!parts_->is_finished && parts_->is_at_end());
}

void Task::flush(WallTime now) {
    TaskContext& context = parts_->context;
    context.now = time_of(now);
    context.is_flushing = true;
    parts_->pass();
    context.is_flushing = false;
    for (std::size_t place = 0; const State* state : parts_->states())
        parts_->write_changelog(parts_->part().stores[place++], *state);
}

void Task::committed() {
    for (State* state : parts_->states()) state->committed();
    parts_->context.has_written = false;
    parts_->is_finished = parts_->is_at_end();
}

bool Task::is_finished() const {
    return parts_->is_finished;
}

const std::optional<std::string>& Task::error() const {
    return parts_->context.error;
}

TableRows Task::get(std::size_t store, std::string_view key, columns::Arena* arena) {
    return parts_->table(store).get_committed(key, arena);
}

TableRows Task::scan(std::size_t store, std::string_view from, std::size_t limit,
                     columns::Arena* arena) {
    return parts_->table(store).scan_committed(from, limit, arena);
}

TaskStatus Task::status() const {
    TaskStatus status;
    for (const std::size_t index : parts_->part().nodes) {
        const Parts::Running& running = parts_->running[index];
        TaskStatus::Step& step = status.steps.emplace_back(running.stage->counts());
        step.node = index;
        step.time = running.input_time;
        step.due = running.stage->due();
        if (is_one_of<Source, Receive>(parts_->plan().nodes[index].step)) {
            static_cast<const InputStage&>(*running.stage).describe(&status.lanes);
        }
    }
    return status;
}

}  // namespace pabal::streams
