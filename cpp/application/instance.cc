#include "application/instance.h"

#include <algorithm>

namespace pabal::application {
namespace {

// How long the other workers get for their last commit after a failure.
constexpr Duration patience_after_failure = Duration::seconds(5);

Settings without_topic_creation(Settings settings) {
    settings.brokers.create_topics = false;
    return settings;
}

}  // namespace

Result<std::unique_ptr<Instance>> Instance::start(std::vector<io::Ports*> shards,
                                                  streams::Layout layout, Settings settings,
                                                  Board* board, std::function<void()> ended) {
    ASSERT(shards.size() == settings.thread_count + 1 && settings.thread_count > 0,
           "an instance has a shard for itself and one for each thread");
    PABAL_TRY_ASSIGN(auto directory,
                     StateDirectory::open(shards[0], settings.state_directory, layout.plan->id,
                                          !layout.plan->stores.empty()));
    std::unique_ptr<Instance> instance(new Instance(
        std::move(shards), std::move(layout), std::move(settings), board, std::move(directory)));
    instance->clock_.post([self = instance.get(), ended] { io::detach(self->run(ended)); });
    return instance;
}

Instance::Instance(std::vector<io::Ports*> shards, streams::Layout layout, Settings settings,
                   Board* board, std::unique_ptr<StateDirectory> directory)
    : clock_(shards[0]->clock),
      directory_(std::move(directory)),
      context_{std::move(layout), without_topic_creation(std::move(settings)),
               directory_->process(), directory_->store(), board},
      membership_(shards[0], &context_, this, directory_->member_id()),
      topics_(shards[0], &context_),
      tasks_(&clock_),
      threads_(shards.size() - 1) {
    for (std::size_t index = 0; index < threads_.size(); ++index) {
        threads_[index].clock = &shards[index + 1]->clock;
        threads_[index].worker = std::make_unique<Worker>(
            shards[index + 1], &context_, index, [this, index](const Progress& progress) {
                clock_.post([this, index, progress] { progressed(index, progress); });
            });
    }
    candidate_.peer = {context_.process, static_cast<std::int32_t>(threads_.size()),
                       context_.settings.endpoint};
    candidate_.outline = outline_of(context_.layout);
    candidate_.standby_count = static_cast<std::int32_t>(context_.settings.standby_count);
}

// --- Starting and stopping

io::Task<void> Instance::run(std::function<void()> ended) {
    candidate_.started_at = clock_.wall_now();
    running_count_ = threads_.size();
    for (const Thread& thread : threads_) {
        thread.clock->post(
            [this, worker = thread.worker.get()] { io::detach(run_worker(worker)); });
    }
    membership_.start();
    tasks_.start(watch_topics());
    while (!is_stopping_) co_await changed_.wait(&clock_);

    topics_.stop();
    // The last commits need the membership.
    Instant deadline = Instant::never();
    while (running_count_ > 0 && !context_.board->is_abandoned() && clock_.now() < deadline) {
        if (!error_.empty()) deadline = std::min(deadline, clock_.now() + patience_after_failure);
        co_await changed_.wait(&clock_, deadline);
    }
    context_.board->abandon();
    for (const Thread& thread : threads_) {
        thread.clock->post([worker = thread.worker.get()] { worker->interrupt(); });
    }
    co_await membership_.stop();
    if (running_count_ > 0) publish_end();  // A function may never return.
    while (running_count_ > 0) co_await changed_.wait(&clock_);
    directory_.reset();
    publish_end();
    co_await tasks_.ended();
    ended();
}

// Runs on the worker's shard.
io::Task<void> Instance::run_worker(Worker* worker) {
    const Status status = co_await worker->run();
    clock_.post([this, status] {
        if (!status.ok()) failed(status.error());
        --running_count_;
        changed_.notify_all();
    });
}

io::Task<void> Instance::watch_topics() {
    const Status status = co_await topics_.run();
    if (!status.ok()) failed(status.error());
}

void Instance::stop() {
    clock_.post([this] { begin_stopping(); });
}

void Instance::abandon() {
    context_.board->abandon();
    stop();
}

void Instance::failed(const Error& error) {
    if (error_.empty()) error_ = error.message;
    begin_stopping();
}

void Instance::begin_stopping() {
    changed_.notify_all();
    if (std::exchange(is_stopping_, true)) return;
    context_.board->update([](Report& report) { report.state = State::stopping; });
    for (const Thread& thread : threads_) {
        thread.clock->post([worker = thread.worker.get()] { worker->stop(); });
    }
}

void Instance::publish_end() {
    context_.board->update([&](Report& report) {
        report.state = error_.empty() ? State::stopped : State::failed;
        report.error = error_;
        report.owners.clear();
    });
}

void Instance::ask(Query query, std::function<void(Answer)> answered) {
    clock_.post([this, query = std::move(query), answered = std::move(answered)] {
        const streams::Plan& plan = context_.plan();
        const TaskId task{plan.nodes[plan.stores[query.store].step].part, query.partition};
        const auto thread = std::ranges::find_if(threads_, [&](const Thread& one) {
            return plan.parts[task.part].is_global || one.held.contains(task);
        });
        if (thread == threads_.end() || is_stopping_) {
            const bool is_coming = share_ && share_->active.contains(task) && !is_stopping_;
            return answered({is_coming ? Answer::Kind::restoring : Answer::Kind::elsewhere});
        }
        thread->clock->post([worker = thread->worker.get(), task, query, answered] {
            answered(worker->answer(task, query));
        });
    });
}

// --- The group

Candidate Instance::candidate() {
    is_rebalancing_ = true;
    candidate_.revision = revision_;
    candidate_.held = held();
    candidate_.warm = warm();
    candidate_.saved.clear();
    for (std::size_t part = 0; part < candidate_.outline.parts.size(); ++part) {
        for (TaskId task{part, 0}; task.partition < candidate_.outline.parts[part].task_count;
             ++task.partition) {
            for (const SavedPartition& saved : saved_state_of(context_, task, 0)) {
                const auto marks = saved.marks();
                if (marks.ok() && !marks->empty()) candidate_.saved[task] += marks->front().offset;
            }
        }
    }
    return candidate_;
}

void Instance::joined(const std::string& member_id, std::int32_t generation) {
    if (member_id != member_id_) directory_->store_member_id(member_id);
    member_id_ = member_id;
    generation_ = generation;
    give_orders();
}

void Instance::assigned(const Assignment& assignment, BrokerId coordinator) {
    coordinator_ = coordinator;
    std::erase_if(released_, [&](const auto& one) { return one.second <= candidate_.revision; });
    is_rebalancing_ = false;
    share_ = assignment.share;
    const auto is_unknown = [&](TaskId task) {
        const auto& parts = candidate_.outline.parts;
        return task.part >= parts.size() || task.partition < 0 ||
               task.partition >= parts[task.part].task_count;
    };
    for (TaskSet* tasks : {&share_->active, &share_->standby, &share_->awaited}) {
        std::erase_if(*tasks, is_unknown);
    }
    // A task warms up on the thread that is going to run it.
    TaskSet own = share_->active;
    own.insert(share_->awaited.begin(), share_->awaited.end());
    std::map<TaskId, std::size_t> threads = spread(own, threads_.size(), thread_of_);
    threads.merge(spread(share_->standby, threads_.size(), thread_of_));
    thread_of_ = std::move(threads);
    first_task_.reset();
    if (!assignment.owners.empty()) first_task_ = assignment.owners.begin()->first;
    context_.board->update([&](Report& report) {
        report.member_id = member_id_;
        report.generation = generation_;
        report.instance_count = assignment.peers.size();
        report.is_newest = share_->is_newest;
        report.owners.clear();
        for (const auto& [task, peer] : assignment.owners) {
            report.owners[task] = assignment.peers[peer].endpoint;
        }
    });
    reconsider();
}

void Instance::lost() {
    ++term_;
    is_rebalancing_ = true;
    if (share_) share_->active.clear();
    for (Thread& thread : threads_) thread.held.clear();
    context_.board->update([](Report& report) { report.owners.clear(); });
    reconsider();
}

// --- The workers

void Instance::progressed(std::size_t index, Progress progress) {
    Thread& thread = threads_[index];
    const bool has_aborted = progress.abort_count != thread.progress.abort_count;
    const bool is_current = progress.number == thread.orders.number;
    thread.progress = std::move(progress);
    for (const TaskId task : thread.held) {
        if (has_aborted || (is_current && !thread.orders.active.contains(task))) {
            released_[task] = revision_ = candidate_.revision + 1;
        }
    }
    if (is_current) {
        thread.used = thread.held = thread.orders.active;
        thread.used.insert(thread.orders.standby.begin(), thread.orders.standby.end());
    }
    reconsider();
}

// Takes the next step after the assignment or a worker has changed.
void Instance::reconsider() {
    give_orders();
    if (is_stopping_ || !share_) return;
    const TaskSet now_warm = warm();
    const bool has_warmed_up = std::ranges::any_of(share_->awaited, [&](TaskId task) {
        return now_warm.contains(task) && !candidate_.warm.contains(task);
    });
    if (has_warmed_up || revision_ != candidate_.revision ||
        !std::ranges::includes(held(), candidate_.held)) {
        is_rebalancing_ = true;
        membership_.rejoin();
    }
    const bool is_running = is_settled();
    context_.board->update(
        [&](Report& report) { report.state = is_running ? State::running : State::rebalancing; });
    const auto is_finished = [](const Thread& thread) { return thread.progress.is_finished; };
    if (is_running && std::ranges::all_of(threads_, is_finished)) begin_stopping();
}

void Instance::give_orders() {
    for (std::size_t index = 0; index < threads_.size() && share_; ++index) {
        Thread& thread = threads_[index];
        Orders orders{thread.orders.number, term_,        member_id_,
                      generation_,          coordinator_, thread.progress.abort_count};
        for (const auto& [task, place] : thread_of_) {
            const bool is_elsewhere = std::ranges::any_of(threads_, [&](const Thread& other) {
                return &other != &thread && other.used.contains(task);
            });
            if (place != index || is_elsewhere) continue;
            // Invariant: each-input-has-one-effect.
            const bool is_active = share_->active.contains(task);
            const bool is_leaving =
                thread.held.contains(task) && !thread.orders.active.contains(task);
            if (is_active && !is_leaving && !released_.contains(task)) {
                orders.active.insert(task);
            } else if (is_active || share_->standby.contains(task)) {
                orders.standby.insert(task);
            }
        }
        orders.speaks_for_globals = first_task_ ? orders.active.contains(*first_task_) : index == 0;
        if (orders == thread.orders) continue;
        ++orders.number;
        thread.orders = orders;
        thread.held.insert(orders.active.begin(), orders.active.end());
        thread.used.insert(orders.active.begin(), orders.active.end());
        thread.used.insert(orders.standby.begin(), orders.standby.end());
        thread.clock->post([worker = thread.worker.get(), orders] { worker->obey(orders); });
    }
}

bool Instance::is_settled() const {
    return !is_rebalancing_ && share_->awaited.empty() &&
           std::ranges::all_of(threads_, [](const Thread& thread) {
               return thread.progress.number == thread.orders.number && thread.progress.is_running;
           });
}

TaskSet Instance::held() const {
    TaskSet tasks = share_ ? share_->active : TaskSet();
    for (const Thread& thread : threads_) tasks.insert(thread.held.begin(), thread.held.end());
    return tasks;
}

TaskSet Instance::warm() const {
    TaskSet tasks;
    for (const Thread& thread : threads_) {
        tasks.insert(thread.progress.warm.begin(), thread.progress.warm.end());
    }
    return tasks;
}

}  // namespace pabal::application
