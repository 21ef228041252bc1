// Counts the memory that the test program allocates; allocations_test.cc replaces `operator new`.
#pragma once

#include <cstddef>

namespace pabal::wire {

// The allocations since this object was created.
class Allocations {
public:
    Allocations();
    // The largest number of bytes in use at one time, minus those in use at the start.
    std::size_t peak_bytes() const;

private:
    std::size_t before_;
};

}  // namespace pabal::wire
