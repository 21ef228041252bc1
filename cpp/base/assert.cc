#include "base/assert.h"

#include <cstdio>
#include <cstdlib>

#include "base/crash_notes.h"

namespace pabal {

void assertion_failed(const char* condition, const char* reason, const char* file,
                      int line) noexcept {
    char text[1024];
    std::snprintf(text, sizeof text, "assertion failed: %s (%s) at %s:%d", condition, reason, file,
                  line);
    crash_notes::failed_assertion = text;
    std::fprintf(stderr, "pabal: %s\n", text);
    std::fflush(stderr);
    std::abort();
}

}  // namespace pabal
