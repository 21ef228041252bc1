// What a client has to remember about one connection besides its requests: when it has to log in
// again (KIP-368), how long the broker holds it back for a quota (KIP-219), and whether it may
// have reached the wrong node.
#pragma once

#include <functional>
#include <optional>

#include "rpc/credentials.h"
#include "rpc/denials.h"
#include "wire/sasl_authenticate.h"
#include "wire/sasl_handshake.h"

namespace pabal::rpc {

// Translates the error of a stream.
Error connection_error(const IoError& error);

// Returns whether a KDC has held up a login since `start`. The broker may have closed that
// connection meanwhile, but the next one finds the tickets. `credentials` may be null.
bool was_kdc_slow(const Credentials* credentials, Instant start);

class Session {
public:
    // The two requests of a login, as the connection sends them.
    struct Calls {
        std::function<io::Task<Result<wire::SaslHandshakeResponse>>(wire::SaslHandshakeRequest)>
            handshake;
        std::function<io::Task<Result<wire::SaslAuthenticateResponse>>(
            wire::SaslAuthenticateRequest)>
            authenticate;

        template <class Link>
        static Calls of(Link* link, Instant deadline) {
            return {[=](auto request) {
                        return link->template call<wire::SaslHandshakeResponse>(std::move(request),
                                                                                deadline);
                    },
                    [=](auto request) {
                        return link->template call<wire::SaslAuthenticateResponse>(
                            std::move(request), deadline);
                    }};
        }
    };

    // `peer` is the IP address to which `address` has led. `credentials` may be null.
    Session(const io::Ports* ports, io::Address address, std::string peer,
            std::shared_ptr<Credentials> credentials)
        : ports_(ports),
          address_(std::move(address)),
          peer_(std::move(peer)),
          credentials_(std::move(credentials)) {}

    bool uses_sasl() const { return credentials_ && !credentials_->profile()->mechanism.empty(); }
    // Error: policy_violation, if the credentials are read-only and `api` can change the cluster.
    Status check_allowed(wire::ApiKey api) const;
    io::Task<Status> log_in(Calls calls, Instant deadline);
    bool should_log_in_again() const {
        return renew_at_ != Instant::never() && renew_at_ <= ports_->clock.now();
    }
    // A listener with SASL just closes the connection of a client that does not log in. If `error`
    // may mean that, asks the listener for its mechanisms and returns a better error.
    io::Task<Error> explain(Error error, Instant deadline);

    template <class Response>
    void received(const Response& response) {
        constexpr bool is_versions = requires { response.api_keys; };
        if (!is_versions || response_count_ == 0) ++response_count_;
        if (denials_) denials_->count(response);
        if constexpr (is_listing<Response>) has_listed_ = true;
        if constexpr (requires { response.throttle_time_ms; }) {
            if (response.throttle_time_ms > 0)
                throttled_until_ =
                    ports_->clock.now() + Duration::milliseconds(response.throttle_time_ms);
        }
    }
    Instant throttled_until() const { return throttled_until_; }

    // Notes that a certain node is expected, and that the peer has not confirmed its id.
    void doubt_node() {
        denials_.emplace();
        doubted_at_ = ports_->clock.now();
    }
    // Returns true if an owner that can see no denials should reconnect.
    bool has_long_been_in_doubt() const {
        return denials_ && ports_->clock.now() - doubted_at_ > unconfirmed_lifetime;
    }
    // Returns true if the owner should reconnect, once no request is in flight.
    bool may_be_misdirected() const {
        return (denials_ && denials_->are_too_many()) || (has_listed_ && has_long_been_in_doubt());
    }

private:
    static constexpr Duration unconfirmed_lifetime = Duration::seconds(30);

    struct Attempt {
        std::string mechanism;
        bool is_repeated = false;
        std::string failed;  // The start of each error message.
    };

    // Sends the requests of a login.
    io::Task<Status> exchange(Calls calls, security::SaslClient client, Attempt attempt);

    const io::Ports* ports_;
    io::Address address_;
    std::string peer_;
    std::shared_ptr<Credentials> credentials_;
    Instant renew_at_ = Instant::never();
    Instant throttled_until_;
    std::uint64_t response_count_ = 0;  // ApiVersions counts only once.
    std::optional<Denials> denials_;
    Instant doubted_at_;
    bool has_listed_ = false;
};

}  // namespace pabal::rpc
