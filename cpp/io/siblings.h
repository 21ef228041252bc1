// The instances of a class of which each shard has one, as seen by one of them. Calls a function on
// a sibling's shard, with a pointer to the sibling as its first argument. Until `connect`, the
// instance is alone, and all calls are direct. Lives on the instance's shard.
#pragma once

#include <functional>
#include <type_traits>
#include <vector>

#include "io/mailbox.h"

namespace pabal::io {
namespace detail {

template <class T>
T outcome(T*);
template <class T>
T outcome(Task<T>*);

// The result of a function, or of the task that it returns.
template <class Function, class... Arguments>
using Outcome = decltype(outcome(std::declval<std::invoke_result_t<Function, Arguments...>*>()));

// Calls `function` only when the task starts.
template <class Function, class... Arguments>
Task<Outcome<Function, Arguments...>> deferred(Function function, Arguments... arguments) {
    using Returned = std::invoke_result_t<Function, Arguments...>;
    if constexpr (std::is_same_v<Returned, Outcome<Function, Arguments...>>) {
        co_return std::invoke(function, std::move(arguments)...);
    } else {
        Returned task = std::invoke(function, std::move(arguments)...);
        co_return co_await task;
    }
}

template <class T>
Task<T> between(Mailbox::Hop there, Task<T> task, Mailbox::Hop back) {
    co_await there;
    if constexpr (std::is_void_v<T>) {
        co_await task;
        co_await back;
    } else {
        T result = co_await task;
        co_await back;
        co_return result;
    }
}

}  // namespace detail

template <class T>
class Siblings {
public:
    explicit Siblings(T* self) : all_{self} {}
    // `all` is ordered by shard.
    void connect(Mailbox* mailbox, std::vector<T*> all) {
        mailbox_ = mailbox;
        all_ = std::move(all);
    }

    ShardId here() const { return mailbox_ ? mailbox_->shard() : first_shard; }
    bool on_first() const { return here() == first_shard; }
    std::size_t count() const { return all_.size(); }
    Mailbox* mailbox() const { return mailbox_; }
    // Returns a sibling, for use on its own shard.
    T* operator[](ShardId shard) const { return all_[shard]; }

    // Continues the awaiting coroutine on `shard`; `back_from` continues it here again.
    Mailbox::Hop hop_to(ShardId shard) const { return {mailbox_, shard}; }
    Mailbox::Hop back_from(ShardId shard) const {
        return {mailbox_ ? mailbox_->of(shard) : nullptr, here()};
    }

    // Returns a task with the result of `function`, which may be a coroutine.
    template <class Function, class... Arguments>
    auto call(ShardId shard, Function function, Arguments... arguments) const {
        auto task = detail::deferred(std::move(function), all_[shard], std::move(arguments)...);
        if (shard == here()) return task;
        return detail::between(hop_to(shard), std::move(task), back_from(shard));
    }
    // Calls a function without a result on all shards at the same time.
    template <class Function, class... Arguments>
    Task<void> call_each(Function function, Arguments... arguments) const {
        std::vector<Mailbox::Job> jobs;
        for (ShardId shard = 0; shard < count(); ++shard)
            jobs.push_back({shard, detail::deferred(function, all_[shard], arguments...)});
        return run_all(std::move(jobs));
    }
    // Runs at least one job.
    Task<void> run_all(std::vector<Mailbox::Job> jobs) const {
        if (jobs.size() > 1) return mailbox_->run_all(std::move(jobs));
        Mailbox::Job& only = jobs.front();
        if (only.shard == here()) return std::move(only.task);
        return detail::between(hop_to(only.shard), std::move(only.task), back_from(only.shard));
    }

    // Calls `function` without waiting for it; on this shard, at once.
    void notify(ShardId shard, const std::function<void(T*)>& function) const {
        if (shard == here()) return function(all_[shard]);
        mailbox_->send(shard, [function, sibling = all_[shard]] { function(sibling); });
    }
    void notify_each(const std::function<void(T*)>& function) const {
        for (ShardId shard = 0; shard < count(); ++shard) notify(shard, function);
    }

private:
    Mailbox* mailbox_ = nullptr;
    std::vector<T*> all_;
};

}  // namespace pabal::io
