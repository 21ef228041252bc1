// Marks in the code for the simulator. REACHED("id") reports that a rare place was visited; a batch
// of seeds that never reaches it fails. SABOTAGED("id") is true only if the simulator has enabled
// this fault, to prove that its checkers detect it. WITNESS(event) shows the checkers what no
// client can see. In all other programs a probe is a test of a global that is never set: only the
// simulator links `begin`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/ids.h"

namespace pabal::probe {

// The receiver of events within a broker.
class Witness {
public:
    virtual ~Witness() = default;
    // A shard has taken or released the log of a replica.
    virtual void log_taken(BrokerId, const TopicPartition&, std::size_t /*shard*/) {}
    virtual void log_released(BrokerId, const TopicPartition&) {}
    // The leader of a partition has handed records to a member of a share group.
    struct Acquisition {
        BrokerId broker;
        LeaderEpoch epoch;
        TopicPartition partition;
        Offset first;
        Offset last;
        int delivery_count = 0;
    };
    virtual void records_acquired(const Acquisition&) {}
    // `link` identifies the sending and the receiving shard.
    virtual void message_sent(const void* /*link*/, std::uint64_t /*number*/) {}
    virtual void message_handled(const void* /*link*/, std::uint64_t /*number*/) {}
};
const std::vector<Witness*>& witnesses();

#define WITNESS(event)                                                        \
    do {                                                                      \
        if (::pabal::probe::enabled) [[unlikely]]                             \
            for (auto* witness : ::pabal::probe::witnesses()) witness->event; \
    } while (false)

// Set only by the single-threaded simulator, before a run starts.
[[gnu::visibility("hidden")]] extern bool enabled;

void reached(const char* id);
bool sabotaged(const char* id);

#define REACHED(id)                               \
    do {                                          \
        if (::pabal::probe::enabled) [[unlikely]] \
            ::pabal::probe::reached(id);          \
    } while (false)
#define SABOTAGED(id) (::pabal::probe::enabled && ::pabal::probe::sabotaged(id))

// Returns how often each probe was reached since `begin`. Empty while probes are off.
const std::map<std::string, std::uint64_t>& counts();
// Resets the counts and enables one fault. An empty id enables none.
void begin(const std::string& sabotage, std::vector<Witness*> observing = {});
void end();

}  // namespace pabal::probe
