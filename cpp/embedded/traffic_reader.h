// Reads the Traffic of a cluster for one timeline. The brokers log it only while a reader exists.
// For use on one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <vector>

#include "base/exported.h"
#include "broker/faults/traffic.h"
#include "embedded/fault_file.h"

namespace pabal::embedded {

class PABAL_EXPORTED TrafficReader {
public:
    explicit TrafficReader(std::shared_ptr<FaultFile> file);
    ~TrafficReader();
    TrafficReader(const TrafficReader&) = delete;
    TrafficReader& operator=(const TrafficReader&) = delete;

    // Returns each step once. Writes come first, so that no fetch precedes its records. The more
    // steps there are, the more of those that continue each other are merged, so that the caller's
    // work grows with the number of partitions, and not with that of requests.
    std::vector<broker::Traffic> take();
    // False once steps were overwritten before they were taken.
    bool is_complete() const { return is_complete_; }

private:
    std::shared_ptr<FaultFile> file_;
    std::uint64_t position_;
    std::set<std::uint64_t> taken_;  // Positions behind an entry that was not finished.
    FaultFile::Mark patience_;       // Entries before it get a second to be finished.
    bool is_complete_ = true;
};

}  // namespace pabal::embedded
