// The one rule of lifetime for the native objects that have threads: brokers, clients and stream
// programs. Other Python threads run whenever a call releases the interpreter lock, so any of them
// can stop an object in the middle of a call.
//
// - `stop` and `kill` release the object's threads, ports and files, but never free it. Only the
//   destructor does, which runs when no call can hold the Python object any more.
// - A call that needs the threads raises RuntimeError once a stop has begun. `live` and `call` are
//   the only ways to reach them.
// - No wait for a broker holds a lock, and Ctrl-C ends each one.
// - The child of a fork lacks the threads, so it neither uses, stops nor frees the object.
// - An object that outlives the interpreter is killed before the process destroys the static
//   objects of the libraries that its threads use.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "base/result.h"
#include "base/time.h"
#include "bindings/released.h"
#include "embedded/stoppable.h"

namespace pabal::bindings {

// The part of `Owned` that does not depend on the object's type. Callers hold the interpreter lock.
class Lifetime {
public:
    struct Kind {
        const char* noun;       // What error messages call the object, such as "producer".
        Duration drop_timeout;  // How long a clean stop may delay the destructor.
    };

    // Starts to watch for forks and for the end of the interpreter.
    static void watch_process();

    Lifetime(const Lifetime&) = delete;
    Lifetime& operator=(const Lifetime&) = delete;

    // Returns whether the object was created in a parent process, before a fork.
    bool is_inherited() const { return forks_at_start_ != fork_count; }
    bool is_stopped() const { return is_stopped_; }
    bool is_usable() const { return !is_inherited() && !is_stopped(); }
    // Raises RuntimeError unless the object is usable.
    void check() const {
        if (!is_usable()) [[unlikely]]
            refuse();
    }
    // Raises RuntimeError if the object is inherited.
    void check_process() const {
        if (is_inherited()) [[unlikely]]
            refuse();
    }

    // Stops the object cleanly, and kills it after `timeout` or Ctrl-C. Returns false if the time
    // ran out. Several threads may call `stop` and `kill` at once. Each call returns only when the
    // object has ended.
    bool stop(Duration timeout);
    void kill();

protected:
    using Made = Result<std::unique_ptr<embedded::Stoppable>>;

    explicit Lifetime(Kind kind);
    ~Lifetime();
    void start(const std::function<Made()>& make);

    std::unique_ptr<embedded::Stoppable> native_;
    // Held while the native object is created, called or killed. A thread releases the interpreter
    // lock before it takes this one, so that waiting for it does not block other Python threads.
    std::mutex mutex_;

private:
    [[noreturn]] void refuse() const;
    // Begins a clean stop and waits for it. Returns false if the time ran out, or if
    // `is_interrupted` returned true.
    bool await_stop(Duration timeout, const std::function<bool()>& is_interrupted);
    void kill_without_interpreter();
    static void kill_survivors();

    static inline std::atomic<unsigned> fork_count = 0;  // Cheaper to read than the process id.

    const Kind kind_;
    const unsigned forks_at_start_ = fork_count;
    std::atomic<bool> is_stopped_ = false;
    std::atomic<bool> is_killed_ = false;
    embedded::StopWait stop_wait_;  // Set once, under `mutex_`.
};

// A native object that belongs to one Python object.
template <class Native>
class Owned final : public Lifetime {
public:
    // Calls `make` without the interpreter lock, and raises its error.
    Owned(Kind kind, const std::function<Result<std::unique_ptr<Native>>()>& make)
        : Lifetime(kind) {
        start([&make]() -> Made {
            PABAL_TRY_ASSIGN(auto made, make());
            return {std::move(made)};
        });
    }

    // Gives access to the const functions, which still work after a stop.
    const Native& operator*() const { return static_cast<const Native&>(*native_); }
    const Native* operator->() const { return &**this; }

    // Returns the object for one call that does not block, or raises if it is not usable. Do not
    // keep the reference: once the interpreter lock is released or Python code runs, another thread
    // may stop the object.
    Native& live() {
        check();
        return static_cast<Native&>(*native_);
    }

    // Runs `action` without the interpreter lock. The action may wait for the object's thread, but
    // not for a broker, because a concurrent stop waits until the action has returned. Raises if
    // the stop began first.
    template <class Action>
    void call(Action action) {
        check();
        {
            const Released released;
            const std::lock_guard lock(mutex_);
            if (!is_stopped()) return action(static_cast<Native&>(*native_));
        }
        check();
    }
};

}  // namespace pabal::bindings
