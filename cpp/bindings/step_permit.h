// Says which reader of a consumer may take records without Python's steps, and until when. Python
// grants this to the reader that it has served last, and extends it whenever it has done the work
// that was due. Guarded by the interpreter lock.
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/time.h"
#include "bindings/sends.h"
#include "client/unfinished_records.h"

namespace pabal::bindings {

class StepPermit {
public:
    using Holder = client::UnfinishedRecords::Holder;

    // `caller` stands for a thread or task, and has to live until `revoke`.
    void grant(Holder holder, pybind11::handle caller) {
        holder_ = holder;
        caller_ = caller;
    }
    void revoke() { holder_.reset(); }
    // Notes that automatic commits know of the caller's sends, and of its failed flushes so far.
    void note_sends() { sends_ = sends_of_caller(); }

    // Notes that Python has work to do. Returns a ticket for `extend`.
    std::uint64_t expire() {
        end_ = Instant();
        return ++ticket_;
    }
    // Does nothing if further work has come up since the ticket was drawn.
    void extend(std::uint64_t ticket, Instant end) {
        if (ticket == ticket_) end_ = end;
    }

    Instant end_for(Holder holder) const { return holder == holder_ ? end_ : Instant(); }
    bool admits(pybind11::handle caller) const {
        return caller.is(caller_) && (!sends_ || sends_ == sends_of_caller());
    }

private:
    using SendsState = std::pair<const Sends*, std::size_t>;

    static SendsState sends_of_caller() {
        const Sends* sends = current_sends();
        return {sends, sends == nullptr ? 0 : sends->excuse_count()};
    }

    std::optional<Holder> holder_;
    pybind11::handle caller_;
    std::optional<SendsState> sends_;
    Instant end_;
    std::uint64_t ticket_ = 0;
};

}  // namespace pabal::bindings
