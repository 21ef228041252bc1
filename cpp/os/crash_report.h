// Reports a fatal signal: the version, the failed assertion, the stack and the last requests. The
// signal then takes the course that it would have taken without pabal, also to the program's own
// handler. A fault on a thread of the program, which has a handler for it, is not reported: virtual
// machines cause such faults on purpose.
#pragma once

#include <signal.h>

#include <array>
#include <string>

#include "base/exported.h"

namespace pabal::os {

struct CrashReporting {
    int descriptor = 2;  // Gets the report.
    // Unless this is empty, a new file pabal-crash-PID.txt in this directory gets it too.
    std::string directory;
    std::string advice;  // The last line.
};

// May be called again with other options, by one thread at a time.
PABAL_EXPORTED void report_crashes(const CrashReporting& options);

// Marks the current thread as one of the core, and lets it report the overflow of its stack.
class ReportingThread {
public:
    // `name` outlives this object.
    explicit ReportingThread(const char* name);
    ~ReportingThread();
    ReportingThread(const ReportingThread&) = delete;
    ReportingThread& operator=(const ReportingThread&) = delete;

private:
    std::array<char, 128 << 10> signal_stack_;
    stack_t earlier_stack_{};
};

}  // namespace pabal::os
