#include "io/mailbox.h"

#include <algorithm>

#include "base/probe.h"
#include "io/gate.h"

namespace pabal::io {
namespace {

// About the time of a few requests. The receiver may be idle, so messages that wait for the end of
// the turn would make the shards work in turns instead of side by side.
constexpr Duration longest_batch_wait = Duration::microseconds(50);
constexpr std::size_t usual_batch_count = 8;

}  // namespace

struct Mailbox::Link {
    struct Message {
        std::function<void()> handle;
        std::uint64_t number;
    };

    // Invariant: messages-in-order.
    void hand_over() {
        if (batch.empty()) return;
        if (SABOTAGED("message-is-overtaken")) std::reverse(batch.begin(), batch.end());
        receiver->post([link = this, messages = std::exchange(batch, {})] {
            for (const Message& message : messages) {
                WITNESS(message_handled(link, message.number));
                message.handle();
            }
        });
    }

    Clock* receiver = nullptr;
    std::vector<Message> batch;
    Instant batch_began;
};

struct Mailbox::Join {
    Join(Clock& clock, std::size_t count) : ended(clock), running_count(count) {}
    Gate ended;
    std::size_t running_count;
};

Mailbox::Mailbox(ShardId shard, const std::vector<Clock*>& clocks)
    : shard_(shard), clock_(clocks[shard]) {
    for (Clock* clock : clocks) links_.emplace_back(std::make_shared<Link>())->receiver = clock;
}

std::vector<std::unique_ptr<Mailbox>> Mailbox::connect(const std::vector<Clock*>& clocks) {
    std::vector<std::unique_ptr<Mailbox>> mailboxes;
    for (ShardId shard = 0; shard < clocks.size(); ++shard)
        mailboxes.emplace_back(new Mailbox(shard, clocks));
    for (const auto& mailbox : mailboxes)
        for (const auto& other : mailboxes) mailbox->all_.push_back(other.get());
    return mailboxes;
}

void Mailbox::send(ShardId to, std::function<void()> message) {
    const std::shared_ptr<Link>& link = links_[to];
    // A message never leaves within its own call: its sender may not have suspended yet.
    const Instant now = clock_->now();
    if (link->batch.size() == most_in_batch || now - link->batch_began >= longest_batch_wait)
        link->hand_over();
    if (link->batch.empty()) {
        link->batch_began = now;
        link->batch.reserve(usual_batch_count);
        clock_->post([link] { link->hand_over(); });
    }
    link->batch.push_back({std::move(message), ++sent_count_});
    WITNESS(message_sent(link.get(), sent_count_));
}

Task<void> Mailbox::run(Job* job, Join* join) {
    const Hop there{this, job->shard};
    const Hop back{of(job->shard), shard_};
    Task<void> task = std::move(job->task);
    co_await there;
    co_await task;
    co_await back;
    if (--join->running_count == 0) join->ended.open();
}

Task<void> Mailbox::run_all(std::vector<Job> jobs) {
    if (jobs.empty()) co_return;
    Join join(*clock_, jobs.size());
    for (Job& job : jobs)
        if (job.shard != shard_) detach(run(&job, &join));
    for (Job& job : jobs) {
        if (job.shard != shard_) continue;
        // The messages leave first, so that the other shards work meanwhile.
        Turn turn(*clock_);
        if (jobs.size() > 1) co_await turn;
        detach(run(&job, &join));
    }
    co_await join.ended.opened(Instant::never());
}

Task<void> Mailbox::drained() {
    for (ShardId other = 0; other < all_.size(); ++other) {
        const Hop there{this, other};
        const Hop back{of(other), shard_};
        co_await there;
        co_await back;
    }
}

}  // namespace pabal::io
