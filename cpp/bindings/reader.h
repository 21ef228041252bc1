// `_core.Reader`, the native step of one loop over a consumer, or of its polls: it finishes the
// last records, waits, and takes the next. It returns without records whenever Python has anything
// else to do. It runs for each record, so it avoids pybind11's dispatch.
#pragma once

#include <pybind11/pybind11.h>

#include <cstddef>
#include <functional>

#include "base/time.h"
#include "bindings/step_permit.h"

namespace pabal::bindings {

// What a reader needs of its consumer.
class ReaderSource {
public:
    using Holder = StepPermit::Holder;
    // Runs when the records have their objects. If it throws, they are put back.
    using OnTaken = std::function<void()>;

    // Finishes a loop's record, and returns the next one of a backlog. Returns None instead if the
    // consumer needs attention, and every few milliseconds.
    virtual pybind11::object quick_step(Holder holder) = 0;
    // Finishes the holder's records. Returns false instead if the caller has no permit.
    virtual bool ask_for_more(Holder holder, pybind11::handle caller) = 0;
    // These wait for records until the deadline, or the end of the permit.
    virtual pybind11::object await_record(Holder holder, Instant deadline,
                                          const OnTaken& on_taken) = 0;
    virtual void await_records(Holder holder, Instant deadline, std::size_t most,
                               const pybind11::list& list, const OnTaken& on_taken) = 0;

protected:
    ~ReaderSource() = default;
};

// `owner` keeps the source alive. `holders` is the consumer's
// `pabal._client.consuming.holders.Holders`.
pybind11::object make_reader(pybind11::object owner, ReaderSource* source,
                             ReaderSource::Holder holder, pybind11::object holders);

void bind_reader(pybind11::module_& module);

}  // namespace pabal::bindings
