// What the report of a crash says about the moments before it: the failed assertion, and the last
// requests of each thread. The notes are copies in static memory, so a signal handler can read them
// even if the heap is damaged. A thread that still runs may be changing its oldest note meanwhile.
#pragma once

#include <pthread.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <span>
#include <string_view>

namespace pabal::crash_notes {

struct Request {
    const char* api = nullptr;  // Null if the note is unused.
    int version = 0;
    std::int32_t correlation_id = 0;
    std::array<char, 96> client_id{};  // Cut if necessary, and ended by a zero.
};

// Requests take turns on a thread, so the one that crashes need not be the newest.
struct alignas(64) ThreadRequests {
    std::atomic<bool> is_taken = false;
    pthread_t thread{};
    std::size_t count = 0;
    std::array<Request, 4> ring;

    [[nodiscard]] const Request& newest(std::size_t age) const {
        return ring[(count - 1 - age) % ring.size()];
    }
};

// Notes that this thread begins to work on a request. `api` is a string literal.
void note_request(const char* api, int version, std::int32_t correlation_id,
                  std::string_view client_id);
std::span<const ThreadRequests> requests();

// The text of the failed assertion, or null.
inline std::atomic<const char*> failed_assertion = nullptr;

}  // namespace pabal::crash_notes
