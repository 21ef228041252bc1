#include "base/crash_notes.h"

namespace pabal::crash_notes {
namespace {

// The requests of further threads are not noted.
constinit std::array<ThreadRequests, 512> all_threads;

// One thread's entry, which is free again when the thread ends.
struct Claim {
    Claim() {
        for (ThreadRequests& entry : all_threads) {
            if (entry.is_taken.exchange(true)) continue;
            entry.thread = pthread_self();
            entry.ring = {};
            own = &entry;
            return;
        }
    }
    ~Claim() {
        if (own) own->is_taken = false;
    }
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    ThreadRequests* own = nullptr;
};

}  // namespace

void note_request(const char* api, int version, std::int32_t correlation_id,
                  std::string_view client_id) {
    thread_local const Claim claim;
    ThreadRequests* own = claim.own;
    if (!own) return;
    Request& note = own->ring[own->count % own->ring.size()];
    note.api = api;
    note.version = version;
    note.correlation_id = correlation_id;
    note.client_id[client_id.copy(note.client_id.data(), note.client_id.size() - 1)] = '\0';
    ++own->count;
}

std::span<const ThreadRequests> requests() {
    return all_threads;
}

}  // namespace pabal::crash_notes
