#include "kerberos/client.h"

#include "kerberos/mechanism.h"

namespace pabal::kerberos {
namespace {

// While the kept tickets may still be valid, a login waits at most this long for new ones, and the
// logins within the pause do not ask the KDC again.
constexpr Duration renewal_patience = Duration::seconds(2);
constexpr Duration renewal_interval = Duration::seconds(30);
// Bounds the threads that a dead KDC can tie up, for each broker.
constexpr std::size_t most_abandoned_calls = 4;

Error silent_kdc() {
    return {ErrorCode::network_exception, "the KDC has not answered in time"};
}

template <class Value>
bool is_unanswered(const Result<Value>& result) {
    return !result.ok() && result.error().code == ErrorCode::network_exception;
}

}  // namespace

Result<std::shared_ptr<Client>> Client::make(const security::Settings& settings,
                                             const security::Settings& jaas) {
    if (settings.has("sasl.username") || settings.has("sasl.password"))
        return security::invalid_setting(
            "GSSAPI takes no username or password: give sasl.kerberos.keytab, run kinit, or choose "
            "another sasl.mechanism");
    PABAL_TRY_ASSIGN(Identity identity, Identity::read(settings, jaas));
    if (const Status usable = check_usable(identity); !usable.ok())
        return security::invalid_setting(usable.error().message);
    return std::make_shared<Client>(std::move(identity));
}

io::Task<Result<Client::Exchange>> Client::begin(const io::Ports* ports, std::string host,
                                                 Instant deadline) {
    if (!identity_.host.empty()) host = identity_.host;
    const Instant now = ports->clock.now();
    std::unique_lock lock(mutex_);
    const Kept kept = kept_;
    const bool is_due = now >= renew_at_;
    if (is_due) renew_at_ = now + renewal_interval;
    lock.unlock();

    std::string renewal_refusal;
    if (kept && is_due) {
        const Duration half_left = Duration::nanoseconds((deadline - now).to_nanoseconds() / 2);
        const Instant limit = now + std::min(renewal_patience, half_left);
        auto renewed = co_await begin_with(ports, nullptr, host, limit);
        if (renewed.ok()) co_return renewed;
        if (!is_unanswered(renewed)) renewal_refusal = renewed.error().message;
    }
    if (kept) {
        auto exchange = co_await begin_with(ports, kept, host, deadline);
        if (exchange.ok()) exchange->renewal_refusal = renewal_refusal;
        // Kept tickets can expire early, for example while a laptop sleeps.
        if (exchange.ok() || is_unanswered(exchange)) co_return exchange;
    }
    co_return co_await begin_with(ports, nullptr, host, deadline);
}

void Client::renew_next_time() {
    const std::lock_guard lock(mutex_);
    renew_at_ = Instant();
}

io::Task<Result<Client::Exchange>> Client::begin_with(const io::Ports* ports, Kept kept,
                                                      std::string host, Instant deadline) {
    // Renewals that hang must not keep out the logins with kept tickets, which may need no KDC.
    const CallKind kind(host, kept != nullptr);
    std::unique_lock lock(mutex_);
    std::erase_if(abandoned_, [](const auto& call) { return call.second.expired(); });
    if (abandoned_.count(kind) >= most_abandoned_calls) co_return silent_kdc();
    lock.unlock();

    const auto result = std::make_shared<Result<Exchange>>(Error());
    std::function<void()> call = [self = shared_from_this(), result, kept, host,
                                  now = ports->clock.now()] {
        *result = self->first_step(kept, host, now);
    };
    const IoStatus ended = co_await ports->network.call_library(std::move(call), deadline);
    if (ended.ok()) co_return std::move(*result);
    if (ended.error().errno_value != ETIMEDOUT)
        co_return Error{ErrorCode::network_exception, ended.error().message};
    lock.lock();
    abandoned_.emplace(kind, result);
    co_return silent_kdc();
}

// New tickets are kept even if the login has given up, so that its next attempt finds them.
Result<Client::Exchange> Client::first_step(Kept kept, const std::string& host, Instant now) {
    PABAL_TRY_ASSIGN(const Tickets tickets, kept ? *kept : Tickets::of(identity_));
    PABAL_TRY_ASSIGN(security::SaslClient sasl, find_service(tickets, host));
    if (!kept && identity_.keytab) {
        const std::lock_guard lock(mutex_);
        kept_ = std::make_shared<const Tickets>(tickets);
        renew_at_ = now + Duration::milliseconds(tickets.lifetime.to_milliseconds() / 2);
    }
    return Exchange{std::move(sasl), kept != nullptr, {}};
}

// Java's clients mostly take the host name as it is given, while librdkafka lets krb5.conf resolve
// it in DNS. Realms are set up for either, so both are tried, starting with the one that last
// worked.
Result<security::SaslClient> Client::find_service(const Tickets& tickets, const std::string& host) {
    const auto attempt = [&](bool is_alias) -> Result<security::SaslClient> {
        using enum Handshake::HostName;
        PABAL_TRY_ASSIGN(Handshake handshake,
                         Handshake::of_client(tickets, identity_.service, host,
                                              is_alias ? canonical : as_given));
        return gssapi_client(std::move(handshake));
    };
    std::unique_lock lock(mutex_);
    const bool was_alias = aliases_.contains(host);
    lock.unlock();
    auto first = attempt(was_alias);
    if (first.ok() || is_unanswered(first)) return first;
    auto second = attempt(!was_alias);
    if (is_unanswered(second)) return second;
    if (!second.ok()) return first;
    lock.lock();
    if (aliases_.erase(host) == 0) aliases_.insert(host);
    return second;
}

}  // namespace pabal::kerberos
