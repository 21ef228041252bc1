// Sends messages from one shard of a node to the others. A message is a function that runs on the
// receiving shard; most resume a coroutine there. Messages of one turn travel as a batch, and those
// from one shard to another are handled in the order of sending. Lives on the sending shard.
//
// The senders bound the number of messages: a coroutine waits for its reply, and a notification is
// not repeated before its receiver has acted on it.
#pragma once

#include <coroutine>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "io/task.h"

namespace pabal::io {

class Clock;

using ShardId = std::size_t;
// The shard that also runs what a node has only once: listeners, metadata quorum and controller.
inline constexpr ShardId first_shard = 0;

// Returns one shard's part of a limit for the node, rounded up. Values below 1 stay as they are.
constexpr std::int64_t share_of(std::int64_t limit, std::size_t shard_count) {
    return limit < 1 ? limit : (limit - 1) / static_cast<std::int64_t>(shard_count) + 1;
}

class Mailbox {
public:
    static constexpr std::size_t most_in_batch = 64;

    // Returns the mailboxes of the shards with these clocks, which must outlive them.
    static std::vector<std::unique_ptr<Mailbox>> connect(const std::vector<Clock*>& clocks);

    ShardId shard() const { return shard_; }
    std::size_t shard_count() const { return all_.size(); }
    std::uint64_t sent_count() const { return sent_count_; }
    // Returns another shard's mailbox, for use on that shard.
    Mailbox* of(ShardId shard) const { return all_[shard]; }

    void send(ShardId to, std::function<void()> message);

    // Continues the awaiting coroutine on the shard `to`. Does nothing without a mailbox.
    struct Hop {
        Mailbox* from;
        ShardId to;
        bool await_ready() const noexcept { return !from || from->shard_ == to; }
        void await_suspend(std::coroutine_handle<> waiter) const {
            from->send(to, [waiter] { waiter.resume(); });
        }
        void await_resume() const noexcept {}
    };

    // A task that has not started yet, and the shard for it.
    struct Job {
        ShardId shard;
        Task<void> task;
    };
    // Runs the jobs at the same time, and ends on this shard when all have ended.
    Task<void> run_all(std::vector<Job> jobs);
    // Ends when all messages that this shard has sent so far were handled.
    Task<void> drained();

private:
    struct Link;
    struct Join;

    Mailbox(ShardId shard, const std::vector<Clock*>& clocks);
    Task<void> run(Job* job, Join* join);

    ShardId shard_;
    Clock* clock_;
    std::vector<Mailbox*> all_;
    // By receiver. Shared, because the receiver of the last batch may destroy this mailbox.
    std::vector<std::shared_ptr<Link>> links_;
    std::uint64_t sent_count_ = 0;
};

}  // namespace pabal::io
