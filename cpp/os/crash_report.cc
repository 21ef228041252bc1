#include "os/crash_report.h"

#include <execinfo.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <span>

#include "base/crash_notes.h"

namespace pabal::os {
namespace {

struct FatalSignal {
    int number;
    const char* name;
    bool is_watched = false;
    struct sigaction earlier{};
};

std::array<FatalSignal, 5> fatal_signals{{{SIGABRT, "SIGABRT"},
                                          {SIGSEGV, "SIGSEGV"},
                                          {SIGBUS, "SIGBUS"},
                                          {SIGFPE, "SIGFPE"},
                                          {SIGILL, "SIGILL"}}};

// A text that ends with a zero. A signal handler must not use the heap.
using FixedText = std::array<char, 1024>;

int report_descriptor = -1;
FixedText report_directory;
FixedText report_advice;

// A thread_local of a shared library may allocate when a thread first reads it.
pthread_key_t thread_name_key() {
    static const pthread_key_t key = [] {
        pthread_key_t made{};
        pthread_key_create(&made, nullptr);
        return made;
    }();
    return key;
}

template <class... Values>
FixedText fixed_text(fmt::format_string<Values...> format, Values&&... values) {
    FixedText text{};
    fmt::format_to_n(text.data(), text.size() - 1, format, std::forward<Values>(values)...);
    return text;
}

void write_line(int descriptor, FixedText line) {
    const auto end = std::ranges::find(line, '\0');
    // A client id must not forge lines or control a terminal.
    std::replace_if(line.begin(), end, [](unsigned char byte) { return byte < ' '; }, '?');
    *end = '\n';
    const auto size = static_cast<std::size_t>(end - line.begin()) + 1;
    static_cast<void>(!::write(descriptor, line.data(), size));
}

void write_requests(int descriptor, bool of_this_thread) {
    for (const crash_notes::ThreadRequests& thread : crash_notes::requests()) {
        if (!thread.is_taken) continue;
        if ((pthread_equal(thread.thread, pthread_self()) != 0) != of_this_thread) continue;
        write_line(descriptor, fixed_text("last requests on {} thread, newest first:",
                                          of_this_thread ? "this" : "another"));
        for (std::size_t age = 0; age < thread.ring.size(); ++age) {
            const crash_notes::Request request = thread.newest(age);
            if (!request.api) break;
            write_line(descriptor, fixed_text("  {} version {}, client id '{}', correlation id {}",
                                              request.api, request.version,
                                              request.client_id.data(), request.correlation_id));
        }
    }
}

void write_facts(int descriptor, const FatalSignal& signal, const char* thread) {
    write_line(descriptor,
               fixed_text("pabal " PABAL_VERSION ": process {} received {} on {}", getpid(),
                          signal.name, thread ? thread : "a thread of the program"));
    if (const char* assertion = crash_notes::failed_assertion)
        write_line(descriptor, fixed_text("{}", assertion));
    write_requests(descriptor, true);
    write_requests(descriptor, false);
}

void write_stack(int descriptor) {
    std::array<void*, 48> frames{};
    write_line(descriptor, fixed_text("stack:"));
    backtrace_symbols_fd(frames.data(), backtrace(frames.data(), frames.size()), descriptor);
    if (report_advice[0]) write_line(descriptor, report_advice);
}

void write_report(const FatalSignal& signal, const char* thread) {
    const FixedText path = fixed_text("{}/pabal-crash-{}.txt", report_directory.data(), getpid());
    // The directory may be shared, so an existing file or link is left alone.
    const int flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC;
    const int file = report_directory[0] ? ::open(path.data(), flags, 0600) : -1;
    const std::array both{report_descriptor, file};
    const auto descriptors = std::span(both).first(file < 0 ? 1 : 2);
    // The stack comes last, because walking a damaged one may end the process.
    for (const int descriptor : descriptors) write_facts(descriptor, signal, thread);
    for (const int descriptor : descriptors) write_stack(descriptor);
    if (file < 0) return;
    ::close(file);
    write_line(report_descriptor, fixed_text("This report is also in {}", path.data()));
}

void on_fatal_signal(int number, siginfo_t* details, void* context) {
    const int saved_errno = errno;
    const FatalSignal& signal = *std::ranges::find(fatal_signals, number, &FatalSignal::number);
    const auto* thread = static_cast<const char*>(pthread_getspecific(thread_name_key()));
    const struct sigaction& earlier = signal.earlier;
    const bool has_handler = earlier.sa_handler != SIG_DFL;
    const bool is_fault = number != SIGABRT && details && details->si_code > 0;
    if (thread || !has_handler || !is_fault) {
        // A full pipe or the loader's lock could block the report, and keep half a broker alive.
        struct sigaction ending = {};
        struct sigaction on_alarm = {};
        ending.sa_handler = SIG_DFL;
        sigaction(SIGALRM, &ending, &on_alarm);
        const unsigned seconds_left = alarm(10);
        write_report(signal, thread);
        alarm(seconds_left);
        sigaction(SIGALRM, &on_alarm, nullptr);
    }
    errno = saved_errno;
    if (!has_handler) {
        sigaction(number, &earlier, nullptr);
        raise(number);
    } else if (earlier.sa_flags & SA_SIGINFO) {
        earlier.sa_sigaction(number, details, context);
    } else {
        earlier.sa_handler(number);
    }
}

void watch_signal(FatalSignal* signal) {
    struct sigaction action{};
    sigaction(signal->number, nullptr, &action);
    // A later handler may pass the signal on to this one, which must not pass it back.
    if (action.sa_handler == SIG_IGN || (signal->is_watched && action.sa_handler != SIG_DFL))
        return;
    signal->is_watched = true;
    signal->earlier = action;
    // The program's handler runs with the mask and flags that it has asked for.
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags |= SA_SIGINFO | SA_ONSTACK;
    sigaction(signal->number, &action, nullptr);
}

}  // namespace

void report_crashes(const CrashReporting& options) {
    report_descriptor = options.descriptor;
    report_directory = fixed_text("{}", options.directory);
    report_advice = fixed_text("{}", options.advice);
    // The first calls of these two allocate.
    void* frame = nullptr;
    backtrace(&frame, 1);
    thread_name_key();
    for (FatalSignal& signal : fatal_signals) watch_signal(&signal);
}

ReportingThread::ReportingThread(const char* name) {
    pthread_setspecific(thread_name_key(), name);
    stack_t stack{};
    stack.ss_sp = signal_stack_.data();
    stack.ss_size = signal_stack_.size();
    sigaltstack(&stack, &earlier_stack_);
}

ReportingThread::~ReportingThread() {
    sigaltstack(&earlier_stack_, nullptr);
    pthread_setspecific(thread_name_key(), nullptr);
}

}  // namespace pabal::os
