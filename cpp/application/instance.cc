#include "application/instance.h"

#include <algorithm>

#include "application/errors.h"
#include "base/probe.h"
#include "client/refusal.h"
#include "wire/join_group.h"

namespace pabal::application {
namespace {

// How long the other workers get for their last commit after a failure.
constexpr Duration patience_after_failure = Duration::seconds(5);
// Heartbeats are how a member learns of a rebalance.
constexpr Duration heartbeat_interval = Duration::milliseconds(200);
constexpr Duration leave_timeout = Duration::seconds(1);

client::ClassicMember::Options member_options(const Context& context) {
    const Duration timeout = context.settings.session_timeout;
    return {.group_id = context.plan().id,
            .session_timeout = timeout,
            .rebalance_timeout = timeout,
            // Leaves time to find a coordinator that has moved.
            .heartbeat_timeout = Duration::milliseconds(timeout.to_milliseconds() / 2),
            // Tasks can start only with positions from the coordinator that has assigned them.
            .rejoins_after_move = true};
}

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
                                          settings.history, !layout.plan->stores.empty()));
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
               directory_->process(), directory_->store(), directory_->scratch(), board},
      brokers_(shards[0], shards[0]->random.fork("membership"), context_.settings.brokers),
      member_(&clock_, &brokers_, member_options(context_), this),
      orphans_(&clock_, &brokers_, context_.plan().id),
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
    member_.reset(directory_->member_id());  // That of a predecessor whose process has ended.
    member_.start(&tasks_, heartbeat_interval);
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
    member_.stop();
    if (member_.coordinator()) {
        const BrokerId coordinator = *member_.coordinator();
        co_await member_.leave(coordinator, leave_timeout);
    }
    brokers_.close();
    if (running_count_ > 0) publish_end();  // A function may never return.
    while (running_count_ > 0) co_await changed_.wait(&clock_);
    directory_.reset();
    publish_end();
    co_await tasks_.ended();
    co_await brokers_.stop();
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

client::ClassicProtocol::Entries Instance::offer() {
    orphans_.cancel();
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
    const std::int32_t generation = has_place_ ? generation_ : -1;
    return {{std::string(protocol_name), encode_candidate(candidate_, generation)}};
}

Status Instance::joined(const wire::JoinGroupResponse& response) {
    // A generation that this member has missed may have begun with a delayed request of it, which
    // did not list all its tasks. Invariant: each-input-has-one-effect.
    const std::int64_t step = std::int64_t{response.generation_id} - generation_;
    if (has_place_ && step != 0 && step != 1) {
        lose_tasks();
        member_.rejoin();
    }
    if (response.member_id != member_id_) directory_->store_member_id(response.member_id);
    member_id_ = response.member_id;
    generation_ = response.generation_id;
    has_place_ = true;
    give_orders();
    return {};
}

// A member whose subscription is malformed gets no assignment.
io::Task<Result<client::ClassicProtocol::Entries>> Instance::lead(
    const wire::JoinGroupResponse* response) {
    std::vector<Candidate> members;
    Entries assignments;
    for (const auto& member : response->members) {
        auto candidate = decode_candidate(member.metadata);
        if (!candidate) continue;
        members.push_back(std::move(*candidate));
        assignments.push_back({member.member_id, Bytes()});
    }
    if (members.empty()) co_return Error{ErrorCode::inconsistent_group_protocol, ""};
    std::vector<Bytes> encoded = encode_assignments(members, assign(members));
    for (std::size_t index = 0; index < members.size(); ++index) {
        assignments[index].data = std::move(encoded[index]);
    }
    co_return assignments;
}

Status Instance::assigned(const Bytes& encoded, BrokerId coordinator) {
    const std::optional<Assignment> decoded = decode_assignment(encoded);
    if (!decoded) return Error{ErrorCode::inconsistent_group_protocol, ""};
    const Assignment& assignment = *decoded;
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
    if (context_.uses_transactions()) tasks_.start(orphans_.fence_all(assignment.peers));
    return {};
}

void Instance::refused(const Error& error) {
    if (error.code == ErrorCode::unknown_member_id) lose_tasks();
    if (!is_fatal(error.code)) return;
    const std::string& group = context_.plan().id;
    std::string why = error.message;
    if (why.empty()) why = client::refusal_text(error.code, "READ", group);
    if (error.code == ErrorCode::inconsistent_group_protocol) {
        why = "other programs use a group of this name; choose another application id";
    }
    failed({error.code, "cannot join the group " + group + ": " + why});
}

void Instance::lose_tasks() {
    if (!std::exchange(has_place_, false)) return;
    REACHED("instance-loses-its-tasks");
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
        member_.rejoin();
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
