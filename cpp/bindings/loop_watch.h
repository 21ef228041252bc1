// Knows whether the work on some records has failed: an exception has reached a function that loops
// over them, and that loop has not gone on. `sys.monitoring` reports the exceptions of these
// functions. The watch is native because it runs at every step, and because Python code that runs
// during an exception or in a destructor could swallow Ctrl-C. Guarded by the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <cstdint>
#include <memory>
#include <vector>

namespace pabal::bindings {

class LoopWatch {
public:
    // An instruction of a running function.
    struct Place {
        const PyFrameObject* frame = nullptr;  // Only compared: a reference would keep variables.
        pybind11::object code;
        int instruction = 0;
        bool passes_records_on = false;  // It makes the steps of its caller's loop.
    };
    // One iterator. The watch may keep it after Python has dropped the iterator.
    struct Loop {
        // The function that has asked for the last record, and the callers that it passes it to.
        std::vector<Place> steps;
        Place origin;                 // Where the iterator was made.
        bool has_fixed_step = false;  // Only one `for` statement can use the iterator.
        bool is_dropped = false;
        bool has_failed = false;
    };

    LoopWatch() = default;
    LoopWatch(const LoopWatch&) = delete;
    LoopWatch& operator=(const LoopWatch&) = delete;
    ~LoopWatch();

    // `maker` is the function that makes the iterator, or null.
    static std::shared_ptr<Loop> make_loop(PyFrameObject* maker);
    // Notes that the running function asks for the loop's next record.
    void note_step(const std::shared_ptr<Loop>& loop) {
        loop->has_failed = false;
        if (!loop->has_fixed_step) note_callers(loop);
    }
    // Notes that Python has dropped the loop's iterator.
    void note_drop(Loop* loop);
    // Stops watching a loop. Its failure remains.
    void retire(Loop* loop);
    void retire_others(const Loop* loop);
    // If a generator is running, watches all callers for as long as the watch exists.
    void watch_callers_of_generator();

    bool has_loops() const { return !loops_.empty(); }
    // Whether it watches only this loop, and no earlier one has failed.
    bool has_only(const Loop* loop) const {
        return loops_.size() == 1 && loops_.front().get() == loop && !has_retired_failure_;
    }
    bool has_failed() const;
    // Whether a failed loop can no longer go on.
    bool has_failed_for_good() const;
    void clear_failures();

    // For Python: the frame's id, the code, the step's instruction and that of the iterator's
    // origin in this frame (or -1), for each function of the failed loops that can still go on.
    pybind11::list failed_steps() const;
    // Clears the failures of the loops that can go on, and whose step is this one.
    void excuse(std::uintptr_t frame, int instruction);

    // Notes an exception in all watches.
    static void note_exception(PyFrameObject* frame, PyObject* code);

private:
    void note_callers(const std::shared_ptr<Loop>& loop);
    void add(const std::shared_ptr<Loop>& loop);
    template <class Predicate>
    void retire_if(Predicate is_over);

    std::vector<std::shared_ptr<Loop>> loops_;
    bool has_retired_failure_ = false;
};

// Adds `LoopWatch`, and the callbacks for `sys.monitoring`.
void bind_loop_watch(pybind11::module_& module);

}  // namespace pabal::bindings
