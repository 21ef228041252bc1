// A call that runs on a client's shard, as a Python object. Its caller chooses how to wait: in
// `result`, or in an event loop until `done`. The call goes on if the object is dropped.
#pragma once

#include <pybind11/pybind11.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "bindings/waiting.h"

namespace pabal::bindings {

struct PendingCall {
    std::function<bool()> done;
    // Waits for the end, and raises the call's error. May be called once.
    std::function<pybind11::object()> result;
};

// `convert` makes a Python object of the `Result` or `Status` of a call that has succeeded.
template <class Outcome, class Convert>
PendingCall pending_call(std::future<Outcome> started, std::shared_ptr<client::Outages> outages,
                         Convert convert) {
    const auto future = std::make_shared<std::future<Outcome>>(std::move(started));
    const auto done = [future] {
        return future->wait_for(std::chrono::seconds(0)) == std::future_status::ready;
    };
    return {done, [future, done, convert, outages = std::move(outages)]() -> pybind11::object {
                const Outcome outcome = done() ? future->get() : wait_for(*future, outages.get());
                if (!outcome.ok()) raise(outcome.error());
                return convert(outcome);
            }};
}

}  // namespace pabal::bindings
