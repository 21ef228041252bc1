// A file descriptor that becomes readable when an event has happened, so that a Python thread or an
// event loop can wait for it. No native thread ever calls into Python. `ring` may be called from
// any thread.
#pragma once

#include "base/exported.h"

namespace pabal::embedded {

class PABAL_EXPORTED Notice {
public:
    // Throws std::system_error if the system refuses a descriptor.
    Notice();
    ~Notice();
    Notice(const Notice&) = delete;
    Notice& operator=(const Notice&) = delete;

    void ring();
    // Resets the descriptor until the next ring.
    void clear();
    int descriptor() const { return read_; }

private:
    int read_ = -1;
    int write_ = -1;
};

}  // namespace pabal::embedded
