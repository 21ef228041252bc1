#include "application/active_task.h"

#include <algorithm>

#include "application/commit_metadata.h"
#include "application/errors.h"
#include "base/probe.h"

namespace pabal::application {
namespace {

// A record of a repartition topic has many rows, whose columns should fit into the cache.
constexpr std::size_t batch_bytes = 1 << 20;
// Begins committed metadata, so that a fail-over can tell it from offsets that were set by hand.
constexpr const char* commit_tag = "pabal.streams;";

}  // namespace

std::vector<SavedPartition> saved_state_of(const Context& context, streams::TaskId id,
                                           std::size_t thread) {
    const streams::Plan::Part& part = context.plan().parts[id.part];
    const std::int32_t partition =
        part.is_global ? -1 - static_cast<std::int32_t>(thread) : id.partition;
    std::vector<SavedPartition> saved;
    for (const std::size_t store : part.stores) {
        saved.emplace_back(context.store, context.scratch, context.plan().stores[store].name,
                           partition);
    }
    return saved;
}

ActiveTask::ActiveTask(Surroundings surroundings, Start start)
    : around_(std::move(surroundings)),
      id_(start.id),
      part_(around_.context->plan().parts[id_.part]),
      states_(std::move(start.states)),
      marks_(std::move(start.marks)),
      task_(&around_.context->layout, id_, task_options(start), around_.clock->wall_now()) {
    const Context& context = *around_.context;
    for (const streams::TaskInput& source : streams::inputs_of(context.layout, id_)) {
        const std::size_t index = inputs_.size();
        const client::CommittedPosition& position = start.positions[index];
        const streams::Plan::Topic& topic = context.plan().topics[source.topic];
        const bool is_users = !part_.is_global && topic.kind == streams::Plan::Topic::Kind::source;
        std::int64_t reset_to = is_users ? context.settings.reset_to : client::Assigned::log_start;
        if (topic.is_table && reset_to == client::Assigned::log_end)
            reset_to = client::Assigned::log_start;
        inputs_.push_back({source.topic, around_.reader->add(position, reset_to), position,
                           position, position.offset, position.leader_epoch, start.ends[index]});
        // After a crash, the end would be another one. The commit log lacks an offset that was set
        // by hand.
        inputs_.back().has_moved = position.offset < 0 ? reset_to == client::Assigned::log_end
                                                       : position.metadata.empty();
        if (position.metadata.empty() || SABOTAGED("task-forgets-its-time")) continue;
        // Invariant: replay-gives-the-same, time-never-goes-back.
        task_.resume(index, position.metadata);
    }
}

ActiveTask::~ActiveTask() {
    for (const Input& input : inputs_) around_.reader->remove(input.partition);
}

std::vector<Reader::Partition> ActiveTask::partitions() const {
    std::vector<Reader::Partition> partitions;
    for (const Input& input : inputs_) partitions.push_back(input.partition);
    return partitions;
}

streams::Task::Options ActiveTask::task_options(const Start& start) {
    const Settings& settings = around_.context->settings;
    std::vector<streams::State*> states;
    for (const auto& local : states_) states.push_back(&local->state());
    return {.write = std::bind_front(&ActiveTask::write, this),
            .states = std::move(states),
            .global = around_.global,
            .max_record_bytes = settings.max_record_bytes,
            .smaller_limits = settings.smaller_record_limits,
            .stops_at_end = settings.stops_at_end,
            .closes_windows = settings.closes_windows,
            .is_exactly_once = settings.is_exactly_once,
            .is_first_start = std::ranges::all_of(
                start.positions, [](const auto& position) { return position.offset < 0; })};
}

void ActiveTask::write(std::size_t topic, std::span<const streams::Record> records) {
    if (records.empty() || (part_.is_global && !around_.speaks_for_globals())) return;
    last_written_[topic] = around_.outbox->write(topic, records);
    around_.totals->written_count += records.size();
}

// Returns false while an input has no position. Without one, a commit could not be fenced.
bool ActiveTask::find_positions() {
    has_positions_ = true;
    for (Input& input : inputs_) {
        if (input.position < 0) input.position = input.partition->position;
        has_positions_ = has_positions_ && input.position >= 0;
    }
    note_catching_up();
    return has_positions_;
}

bool ActiveTask::work() {
    if (!has_positions_ && !find_positions()) return false;
    for (std::size_t index = 0; index < inputs_.size(); ++index) {
        if (inputs_[index].partition->ready.empty()) continue;
        inputs_[index].has_seen_end = false;
        task_.fell_behind(index);
    }
    bool has_read = false;
    // A slow function gets the rows that wait for it before more of them pile up.
    const bool is_busy = has_more_ && part_.calls_functions;
    for (std::size_t index = 0; index < inputs_.size() && !task_.error() && !is_busy; ++index) {
        has_read = read(index) || has_read;
    }
    if (task_.error()) return false;
    if (has_read || is_advancing_)
        timed([&] { is_advancing_ = has_more_ = task_.advance(around_.clock->wall_now()); });
    return has_read || is_advancing_;
}

// Returns true if the task has learnt something.
bool ActiveTask::read(std::size_t index) {
    Input& input = inputs_[index];
    if (input.is_finished) return false;
    const Reader::Partition& partition = input.partition;
    const bool is_paused = around_.context->board->is_paused(input.topic);
    const bool is_wanted = !is_paused && task_.wants(index);
    if (is_paused || is_wanted) around_.reader->set_paused(partition, is_paused);
    if (is_paused) return false;
    follow_truncation(&input);
    report_lost(index);
    const std::int64_t end = input.end >= 0 && !part_.is_global ? input.end : INT64_MAX;
    // Only a fetch shows whether the log has grown up to such a position, or was truncated.
    if (input.position > end && partition->last_stable_offset < 0) return false;
    if (input.position >= end) {
        input.is_finished = true;
        around_.reader->seek(partition, input.position);
        around_.reader->set_paused(partition, true);
        task_.finish(index);
        return true;
    }
    if (const auto at = around_.reader->take_end(partition)) {
        if (input.was_truncated) input.end = std::min(input.end, input.position);
        input.has_seen_end = true;
        task_.reached_end(index, *at, partition->high_watermark > partition->last_stable_offset);
        return true;
    }
    if (!is_wanted || partition->ready.empty()) return false;
    auto records = around_.reader->take(partition, batch_size(input));
    while (!records.empty() && records.back().offset >= end)
        records = records.first(records.size() - 1);
    input.position = std::min(partition->position, end);
    input.leader_epoch = partition->leader_epoch;
    input.has_moved = true;
    if (!records.empty()) process(index, records);
    return true;
}

// The reader goes on at the log start if the records at its position were deleted.
void ActiveTask::report_lost(std::size_t index) {
    Input& input = inputs_[index];
    const std::int64_t start =
        std::min(input.partition->position, input.partition->log_start_offset);
    if (start <= input.position || input.partition->is_replaced) return;
    task_.lost(index, std::exchange(input.position, start), start, around_.clock->wall_now());
    input.has_moved = true;
}

// The reader goes back if the log has lost records before its position. The worker reports that.
void ActiveTask::follow_truncation(Input* input) {
    const std::int64_t position = input->partition->position;
    if (position < 0 || position >= input->position) return;
    input->position = position;
    input->leader_epoch = -1;
    input->has_moved = input->was_truncated = true;
}

std::size_t ActiveTask::batch_size(const Input& input) const {
    std::size_t size = std::min(Reader::most_records, around_.paces->read.row_count());
    if (part_.calls_at_commit) size = std::min(size, around_.paces->released.row_count());
    return std::min(size, 1 + batch_bytes / (1 + input.record_bytes));
}

void ActiveTask::process(std::size_t index, std::span<const streams::Record> records) {
    const Duration took = timed([&] { task_.process(index, records, around_.clock->wall_now()); });
    around_.paces->read.took(records.size(), took);
    around_.totals->processed_count += records.size();
    uncommitted_count_ += records.size();
    std::size_t bytes = 0;
    for (const streams::Record& record : records) bytes += record.value.size();
    inputs_[index].record_bytes = bytes / records.size();
}

Duration ActiveTask::timed(const std::function<void()>& call) {
    if (part_.calls_functions) task_.pace(around_.paces->released.row_count());
    const Instant began = around_.clock->now();
    call();
    const Duration took = around_.clock->now() - began;
    around_.paces->released.took(task_.released_count(), took);
    return took;
}

void ActiveTask::shed() {
    for (const Input& input : inputs_) {
        if (input.partition->ready.empty()) continue;
        REACHED("unwanted-records-are-dropped");
        around_.reader->seek(input.partition, input.partition->position);
        around_.reader->set_paused(input.partition, true);
    }
}

// Called when all that was read is committed.
void ActiveTask::note_catching_up() {
    const auto is_at_end = [](const Input& input) { return input.position >= input.end; };
    has_caught_up_ = has_caught_up_ || std::ranges::all_of(inputs_, is_at_end);
}

Status ActiveTask::status() const {
    for (const auto& local : states_) {
        if (!local->status().ok()) return store_failure(local->status().error());
    }
    if (task_.error()) return fatal(*task_.error());
    return {};
}

// A global task is never quiet, because the look-ups of other tasks load its state.
bool ActiveTask::is_quiet() const {
    const auto is_drained = [](const Input& input) {
        return input.is_finished || (input.has_seen_end && input.partition->ready.empty());
    };
    return !part_.is_global && !is_advancing_ && std::ranges::all_of(inputs_, is_drained) &&
           !needs_commit() && status().ok();
}

bool ActiveTask::needs_commit() const {
    if (!has_positions_) return false;
    return std::ranges::any_of(inputs_, &Input::has_moved) || !last_written_.empty() ||
           task_.has_changes(around_.clock->wall_now());
}

bool ActiveTask::is_commit_urgent() const {
    return part_.calls_at_commit && uncommitted_count_ >= around_.paces->released.row_count();
}

bool ActiveTask::is_at_end() const {
    return std::ranges::all_of(inputs_, [](const Input& input) {
        return input.partition->last_stable_offset >= 0 &&
               input.position >= input.partition->last_stable_offset;
    });
}

void ActiveTask::flush() {
    if (!has_positions_) return;
    const bool has_changes = needs_commit();
    timed([&] { task_.flush(around_.clock->wall_now()); });
    uncommitted_count_ = 0;
    if (has_changes) is_advancing_ = true;  // The updates of a table may need further passes.
    // Records are never committed without positions, because only those are checked against the
    // group. Invariant: each-input-has-one-effect.
    is_flushed_ = has_changes || !last_written_.empty();
    for (std::size_t index = 0; index < inputs_.size() && is_flushed_; ++index) {
        Input& input = inputs_[index];
        input.flushed = {input.committed.partition, input.position, input.leader_epoch,
                         task_.checkpoint(index), input.partition->topic_id};
    }
}

void ActiveTask::list_flushed(std::vector<client::CommittedPosition>* positions) {
    if (!is_flushed_ || part_.is_global) return;
    for (std::size_t place = 0; place < marks_.size(); ++place) {
        const auto& store = around_.context->plan().stores[part_.stores[place]];
        const auto last = last_written_.find(store.changelog);
        if (last == last_written_.end()) continue;
        // A mark that stays behind is harmless: reading a changelog again gives the same state.
        const std::int64_t offset = last->second.delivery->offset(last->second.index);
        if (offset >= 0)
            marks_[place] = {marks_[place].topic_id, offset + 1, around_.clock->wall_now()};
    }
    for (const Input& input : inputs_) {
        if (input.partition->is_replaced) continue;  // Invariant: position-belongs-to-one-topic.
        positions->push_back(input.flushed);
        positions->back().metadata =
            with_changelog_ends(commit_tag + input.flushed.metadata, marks_);
    }
}

void ActiveTask::committed() {
    if (!has_positions_) return;
    task_.committed();
    if (!std::exchange(is_flushed_, false)) return;
    is_saved_ = false;
    last_written_.clear();
    for (std::size_t index = 0; index < inputs_.size(); ++index) {
        Input& input = inputs_[index];
        input.committed = input.flushed;
        input.has_moved = false;
        if (!part_.is_global) continue;
        Mark& mark = marks_[index];
        mark.offset = input.committed.offset;
        mark.checkpoint = input.committed.metadata;
        if (input.position >= input.partition->last_stable_offset)
            mark.as_of = around_.clock->wall_now();
    }
    note_catching_up();
}

// Each store has its own changelog, but those of a global task have one position. If a crash leaves
// them with different marks, the next start builds them anew.
std::vector<Mark> ActiveTask::marks_of(std::size_t place) const {
    return part_.is_global ? marks_ : std::vector{marks_[place]};
}

Status ActiveTask::save() {
    if (std::exchange(is_saved_, true)) return {};
    for (std::size_t place = 0; place < states_.size(); ++place) {
        const IoStatus written = states_[place]->save(marks_of(place));
        if (!written.ok()) return store_failure(written.error());
    }
    return {};
}

Status ActiveTask::shrink(std::size_t most_bytes) {
    for (std::size_t place = 0; place < states_.size(); ++place) {
        const IoStatus shrunk = states_[place]->shrink(most_bytes, marks_of(place));
        if (!shrunk.ok()) return store_failure(shrunk.error());
    }
    return {};
}

void ActiveTask::list_sizes(std::vector<std::size_t>* sizes) const {
    for (const auto& local : states_) sizes->push_back(local->memory_bytes());
}

std::size_t ActiveTask::state_bytes() const {
    std::size_t bytes = 0;
    for (const auto& local : states_) bytes += local->memory_bytes();
    return bytes;
}

void ActiveTask::list_consumed(std::vector<client::CommittedPosition>* positions) const {
    for (const Input& input : inputs_) {
        const bool is_internal = around_.context->plan().topics[input.topic].kind ==
                                 streams::Plan::Topic::Kind::repartition;
        if (is_internal && input.committed.offset > input.partition->log_start_offset) {
            positions->push_back(input.committed);
        }
    }
}

TaskReport ActiveTask::report() const {
    const Role role = has_caught_up_ ? Role::active : Role::restoring;
    TaskReport report{id_, around_.thread, role, {}, task_.status(), needs_commit()};
    for (const Input& input : inputs_) {
        report.inputs.push_back({input.topic, input.partition->partition.value(), input.position,
                                 input.committed.offset, input.partition->last_stable_offset,
                                 around_.context->board->is_paused(input.topic)});
    }
    return report;
}

}  // namespace pabal::application
