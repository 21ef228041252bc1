// What the brokers of a cluster share with the test that disturbs them: the table of faults, a
// count for each, and logs of the requests of applications, of facts about them and of traffic. A
// node has it only if it was started with it. All functions may be called from any thread, and none
// of them waits for another process.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/faults/fault.h"
#include "broker/faults/logged_request.h"
#include "broker/faults/traffic.h"

namespace pabal::broker {

class SharedFaults {
public:
    virtual ~SharedFaults() = default;

    // Returns the faults in the order of their ids, and updates `*version`. Returns nothing if the
    // table still has that version.
    virtual std::optional<std::vector<Fault>> faults_after(std::uint64_t* version) const = 0;
    // Counts something that the fault selected, and returns the count before it.
    virtual std::int64_t count(std::int32_t fault) = 0;
    virtual std::int64_t counted(std::int32_t fault) const = 0;
    // Says that this broker has carried out a fault that is carried out once.
    virtual void confirm(std::int32_t fault) = 0;
    virtual void log(const LoggedRequest& request) = 0;
    virtual void note(const ClientFact& fact) = 0;
    // Returns whether a timeline is open, which reads the log of traffic.
    virtual bool is_metered() const = 0;
    // Sets the step's time and the broker's process.
    virtual void log(Traffic step) = 0;
    // Returns whether a test has asked for the processes of clients.
    virtual bool identifies_processes() const = 0;
    // Returns the process that has connected from this port. Blocks, so no shard may call it.
    virtual ClientProcess process_at(std::uint16_t port) const = 0;
    // Returns Subjects::of(api). That code is large, and so the simulator does not link it.
    virtual const Subjects& subjects_of(std::int16_t api) const = 0;
};

}  // namespace pabal::broker
