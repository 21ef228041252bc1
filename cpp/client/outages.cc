#include "client/outages.h"

#include <algorithm>
#include <tuple>

namespace pabal::client {
namespace {

// A connection attempt that has not failed yet counts after this time.
constexpr Duration slow_connection = Duration::milliseconds(500);
// Elections and restarts cause shorter outages, which are not worth a warning.
constexpr Duration long_outage = Duration::seconds(5);
// An address that has never worked is probably wrong, so a few attempts are enough.
constexpr Duration few_attempts = Duration::milliseconds(200);
constexpr Duration warning_interval = Duration::seconds(60);

std::string subject_of(BrokerId broker) {
    return broker == no_broker ? "cluster" : "broker " + std::to_string(broker.value());
}

}  // namespace

bool Outages::Outage::is_current(Instant now) const {
    return now < forgotten_at && (failed_at || now - began >= slow_connection);
}

void Outages::add_client(const std::vector<io::Address>& bootstrap, Duration longest_pause) {
    const std::lock_guard lock(mutex_);
    memory_ = longest_pause + longest_pause + Duration::seconds(1);
    for (const io::Address& address : bootstrap) {
        if (is_doubtful(address)) trusted_.push_back(address);
    }
}

void Outages::connecting(BrokerId broker, const io::Address& address, Instant now,
                         Instant deadline) {
    const std::lock_guard lock(mutex_);
    Outage* outage = outage_of(subject_of(broker), now);
    outage->is_connecting = true;
    outage->forgotten_at = deadline + memory_;
    if (outage->failed_at) return;
    outage->error = {ErrorCode::request_timed_out, "still connecting to " + io::text(address)};
    if (broker != no_broker) outage->error = with_broker(broker, address, outage->error);
}

void Outages::connected(BrokerId broker, const io::Address& address) {
    const std::lock_guard lock(mutex_);
    has_connected_ = true;
    if (is_doubtful(address)) trusted_.push_back(address);
    bool had_failed = false;
    for (const BrokerId reached : {broker, no_broker}) {
        const auto ended = outages_.extract(subject_of(reached));
        had_failed = had_failed || (ended && ended.mapped().failed_at);
    }
    if (!had_failed) return;
    ++reconnection_count_;
    events_.info("reconnected to " + io::text(address));
}

Error Outages::unreachable(BrokerId broker, const io::Address& address, Error error, Instant now) {
    const std::lock_guard lock(mutex_);
    error = with_broker(broker, address, std::move(error));
    fail(subject_of(broker), error, is_doubtful(address), now);
    return error;
}

void Outages::cluster_unreachable(const Error& error, Instant now) {
    const std::lock_guard lock(mutex_);
    fail(subject_of(no_broker), error, !has_connected_, now);
}

void Outages::note(const std::string& subject, const Error& error, Instant now) {
    const std::lock_guard lock(mutex_);
    fail(subject, error, false, now);
}

std::string Outages::explain(std::string message, Instant now) const {
    const std::lock_guard lock(mutex_);
    if (const Outage* outage = worst(now)) message += ": " + outage->error.message;
    return message;
}

std::optional<Error> Outages::of(BrokerId broker, Instant now) const {
    const std::lock_guard lock(mutex_);
    const auto found = outages_.find(subject_of(broker));
    if (found == outages_.end() || !found->second.is_current(now)) return std::nullopt;
    return found->second.error;
}

Duration Outages::age(BrokerId broker, Instant now) const {
    const std::lock_guard lock(mutex_);
    const auto found = outages_.find(subject_of(broker));
    if (found == outages_.end() || !found->second.is_current(now)) return {};
    return now - found->second.began;
}

std::optional<Error> Outages::misconfiguration(Duration limit, Instant now) const {
    const std::lock_guard lock(mutex_);
    const Outage* outage = worst(now);
    if (!outage || !outage->has_never_worked || outage->length(now) < limit) return std::nullopt;
    return outage->error;
}

std::optional<std::string> Outages::take_warning(Instant now) {
    const std::lock_guard lock(mutex_);
    const Outage* outage = now < next_warning_ ? nullptr : worst(now);
    if (!outage) return std::nullopt;
    if (outage->length(now) < (outage->has_never_worked ? few_attempts : long_outage)) {
        return std::nullopt;
    }
    next_warning_ = now + warning_interval;
    return outage->error.message;
}

Outages::Outage* Outages::outage_of(const std::string& subject, Instant now) {
    const auto found = outages_.find(subject);
    if (found != outages_.end() && now < found->second.forgotten_at) return &found->second;
    std::erase_if(outages_, [&](const auto& one) { return now >= one.second.forgotten_at; });
    Outage* outage = &outages_[subject];
    outage->began = now;
    return outage;
}

void Outages::fail(const std::string& subject, const Error& error, bool has_never_worked,
                   Instant now) {
    Outage* outage = outage_of(subject, now);
    if (!outage->failed_at) events_.info("will retry: " + error.message);
    outage->error = error;
    outage->failed_at = now;
    outage->forgotten_at = now + memory_;
    outage->is_connecting = false;
    outage->has_never_worked = has_never_worked;
}

bool Outages::is_doubtful(const io::Address& address) const {
    return std::ranges::find(trusted_, address) == trusted_.end();
}

Error Outages::with_broker(BrokerId broker, const io::Address& address, Error error) const {
    error.message = subject_of(broker) + ": " + error.message;
    if (is_doubtful(address)) {
        error.message += "; the bootstrap server has answered, but this broker advertises " +
                         io::text(address) + ": if it is running, check its advertised.listeners";
    }
    return error;
}

// The loss of the whole cluster explains all other failures, and a wrong address most of them.
const Outages::Outage* Outages::worst(Instant now) const {
    const auto rank = [](const auto& entry) {
        const auto& [subject, outage] = entry;
        return std::tuple(!outage.failed_at, subject != subject_of(no_broker),
                          !outage.has_never_worked, outage.began);
    };
    const decltype(outages_)::value_type* found = nullptr;
    for (const auto& entry : outages_) {
        if (entry.second.is_current(now) && (!found || rank(entry) < rank(*found))) found = &entry;
    }
    return found ? &found->second : nullptr;
}

}  // namespace pabal::client
