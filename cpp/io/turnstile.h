// A queue in which the coroutines of one shard wait to use something one at a time, in the order of
// their arrival. A coroutine that finds it free does not suspend.
#pragma once

#include <coroutine>

namespace pabal::io {

class Clock;

class Turnstile {
public:
    // One coroutine's place in the queue. It must be awaited at once.
    class Pass {
    public:
        Pass(Turnstile* turnstile, Clock* clock);
        ~Pass() { leave(); }
        Pass(const Pass&) = delete;
        Pass& operator=(const Pass&) = delete;

        struct Awaiter {
            Pass* pass;
            bool await_ready() const noexcept { return pass->first_; }
            void await_suspend(std::coroutine_handle<> waiter) const { pass->waiter_ = waiter; }
            void await_resume() const noexcept {}
        };
        // Waits until all earlier passes have left.
        Awaiter admitted() { return {this}; }
        // Admits the next coroutine at the shard's next turn. Further calls do nothing.
        void leave();

    private:
        Turnstile* turnstile_;  // Null once it has left.
        Clock* clock_;
        bool first_;
        Pass* next_ = nullptr;
        std::coroutine_handle<> waiter_;
    };

    bool is_free() const { return last_ == nullptr; }

private:
    Pass* last_ = nullptr;
};

}  // namespace pabal::io
