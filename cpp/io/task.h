// Task<T>: a coroutine that starts when it is awaited and resumes its awaiter when it ends. Used in
// the shell only. It runs on one shard at a time (mailbox.h), so nothing here is atomic.
//
// Rule (g++ 12 miscompiles other forms; tests/repo/tidy_test.py checks it): a co_await is a whole
// statement, `auto x = co_await f(named, arguments);`, or stands in a `co_return`. Coroutines take
// their arguments by value, or as pointers to objects that outlive them.
#pragma once

#include <coroutine>
#include <exception>
#include <new>
#include <utility>

#include "base/assert.h"
#include "io/block_cache.h"

namespace pabal::io {

template <class T>
class [[nodiscard]] Task;

namespace detail {

// A detached coroutine has no awaiter. It does not stop at its end, and so frees its frame.
struct ResumeAwaiter {
    bool await_ready() const noexcept { return !awaiter; }
    std::coroutine_handle<> await_suspend(std::coroutine_handle<>) const noexcept {
        return awaiter;
    }
    void await_resume() const noexcept {}

    std::coroutine_handle<> awaiter;
};

struct PromiseBase : InCachedBlock {
    std::coroutine_handle<> awaiter;

    std::suspend_always initial_suspend() const noexcept { return {}; }
    ResumeAwaiter final_suspend() const noexcept { return {awaiter}; }
    // The core throws no exceptions: one that arrives here is a bug or a failed allocation.
    void unhandled_exception() const noexcept { std::terminate(); }
};

}  // namespace detail

template <class T>
class [[nodiscard]] Task {
public:
    struct promise_type : detail::PromiseBase {
        // std::optional would be the same, but is slow to compile for so many types.
        union {
            T value;
        };
        bool has_value = false;

        promise_type() {}
        ~promise_type() {
            if (has_value) value.~T();
        }
        Task get_return_object() {
            return Task(std::coroutine_handle<promise_type>::from_promise(*this));
        }
        void return_value(const T& result) { return_value(T(result)); }
        void return_value(T&& result) {
            ::new (&value) T(std::move(result));
            has_value = true;
        }
    };

    // A task without a coroutine, which must not be awaited.
    Task() = default;
    Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
    Task& operator=(Task&& other) noexcept {
        std::swap(handle_, other.handle_);
        return *this;
    }
    ~Task() {
        if (handle_) handle_.destroy();
    }

    bool await_ready() const noexcept { return false; }
    std::coroutine_handle<> await_suspend(std::coroutine_handle<> awaiter) noexcept {
        handle_.promise().awaiter = awaiter;
        return handle_;
    }
    T await_resume() { return std::move(handle_.promise().value); }

private:
    explicit Task(std::coroutine_handle<promise_type> handle) : handle_(handle) {}
    std::coroutine_handle<promise_type> handle_ = nullptr;
};

template <>
class [[nodiscard]] Task<void> {
public:
    struct promise_type : detail::PromiseBase {
        Task get_return_object() {
            return Task(std::coroutine_handle<promise_type>::from_promise(*this));
        }
        void return_void() const noexcept {}
    };

    Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
    Task& operator=(Task&& other) noexcept {
        std::swap(handle_, other.handle_);
        return *this;
    }
    ~Task() {
        if (handle_) handle_.destroy();
    }

    bool await_ready() const noexcept { return false; }
    std::coroutine_handle<> await_suspend(std::coroutine_handle<> awaiter) noexcept {
        handle_.promise().awaiter = awaiter;
        return handle_;
    }
    void await_resume() const noexcept {}

private:
    friend void detach(Task task);

    explicit Task(std::coroutine_handle<promise_type> handle) : handle_(handle) {}
    std::coroutine_handle<promise_type> handle_;
};

// Runs `task` to its end without a waiter. The coroutine frame frees itself.
inline void detach(Task<void> task) {
    std::exchange(task.handle_, nullptr).resume();
}

}  // namespace pabal::io
