#include "client/dialer.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/retry.h"
#include "rpc/identity.h"

namespace pabal::client {
namespace {

// Leaves time for TCP to repeat a lost SYN once.
constexpr Duration quick_attempt = Duration::milliseconds(1200);
constexpr Duration brief_attempt = Duration::seconds(2);

}  // namespace

io::Task<Dialer::Opened> Dialer::dial(Attempt attempt) {
    bool was_cut_short = false;
    auto opened = co_await open(attempt, &was_cut_short);
    if (opened.ok() || closed_) co_return opened;
    Error error = opened.error();
    if (error.code == ErrorCode::inconsistent_cluster_id)
        error.code = ErrorCode::broker_not_available;
    if (!was_cut_short)
        co_return options_.outages->unreachable(attempt.broker, attempt.address, error, now());
    // It is too early to blame advertised.listeners.
    const std::string subject = fmt::format("broker {}", attempt.broker.value());
    error.message = subject + ": " + error.message;
    options_.outages->note(subject, error, now());
    co_return error;
}

io::Task<Dialer::Opened> Dialer::dial_any(std::vector<io::Address> addresses, Instant deadline,
                                          bool learns_cluster, bool trusts_bootstrap) {
    Attempt attempt{{}, deadline};
    attempt.learns_cluster = learns_cluster;
    for (bool is_first = true;; is_first = false) {
        Round round;
        round.is_quick = is_first;
        round.trusts_bootstrap = trusts_bootstrap;
        auto opened = co_await try_each(&addresses, attempt, &round);
        if (opened.ok() && !round.foreign.empty())
            options_.outages->events().warn(
                io::text(round.foreign.front()) +
                " leads to another cluster; this client stays with its own, which still answers");
        if (opened.ok() || closed_) co_return opened;
        if (!round.followed) round.followed = follow(round.foreign);
        const bool has_moved = round.followed.has_value();
        if (round.followed) addresses.assign(1, *round.followed);
        if (is_first && now() < deadline && (has_moved || round.was_cut_short)) continue;
        Error error = opened.error();
        if (!has_moved && !round.foreign.empty())
            error.message += fmt::format("; a client follows a name to another cluster after {} s",
                                         HomeCluster::replacement_delay.to_milliseconds() / 1000);
        options_.outages->cluster_unreachable(error, now());
        co_return error;
    }
}

io::Task<Dialer::Opened> Dialer::try_each(const std::vector<io::Address>* addresses,
                                          Attempt attempt, Round* round) {
    const Instant deadline = attempt.deadline;
    std::string failures;
    std::optional<Error> refused_login;
    ErrorCode code = ErrorCode::broker_not_available;
    for (const io::Address& address : *addresses) {
        const bool is_last = &address == &addresses->back();
        attempt.address = address;
        attempt.deadline = share_of_time(now(), deadline, is_last);
        attempt.is_quick = attempt.is_brief = round->is_quick && addresses->size() > 1;
        auto opened = co_await open(attempt, &round->was_cut_short);
        if (opened.ok()) co_return opened;
        const Error error = opened.error();
        if (rpc::is_login_failure(error.code)) {
            refused_login = error;
            // After a first contact, it may be a server of another cluster that refuses.
            if (!options_.home->id()) break;
        }
        if (error.code == ErrorCode::unsupported_version) code = error.code;
        if (error.code == ErrorCode::inconsistent_cluster_id &&
            std::ranges::count(options_.bootstrap, address) > 0)
            round->foreign.push_back(address);
        failures += (failures.empty() ? "" : "; ") + error.message;
        if (round->trusts_bootstrap && round->foreign.size() == options_.bootstrap.size())
            round->followed = follow(round->foreign);
        if (round->followed) break;
    }
    if (refused_login) {
        *round = Round();  // No further round follows.
        co_return *refused_login;
    }
    if (failures.ends_with("localhost:9092: connection refused"))  // The default address.
        failures += "; to start a broker there, run `pabal cluster up`";
    co_return Error{code, "cannot connect to any broker: " + failures};
}

// A broker gets as long as its outage has lasted, so one that is only slow gets ever more time.
// `dial_any` has a second round for that.
Instant Dialer::brief_end(BrokerId broker) const {
    if (broker == no_broker) return now() + brief_attempt;
    return now() + std::max(brief_attempt, options_.outages->age(broker, now()));
}

io::Task<Dialer::Opened> Dialer::open(Attempt attempt, bool* was_cut_short) {
    for (bool is_first = true; !closed_; is_first = false) {
        const Instant began = now();
        const Instant limit = std::min(attempt.deadline, began + options_.timeout);
        const Instant open_by =
            attempt.is_brief ? std::min(limit, brief_end(attempt.broker)) : limit;
        const Instant reach_by = attempt.is_quick ? now() + quick_attempt : Instant::never();
        options_.outages->connecting(attempt.broker, attempt.address, now(), open_by);
        auto opened = co_await rpc::Connection::open(ports_, attempt.address, options_.client_id,
                                                     open_by, options_.credentials, reach_by);
        if (!opened.ok()) {
            // The broker is not to blame, and the next connection may find the tickets.
            if (is_unreachable(opened.error().code) &&
                rpc::was_kdc_slow(options_.credentials.get(), began)) {
                if (is_first && now() < limit) continue;
                if (attempt.broker == no_broker)
                    options_.outages->cluster_unreachable(opened.error(), now());
                *was_cut_short = true;
            }
            const bool is_unconnected = opened.error().code == ErrorCode::broker_not_available;
            if (is_unconnected ? now() >= reach_by : (now() >= open_by && open_by < limit))
                *was_cut_short = true;
            co_return opened;
        }
        const Status verified = co_await verify(opened->get(), attempt);
        if (verified.ok()) {
            options_.outages->connected(attempt.broker, attempt.address);
            co_return opened;
        }
        // The caller did not ask for the check, so one lost response must not fail its call.
        if (!is_first || verified.error().code != ErrorCode::network_exception)
            co_return verified.error();
    }
    co_return Error{ErrorCode::network_exception, "the client is closed"};
}

io::Task<Status> Dialer::verify(rpc::Connection* connection, Attempt attempt) {
    HomeCluster* home = options_.home.get();
    const std::optional<std::string> cluster_id = home->id();
    if (cluster_id ? cluster_id->empty() : !attempt.learns_cluster) {
        if (attempt.broker != no_broker) connection->doubt_node();
        co_return Status();
    }
    const rpc::Identity expected{cluster_id.value_or(""), attempt.broker};
    const Instant deadline = std::min(attempt.deadline, now() + options_.timeout);
    auto reached = co_await rpc::identify(connection, expected, deadline);
    if (!reached.ok()) co_return reached.error();
    Status admitted = home->admit(attempt.address, reached->cluster_id, now());
    if (!admitted.ok()) co_return admitted;
    if (reached->node == rpc::ReachedBroker::Node::expected)
        home->confirm(attempt.broker, attempt.address);
    if (reached->node != rpc::ReachedBroker::Node::other) co_return Status();
    const Error mismatch = rpc::other_broker(attempt.address, attempt.broker);
    if (home->was_confirmed(attempt.broker, attempt.address)) co_return mismatch;
    // A proxy may translate the ids, and one port forward may stand for all brokers.
    options_.outages->events().warn(mismatch.message +
                                    "; unless it is a proxy, check DNS and advertised.listeners");
    co_return Status();
}

std::optional<io::Address> Dialer::follow(const std::vector<io::Address>& foreign) {
    const std::string former = options_.home->id().value_or("");
    for (const io::Address& address : foreign) {
        if (!options_.home->follow(address, now())) continue;
        options_.outages->events().warn(
            fmt::format("following {} from cluster {} to its replacement, cluster {}",
                        io::text(address), former, options_.home->id().value_or("")));
        return address;
    }
    return std::nullopt;
}

}  // namespace pabal::client
