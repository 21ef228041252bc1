// Applies the faults of a cluster to the requests of one shard, and logs the requests of
// applications. Dispatch passes each decoded request to it, and it calls Dispatch back, so handlers
// do not know of faults. Exists only in a node that was started with SharedFaults.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/dispatch.h"
#include "broker/faults/shared_faults.h"
#include "broker/faults/subjects.h"
#include "io/condition.h"
#include "io/task.h"

namespace pabal::broker {

class Connections;

class FaultHook {
public:
    // Both arguments outlive the hook.
    FaultHook(Context* context, SharedFaults* shared) : context_(context), shared_(shared) {}

    SharedFaults* shared() const { return shared_; }

    io::Task<void> run(Dispatch::Call* call);
    // Logs a handled call that has a note.
    void log_produce(Dispatch::Call* call, Duration taken);
    // Lets a response cross the line to its client, and drops it if the line is cut for good.
    io::Task<void> send_back(const RequestContext* request, Dispatch::Answer* answer);
    // Reads the table if it has changed, and wakes the requests that wait for a fault to end.
    const std::vector<Fault>& faults();
    // Does this shard's part of a fault that happens once, and counts what it has hit.
    io::Task<void> carry_out(const Fault* fault, Connections* connections);

private:
    using FetchOffsets = std::map<std::pair<std::string, std::int32_t>, Offset>;

    // What the faults do to one request.
    struct Plan {
        std::optional<Fault> ending;                // Fails the request or loses its response.
        std::vector<std::function<void()>> errors;  // Each adds its error to the response.
        bool is_handled = true;
        std::optional<Fault> shortening;
        std::vector<std::int32_t> holds;
        std::vector<std::pair<std::int32_t, Duration>> delays;
    };

    io::Task<void> run_with_faults(Dispatch::Call* call);
    bool lacks_process(const Peer& peer) const;
    // Finds the client's process on a thread of the pool.
    io::Task<void> look_up_process(Peer* peer);
    // Adds the faults that hit the request: those that hold it, or the others.
    void add_faults(Dispatch::Call* call, bool holds, Plan* plan);
    // Counts a selected request, and adds the fault if that is one which it hits.
    void count(const Fault& fault, Plan* plan);
    // Adds and applies the faults that begin with the records of this handled Fetch.
    void begin_at_records(Dispatch::Call* call, const LoggedRequest& logged, Plan* plan);
    bool selects_client(const Fault& fault, const Peer& peer) const;
    bool selects(const Fault& fault, const Subject& subject) const;
    bool selects_any(const Fault& fault, Dispatch::Call* call) const;
    // Takes subjects out of the request, and adds to the plan what fails them.
    void fail(const Fault& fault, Dispatch::Call* call, Plan* plan);
    io::Task<void> answer_changed(Dispatch::Call* call, const Plan* plan);
    void shorten(Dispatch::Call* call, const FetchOffsets& offsets, std::int32_t records) const;

    // Waits while the line between the client and this broker is cut, and for its delay. Returns
    // false if the connection closed during a cut.
    io::Task<bool> cross_line(const RequestContext* request, Instant sent);
    // Returns false if the connection closed first.
    io::Task<bool> wait_for_end(const RequestContext* request, std::int32_t fault, Instant limit);

    Context* context_;
    SharedFaults* shared_;
    std::uint64_t version_ = 0;
    std::vector<Fault> faults_;
    io::Condition changed_;
    LoggedRequest last_produce_;  // Kept for its memory.
};

}  // namespace pabal::broker
