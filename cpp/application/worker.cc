#include "application/worker.h"

#include <algorithm>

#include "application/errors.h"
#include "application/purge.h"
#include "application/table_queries.h"
#include "application/truncation.h"
#include "base/probe.h"
#include "client/log_truncation.h"
#include "client/retry.h"
#include "io/gate.h"

namespace pabal::application {
namespace {

// After this time, a turn begins no further task, so that the event loop can send and fetch.
constexpr Duration turn_time = Duration::milliseconds(5);
constexpr Duration report_interval = Duration::milliseconds(100);
// A restart reads the changelog records of this time again.
constexpr Duration save_interval = Duration::seconds(5);
constexpr std::int64_t work_per_save = 30;
constexpr Duration purge_interval = Duration::seconds(30);
constexpr Duration first_pause = Duration::milliseconds(20);
constexpr Duration longest_pause = Duration::seconds(2);

Error tasks_lost() {
    return {ErrorCode::unknown_member_id, "the instance was removed from its group"};
}

}  // namespace

Worker::Worker(io::Ports* ports, const Context* context, std::size_t thread,
               std::function<void(Progress)> progressed)
    : ports_(*ports),
      clock_(ports->clock),
      context_(*context),
      thread_(thread),
      progressed_(std::move(progressed)),
      random_(ports->random.fork("worker")),
      background_(&clock_),
      tasks_(context->plan()) {
    for (std::size_t part = 0; part < context_.plan().parts.size(); ++part) {
        if (context_.plan().parts[part].is_global) global_ids_.insert({part, 0});
    }
}

io::Task<Status> Worker::run() {
    using client::Assigned;
    const std::function<void()> changed = [this] { wake(); };
    // A position that is out of range never skips records that still exist.
    const bool may_reset = context_.settings.reset_to != Assigned::no_reset;
    inputs_ =
        std::make_unique<Reader>(&ports_, random_.fork("inputs"), &context_,
                                 may_reset ? Assigned::log_start : Assigned::no_reset, changed);
    global_inputs_ = std::make_unique<Reader>(&ports_, random_.fork("globals"), &context_,
                                              Assigned::log_start, changed);
    restorer_ = std::make_unique<Restorer>(&ports_, &context_, thread_, &report_.totals, changed);
    co_await replace_outbox();
    next_save_ = clock_.now() + save_interval;
    next_purge_ = clock_.now() + purge_interval;

    Status status;
    while (!is_stopping_) {
        status = co_await turn();
        if (status.ok()) continue;
        if (is_stopping_ || is_fatal(status.error().code)) break;
        REACHED("tasks-go-back-to-their-commit");
        ++report_.totals.abort_count;
        report_.last_abort = std::exchange(status, Status()).error().message;
        drop_tasks();
        follow_missing();
        co_await replace_outbox();
        const Duration pause =
            client::retry_backoff(first_pause, longest_pause, ++failure_count_, &random_);
        io::Sleep sleep(clock_, clock_.now() + pause);
        co_await sleep;
    }
    if (status.ok() && !tasks_.all().empty()) {
        status = co_await commit();
        if (status.ok()) status = save();
    }
    post_report();
    drop_tasks();
    co_await restorer_->stop();
    if (!status.ok()) co_await abort_transaction();
    co_await outbox_->stop();
    inputs_->consumer().brokers().close();
    co_await background_.ended();
    co_await inputs_->stop();
    co_await global_inputs_->stop();
    inputs_.reset();
    global_inputs_.reset();
    restorer_.reset();
    outbox_.reset();
    co_return status.ok() || is_fatal(status.error().code) ? status : Status();
}

void Worker::obey(Orders orders) {
    orders_ = std::move(orders);
    wake();
}

void Worker::stop() {
    is_stopping_ = true;
    wake();
}

void Worker::interrupt() {
    stop();
    if (outbox_) outbox_->interrupt();
    if (inputs_) inputs_->consumer().brokers().close();
}

void Worker::wake() {
    is_woken_ = true;
    woken_.notify_all();
}

// Does a bounded amount of work, and then gives way to the event loop or waits for an event.
io::Task<Status> Worker::turn() {
    is_woken_ = false;
    Status status;
    if (applied_.number != orders_.number) status = co_await apply_orders();
    if (!status.ok()) co_return status;
    // Restoring and reporting progress visit each standby, so most turns leave them out.
    const bool restores = !is_steady() || restorer_->has_records() || clock_.now() >= next_restore_;
    bool has_worked = restores && restore();
    if (outbox_->is_ready()) has_worked = process() || has_worked;
    status = check();
    if (status.ok()) status = co_await commit_if_due();
    if (!status.ok()) co_return status;
    purge_if_due();
    tasks_.rest(&task_reports_);
    const Instant now = clock_.now();
    if (now >= next_report_) post_report();
    if (restores) tell_progress();
    if (has_worked || is_woken_) {
        io::Turn others(clock_);
        co_await others;
    } else {
        Instant due = next_report_;
        for (const Instant next : {next_beat_, next_commit_}) {
            if (next > now) due = std::min(due, next);
        }
        co_await woken_.wait(&clock_, due);
    }
    co_return Status();
}

// Returns true if the instance knows that all tasks run, and does not wait for their end.
bool Worker::is_steady() const {
    return progress_.is_running && progress_.number == applied_.number &&
           progress_.abort_count == report_.totals.abort_count && !context_.settings.stops_at_end;
}

// Returns true if there may be more to do.
bool Worker::restore() {
    next_restore_ = clock_.now() + report_interval;
    const bool has_worked = restorer_->work(restoring_budget());
    if (outbox_->is_ready()) start_ready_tasks();
    restorer_bytes_ = restorer_->state_bytes();
    return has_worked;
}

Status Worker::check() {
    for (const auto& [id, task] : tasks_.awake()) PABAL_TRY(task->status());
    PABAL_TRY(restorer_->status());
    for (Reader* reader : {inputs_.get(), global_inputs_.get()}) {
        const Status fetched = reader->take_error();
        if (fetched.ok()) continue;
        const Error& error = fetched.error();
        if (error.code != client::log_truncation) return fatal(error.message);
        if (reader == global_inputs_.get()) return drop_globals(error);
        PABAL_TRY(report_truncation(
            context_, error.message + ", so the results include records that no longer exist"));
    }
    return outbox_->status();
}

// Returns the error with which the tasks start again. The global ones then read all their records.
Status Worker::drop_globals(const Error& truncation) {
    for (const TaskId id : global_ids_) {
        for (SavedPartition& saved : saved_state_of(context_, id, thread_)) {
            if (const IoStatus wiped = saved.wipe(); !wiped.ok())
                return store_failure(wiped.error());
        }
    }
    const char* outcome = "; its table is rebuilt, but earlier results may have used the lost rows";
    PABAL_TRY(report_truncation(context_, truncation.message + outcome));
    return truncation;
}

// --- Tasks

io::Task<Status> Worker::apply_orders() {
    const Orders orders = orders_;
    if (orders.term != applied_.term) {
        restorer_->forget_positions();
        if (!tasks_outside({}).empty()) {
            applied_ = orders;
            co_return tasks_lost();
        }
    }
    if (const TaskSet revoked = tasks_outside(orders.active); !revoked.empty()) {
        Status status = co_await commit();
        if (status.ok()) status = save();
        if (!status.ok()) co_return status;
        REACHED("task-is-handed-over");
        tasks_.remove(revoked);
    }
    applied_ = orders;
    follow_missing();
    next_report_ = Instant();
    co_return Status();
}

// Returns the running tasks that are neither global nor in `kept`.
TaskSet Worker::tasks_outside(const TaskSet& kept) const {
    TaskSet others;
    for (const auto& [id, task] : tasks_.all()) {
        if (!global_ids_.contains(id) && !kept.contains(id)) others.insert(id);
    }
    return others;
}

// Has the restorer prepare the tasks that should run and do not.
void Worker::follow_missing() {
    TaskSet standby = applied_.standby;
    TaskSet missing;
    (applied_.abort_count == report_.totals.abort_count ? missing : standby)
        .insert(applied_.active.begin(), applied_.active.end());
    if (applied_.number > 0) missing.insert(global_ids_.begin(), global_ids_.end());
    std::erase_if(missing, [&](TaskId id) { return tasks_.all().contains(id); });
    restorer_->follow(standby, missing, applied_.coordinator);
    must_report_all_ = true;
}

void Worker::start_ready_tasks() {
    const auto global = [this](std::size_t part) { return &tasks_.all().at({part, 0})->task(); };
    const auto speaks = [this] { return applied_.speaks_for_globals; };
    for (const bool is_global : {true, false}) {
        if (!is_global && !are_globals_ready()) return;
        for (Start& start : restorer_->take_ready(is_global)) {
            Reader* reader = is_global ? global_inputs_.get() : inputs_.get();
            const ActiveTask::Surroundings surroundings{.context = &context_,
                                                        .clock = &clock_,
                                                        .thread = thread_,
                                                        .reader = reader,
                                                        .outbox = outbox_.get(),
                                                        .totals = &report_.totals,
                                                        .paces = &paces_[start.id],
                                                        .global = global,
                                                        .speaks_for_globals = speaks};
            const TaskId id = start.id;
            tasks_.add(id, std::make_unique<ActiveTask>(surroundings, std::move(start)));
            next_report_ = Instant();
        }
    }
}

bool Worker::are_globals_ready() const {
    return std::ranges::all_of(global_ids_, [&](TaskId id) {
        const auto found = tasks_.all().find(id);
        return found != tasks_.all().end() && found->second->has_caught_up();
    });
}

// Gives each task that is awake a turn, as far as time and memory allow. Returns true if there may
// be more to do.
bool Worker::process() {
    const Instant began = clock_.now();
    if (began >= next_beat_) {
        next_beat_ = began + std::min(context_.plan().beat, report_interval);
        tasks_.beat(began);
    }
    tasks_.wake_readers_of(inputs_->with_records());
    const auto& awake = tasks_.awake();
    bool has_worked = false;
    auto next = awake.lower_bound(next_task_);
    for (std::size_t count = 0; count < awake.size(); ++count, ++next) {
        if (outbox_->is_full()) return false;
        if (next == awake.end()) next = awake.begin();
        next_task_ = {next->first.part, next->first.partition + 1};
        if (!next->second->work()) continue;
        has_worked = true;
        if (clock_.now() - began >= turn_time || next->second->is_commit_urgent()) break;
    }
    // Inputs that wait must not take the memory from those that they wait for.
    if (!has_worked && (inputs_->is_full() || global_inputs_->is_full())) {
        for (const auto& [id, task] : awake) task->shed();
    }
    return has_worked;
}

void Worker::drop_tasks() {
    // The others refer to the global ones.
    tasks_.remove(tasks_outside({}));
    tasks_.remove(global_ids_);
}

Answer Worker::answer(TaskId task, const Query& query) {
    const auto found = tasks_.all().find(task);
    if (found == tasks_.all().end() || !found->second->has_caught_up()) {
        const bool is_coming = orders_.active.contains(task) || global_ids_.contains(task);
        return {is_coming && !is_stopping_ ? Answer::Kind::restoring : Answer::Kind::elsewhere};
    }
    tasks_.wake(task);
    Answer answer = query_table(&found->second->task(), query);
    if (found->second->status().ok()) return answer;
    wake();
    return {Answer::Kind::elsewhere};
}

// --- Commits

io::Task<Status> Worker::commit_if_due() {
    const Instant now = clock_.now();
    const bool is_short_of_memory = tasks_.state_bytes() > task_budget() + excess_bytes_;
    const auto any_task = [&](auto is_so) {
        return std::ranges::any_of(tasks_.awake(),
                                   [&](const auto& entry) { return is_so(*entry.second); });
    };
    const bool is_urgent =
        is_short_of_memory || any_task(std::mem_fn(&ActiveTask::is_commit_urgent));
    if (now < next_commit_ && !is_urgent) co_return Status();
    const bool must_save =
        now >= next_save_ && any_task([](const ActiveTask& task) { return !task.is_saved(); });
    if (!must_save && !is_short_of_memory &&
        !any_task([](const ActiveTask& task) { return task.needs_commit(); })) {
        // With nothing left to commit, earlier failures hold nothing up.
        if (progress_.is_running && !any_task(std::not_fn(&ActiveTask::is_at_end)))
            failure_count_ = 0;
        co_return Status();
    }
    Status status = co_await commit();
    if (status.ok() && must_save) status = save();
    if (status.ok() && is_short_of_memory) status = shrink();
    co_return status;
}

io::Task<Status> Worker::commit() {
    const Instant began = clock_.now();
    for (const auto& [id, task] : tasks_.awake()) task->flush();
    Status status = check();
    if (status.ok()) status = co_await outbox_->delivered();
    if (!status.ok()) co_return status;
    if (context_.board->is_abandoned()) co_return tasks_lost();
    std::vector<client::CommittedPosition> positions;
    for (const auto& [id, task] : tasks_.awake()) task->list_flushed(&positions);
    const bool has_positions = !positions.empty();
    if (has_positions && !context_.settings.commit_log.empty()) outbox_->log_commit(positions);
    if (has_positions) status = co_await commit_positions(std::move(positions));
    if (status.ok()) status = co_await outbox_->delivered();
    if (status.ok() && context_.uses_transactions()) {
        const Duration limit = context_.settings.transaction_timeout;
        status = co_await outbox_->producer().end_transaction(true, limit);
    }
    if (!status.ok()) co_return status;
    for (const auto& [id, task] : tasks_.awake()) task->committed();
    if (has_positions) failure_count_ = 0;
    next_report_ = Instant();
    if (!has_positions && global_ids_.empty()) co_return Status();
    next_commit_ = clock_.now() + context_.settings.commit_interval;
    report_.totals.commit_count += has_positions;
    report_.totals.commit_time = report_.totals.commit_time + (clock_.now() - began);
    co_return Status();
}

// The instance lists this thread's tasks whenever it joins, so within a term they are its own in
// every generation. A commit that meets a new generation is therefore repeated in that one.
io::Task<Status> Worker::commit_positions(std::vector<client::CommittedPosition> positions) {
    const Duration limit = context_.settings.transaction_timeout;
    const Instant deadline = clock_.now() + limit;
    for (;;) {
        // Invariant: each-input-has-one-effect.
        const bool is_fenced = !SABOTAGED("removed-instance-commits");
        if (is_fenced && orders_.term != applied_.term) co_return tasks_lost();
        Status status;
        if (context_.uses_transactions()) {
            client::GroupPositions sent{context_.plan().id};
            if (is_fenced) sent = {context_.plan().id, orders_.member_id, orders_.generation};
            sent.follows_generations = true;
            for (const client::CommittedPosition& one : positions) {
                sent.positions.push_back({one.partition.topic, one.partition.partition,
                                          Offset(one.offset), LeaderEpoch(one.leader_epoch),
                                          one.metadata});
            }
            status = co_await outbox_->producer().send_positions(std::move(sent), limit);
        } else {
            client::GroupMembership& group = inputs_->consumer().group();
            group.commit_as(orders_.member_id, orders_.generation);
            std::vector<client::CommittedPosition> sent = positions;
            status = co_await group.commit(std::move(sent), limit);
        }
        const ErrorCode code = status.ok() ? ErrorCode::none : status.error().code;
        const bool is_rebalancing =
            code == ErrorCode::illegal_generation || code == ErrorCode::rebalance_in_progress;
        if (!is_rebalancing || clock_.now() >= deadline) co_return status;
        REACHED("commit-meets-a-new-generation");
        io::Sleep pause(clock_, clock_.now() + first_pause);
        co_await pause;
    }
}

// Saving many keys takes long, so it is then done less often.
Status Worker::save() {
    const Instant began = clock_.now();
    for (const auto& [id, task] : tasks_.all()) {
        if (task->is_saved()) continue;
        tasks_.wake(id);
        PABAL_TRY(task->save());
    }
    const Duration took = clock_.now() - began;
    next_save_ =
        clock_.now() +
        std::max(save_interval, Duration::microseconds(work_per_save * took.to_microseconds()));
    return {};
}

Status Worker::shrink() {
    REACHED("state-is-evicted");
    std::vector<std::size_t> sizes;
    for (const auto& [id, task] : tasks_.all()) {
        tasks_.wake(id);
        task->list_sizes(&sizes);
    }
    const std::size_t share = fair_share(std::move(sizes), task_budget());
    for (const auto& [id, task] : tasks_.awake()) PABAL_TRY(task->shrink(share));
    excess_bytes_ = tasks_.state_bytes() > task_budget() ? tasks_.state_bytes() : 0;
    return {};
}

// Tasks that restore get a quarter of the memory for state, and whatever the others leave.
std::size_t Worker::task_budget() const {
    const std::size_t all = context_.budget.state_bytes;
    return all - std::min(restorer_bytes_, all / 4);
}

std::size_t Worker::restoring_budget() const {
    const std::size_t all = context_.budget.state_bytes;
    return all - std::min(tasks_.state_bytes(), all - all / 4);
}

io::Task<void> Worker::replace_outbox() {
    if (outbox_) co_await outbox_->stop();
    outbox_ = std::make_unique<Outbox>(&ports_, Prng(random_.next()), &context_, thread_,
                                       [this] { wake(); });
    if (context_.board->is_abandoned()) outbox_->interrupt();
}

// Tries to end the open transaction, which would hold up the readers of its topics.
io::Task<void> Worker::abort_transaction() {
    if (!context_.uses_transactions()) co_return;
    co_await replace_outbox();
    const Instant deadline = clock_.now() + longest_pause;
    while (!outbox_->is_ready() && outbox_->status().ok() && clock_.now() < deadline) {
        co_await woken_.wait(&clock_, deadline);
    }
}

void Worker::purge_if_due() {
    if (clock_.now() < next_purge_) return;
    next_purge_ = clock_.now() + purge_interval;
    std::vector<client::CommittedPosition> consumed;
    for (const auto& [id, task] : tasks_.all()) task->list_consumed(&consumed);
    background_.start(purge(&inputs_->consumer().brokers(), std::move(consumed)));
}

// --- Reports

void Worker::tell_progress() {
    if (restorer_->is_releasing()) return;
    Progress progress{applied_.number, report_.totals.abort_count, restorer_->warm()};
    progress.is_running =
        tasks_.all().size() == applied_.active.size() + global_ids_.size() && are_globals_ready();
    progress.is_finished = progress.is_running && context_.settings.stops_at_end &&
                           std::ranges::all_of(applied_.active, [&](TaskId id) {
                               return tasks_.all().at(id)->task().is_finished();
                           });
    if (progress == progress_) return;
    progress_ = progress;
    post_report();
    progressed_(std::move(progress));
}

void Worker::post_report() {
    next_report_ = clock_.now() + report_interval;
    std::vector<TaskReport> tasks = std::exchange(task_reports_, {});
    const bool has_all_tasks = std::exchange(must_report_all_, false);
    if (has_all_tasks) {
        tasks.clear();
        for (const auto& [id, task] : tasks_.all()) tasks_.wake(id);
    }
    for (const auto& [id, task] : tasks_.awake()) tasks.push_back(task->report());
    restorer_->report(&tasks);
    report_.failed_commit_count = static_cast<std::size_t>(failure_count_);
    report_.memory_bytes = tasks_.state_bytes() + inputs_->fetched_bytes() +
                           global_inputs_->fetched_bytes() + restorer_->memory_bytes();
    context_.board->post(thread_, report_, std::move(tasks), has_all_tasks, clock_.now());
}

}  // namespace pabal::application
