// One thread of an instance: it runs the tasks that it is given, and commits for all of them in one
// transaction. If anything goes wrong that may pass, it drops its tasks, which then start again
// from their last commit. It shares nothing with other workers but the store. Lives on its own
// shard.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "application/active_tasks.h"
#include "application/assignor.h"
#include "application/context.h"
#include "application/restorer.h"

namespace pabal::application {

// What the instance wants a worker to do.
struct Orders {
    std::uint64_t number = 0;  // Grows with each change.
    // Grows when the instance has lost its place in the group. Work of an earlier term must not be
    // committed.
    std::uint64_t term = 0;
    std::string member_id;
    std::int32_t generation = -1;
    BrokerId coordinator = no_broker;  // Tasks start with the positions that it has.
    // The aborts that the instance knows of. After a later one, no task of these orders may start.
    std::uint64_t abort_count = 0;
    TaskSet active;
    TaskSet standby;
    bool speaks_for_globals = false;

    bool operator==(const Orders&) const = default;
};

// What a worker tells the instance.
struct Progress {
    std::uint64_t number = 0;  // It has released all tasks that are not in these orders.
    std::uint64_t abort_count = 0;
    TaskSet warm;
    bool is_running = false;   // All active tasks of these orders have started.
    bool is_finished = false;  // They have also reached the ends of their inputs.

    bool operator==(const Progress&) const = default;
};

class Worker {
public:
    Worker(io::Ports* ports, const Context* context, std::size_t thread,
           std::function<void(Progress)> progressed);

    // Works until `stop`, or until a fatal error, which it returns.
    io::Task<Status> run();

    // These may be called at any time, also before and after `run`.

    void obey(Orders orders);
    // Makes `run` commit, save and end.
    void stop();
    // Makes `run` end without waiting for brokers.
    void interrupt();
    Answer answer(TaskId task, const Query& query);

private:
    io::Task<Status> turn();
    bool is_steady() const;
    bool restore();
    Status check();
    Status drop_globals(const Error& truncation);
    io::Task<Status> apply_orders();
    TaskSet tasks_outside(const TaskSet& kept) const;
    void follow_missing();
    void start_ready_tasks();
    bool process();
    bool are_globals_ready() const;

    io::Task<Status> commit_if_due();
    io::Task<Status> commit();
    io::Task<Status> commit_positions(std::vector<client::CommittedPosition> positions);
    Status save();
    Status shrink();
    std::size_t task_budget() const;
    std::size_t restoring_budget() const;

    void drop_tasks();
    io::Task<void> replace_outbox();
    io::Task<void> abort_transaction();
    void purge_if_due();
    void tell_progress();
    void post_report();
    void wake();

    io::Ports& ports_;
    io::Clock& clock_;
    const Context& context_;
    const std::size_t thread_;
    const std::function<void(Progress)> progressed_;
    Prng random_;

    // These exist while it runs. A topic may be both a global table and a source.
    std::unique_ptr<Reader> inputs_;
    std::unique_ptr<Reader> global_inputs_;
    std::unique_ptr<Restorer> restorer_;
    std::unique_ptr<Outbox> outbox_;
    client::TaskGroup background_;
    TaskSet global_ids_;
    ActiveTasks tasks_;  // Global ones too.
    std::map<TaskId, Paces> paces_;

    Orders orders_;   // The latest.
    Orders applied_;  // Those that the tasks follow.
    Progress progress_;
    ThreadReport report_;
    std::vector<TaskReport> task_reports_;  // Not posted yet. Later ones replace earlier ones.
    bool must_report_all_ = false;          // The board may list tasks that are gone.
    TaskId next_task_;  // A turn begins with this task or the one after it.
    Instant next_beat_;
    Instant next_restore_;
    Instant next_report_;
    Instant next_commit_;
    Instant next_save_;
    Instant next_purge_;
    std::size_t restorer_bytes_ = 0;  // Of its state, after the last `restore`.
    std::size_t excess_bytes_ = 0;   // What the tasks took, if the last eviction did not suffice.
    int failure_count_ = 0;          // Since the last commit.
    io::Condition woken_;
    bool is_woken_ = false;
    bool is_stopping_ = false;
};

}  // namespace pabal::application
