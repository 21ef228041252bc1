#include "os/poller.h"

#include <unistd.h>
#ifdef __linux__
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#else
#include <fcntl.h>
#include <sys/event.h>
#endif

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>

#include "base/assert.h"

namespace pabal::os {
namespace {

constexpr int most_events = 128;

timespec to_timespec(Duration duration) {
    constexpr std::int64_t second = 1'000'000'000;
    return {duration.to_nanoseconds() / second, duration.to_nanoseconds() % second};
}

IoError creation_error() {
    return {errno, "cannot create the event loop"};
}

}  // namespace

void Poller::remove(int descriptor, const Watcher* watcher) {
    // Closing would not be enough while the child of a fork has a copy of the descriptor.
    unregister(descriptor);
    std::erase_if(events_, [watcher](const Event& event) { return event.watcher == watcher; });
}

void Poller::deliver_event() {
    const Event event = events_.back();
    events_.pop_back();
    event.watcher->became_ready(event.ready);
}

#ifdef __linux__

namespace {

bool control(int queue, int operation, int descriptor, void* owner, std::uint32_t events) {
    epoll_event event{events, {owner}};
    return epoll_ctl(queue, operation, descriptor, &event) == 0;
}

std::uint32_t events_of(Directions watched) {
    // A failure is reported even if nothing is watched, and would keep the shard from sleeping.
    if (watched == Directions()) return EPOLLONESHOT;
    return (watched.read ? std::uint32_t{EPOLLIN} : 0) |
           (watched.write ? std::uint32_t{EPOLLOUT} : 0);
}

}  // namespace

Poller::~Poller() {
    for (const int descriptor : {queue_, wake_descriptor_, alarm_descriptor_}) {
        if (descriptor >= 0) ::close(descriptor);
    }
}

IoStatus Poller::open() {
    queue_ = epoll_create1(EPOLL_CLOEXEC);
    if (queue_ < 0) return creation_error();
    wake_descriptor_ = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (wake_descriptor_ < 0) return creation_error();
    alarm_descriptor_ = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
    if (alarm_descriptor_ < 0) return creation_error();
    // These two are reported once for each signal, so they never have to be read.
    for (int* descriptor : {&wake_descriptor_, &alarm_descriptor_}) {
        if (!control(queue_, EPOLL_CTL_ADD, *descriptor, descriptor, EPOLLIN | EPOLLET))
            return IoError{errno, "epoll cannot watch the events"};
    }
    return {};
}

bool Poller::add(int descriptor, Watcher* watcher, Directions watched) const {
    return control(queue_, EPOLL_CTL_ADD, descriptor, watcher, events_of(watched));
}

void Poller::change(int descriptor, Watcher* watcher, Directions watched) const {
    control(queue_, EPOLL_CTL_MOD, descriptor, watcher, events_of(watched));
}

void Poller::unregister(int descriptor) const {
    control(queue_, EPOLL_CTL_DEL, descriptor, nullptr, 0);
}

void Poller::collect(Instant now, Instant deadline) {
    ASSERT(!has_events(), "events are delivered before further ones are collected");
    const bool waits = now < deadline;
    // An early alarm costs one turn of the loop, while changing the alarm costs a system call.
    if (waits && deadline < alarm_) {
        alarm_ = deadline;
        const itimerspec once{{}, to_timespec(deadline - now)};
        timerfd_settime(alarm_descriptor_, 0, &once, nullptr);
    }
    std::array<epoll_event, most_events> found;
    int count = epoll_wait(queue_, found.data(), most_events, waits ? -1 : 0);
    ASSERT(count >= 0 || errno == EINTR, "no other code closes the descriptors of a shard");
    while (count > 0) {
        const epoll_event& event = found[--count];
        const auto has = [&event](std::uint32_t flag) {
            return (event.events & (flag | EPOLLERR | EPOLLHUP)) != 0;
        };
        if (event.data.ptr == &alarm_descriptor_) {
            alarm_ = Instant::never();
        } else if (event.data.ptr != &wake_descriptor_) {
            events_.push_back(
                {static_cast<Watcher*>(event.data.ptr), {has(EPOLLIN), has(EPOLLOUT)}});
        }
    }
}

void Poller::wake() const {
    eventfd_write(wake_descriptor_, 1);
}

#else

namespace {

bool control(int queue, int descriptor, int filter, int flags, void* owner = nullptr,
             int note = 0) {
    struct kevent change{};
    EV_SET(&change, descriptor, filter, flags, note, 0, owner);
    return kevent(queue, &change, 1, nullptr, 0, nullptr) == 0;
}

}  // namespace

Poller::~Poller() {
    if (queue_ >= 0) ::close(queue_);
}

IoStatus Poller::open() {
    queue_ = kqueue();
    if (queue_ < 0 || !control(queue_, 0, EVFILT_USER, EV_ADD | EV_CLEAR)) return creation_error();
    fcntl(queue_, F_SETFD, FD_CLOEXEC);
    return {};
}

bool Poller::add(int descriptor, Watcher* watcher, Directions watched) const {
    const auto set = [&](int filter, bool is_on) {
        return control(queue_, descriptor, filter, EV_ADD | (is_on ? EV_ENABLE : EV_DISABLE),
                       watcher);
    };
    return set(EVFILT_READ, watched.read) && set(EVFILT_WRITE, watched.write);
}

void Poller::change(int descriptor, Watcher* watcher, Directions watched) const {
    add(descriptor, watcher, watched);
}

void Poller::unregister(int descriptor) const {
    for (const int filter : {EVFILT_READ, EVFILT_WRITE})
        control(queue_, descriptor, filter, EV_DELETE);
}

void Poller::collect(Instant now, Instant deadline) {
    ASSERT(!has_events(), "events are delivered before further ones are collected");
    // kevent refuses very long timeouts.
    const Instant latest = now + Duration::seconds(3600);
    const timespec timeout = to_timespec(std::clamp(deadline, now, latest) - now);
    std::array<struct kevent, most_events> found;
    int count = kevent(queue_, nullptr, 0, found.data(), most_events, &timeout);
    ASSERT(count >= 0 || errno == EINTR, "no other code closes the descriptors of a shard");
    while (count > 0) {
        const struct kevent& event = found[--count];
        if (event.filter == EVFILT_USER) continue;
        events_.push_back({static_cast<Watcher*>(event.udata),
                           {event.filter == EVFILT_READ, event.filter == EVFILT_WRITE}});
    }
}

void Poller::wake() const {
    control(queue_, 0, EVFILT_USER, 0, nullptr, NOTE_TRIGGER);
}

#endif

}  // namespace pabal::os
