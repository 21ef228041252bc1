#include "embedded/signal_counts.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <utility>

namespace pabal::embedded {
namespace {

constexpr std::array counted_signals = {SIGHUP,  SIGINT,  SIGQUIT, SIGALRM,
                                        SIGTERM, SIGUSR1, SIGUSR2};
std::array<std::atomic<unsigned>, NSIG> signal_counts;
std::size_t new_handler_count = 0;

// Functions that count a signal and pass it on. Each keeps its handler for good, so that no cycle
// arises when a library such as Polars puts a handler in front of it, and we wrap that one too.
template <class... Arguments>
class SignalRelays {
public:
    using Handler = void (*)(int, Arguments...);

    // Replaces a handler with its relay, if one is free. Returns false if it is a relay already.
    static bool wrap(Handler* handler) {
        static constexpr std::array relays = {relay<0>, relay<1>, relay<2>, relay<3>};
        if (std::ranges::find(relays, *handler) != relays.end()) return false;
        for (std::size_t slot = 0; slot < relays.size(); ++slot) {
            if (handlers[slot] != nullptr && handlers[slot] != *handler) continue;
            handlers[slot] = std::exchange(*handler, relays[slot]);
            break;
        }
        return true;
    }

private:
    template <std::size_t slot>
    static void relay(int number, Arguments... arguments) {
        ++signal_counts[static_cast<std::size_t>(number)];
        handlers[slot].load()(number, arguments...);
    }

    static inline std::array<std::atomic<Handler>, 4> handlers;
};

// Setting a handler removes the relay, so each call of `count_signals` puts it back.
void relay_signal(int number) {
    struct sigaction action = {};
    sigaction(number, nullptr, &action);
    if (action.sa_handler == SIG_DFL || action.sa_handler == SIG_IGN) return;
    const bool is_new = (action.sa_flags & SA_SIGINFO) != 0
                            ? SignalRelays<siginfo_t*, void*>::wrap(&action.sa_sigaction)
                            : SignalRelays<>::wrap(&action.sa_handler);
    if (!is_new) return;
    sigaction(number, &action, nullptr);
    ++new_handler_count;
}

}  // namespace

SignalCounts count_signals() {
    SignalCounts counts;
    for (const int number : counted_signals) {
        relay_signal(number);
        const unsigned count = signal_counts[static_cast<std::size_t>(number)];
        if (count > 0) counts.by_signal[number] = count;
    }
    counts.new_handler_count = new_handler_count;
    return counts;
}

}  // namespace pabal::embedded
