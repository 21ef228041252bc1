// The authentication of one connection: the TLS handshake, the SASL exchange, and its repetitions
// (KIP-368). Sets the principal of the Peer. Owned by the connection, which asks it before each
// request starts. The steps of SASL run on the first shard, while no other request of the
// connection does.
#pragma once

#include "broker/context.h"
#include "broker/listener_security.h"
#include "broker/request.h"
#include "wire/sasl_authenticate.h"
#include "wire/sasl_handshake.h"

namespace pabal::broker {

class Login {
public:
    Login(std::shared_ptr<const ListenerSecurity> listener, Peer* peer);

    // As it was when the connection was accepted.
    const ListenerSecurity& listener() const { return *listener_; }
    bool is_complete() const { return state_ == State::complete; }
    bool has_failed() const { return state_ == State::failed; }
    // Whether `frame` is a message of SASL without a request's header. Such frames follow
    // SaslHandshake version 0, and some clients begin GSSAPI with one.
    bool is_bare_message(ByteView frame) const;

    // Does the TLS handshake, if the listener has one.
    io::Task<void> begin(Context* context, io::Stream* stream);
    // Fails the login if `request` arrives in the middle of the exchange. Returns the error with
    // which the request is then answered, as in Kafka.
    Status check_order(Context* context, const RequestContext& request);
    // Whether `image` has removed the user or the delegation token that was used to log in.
    bool is_revoked(const metadata::ClusterImage& image) const;
    // Returns why the connection has to be closed instead of handling `request`; empty if not.
    std::string objection(const Context& context, const RequestContext& request) const;
    wire::SaslHandshakeResponse choose(Context* context, const std::string& mechanism, int version);
    io::Task<wire::SaslAuthenticateResponse> step(Context* context, Bytes message);
    // Returns the frame that answers a bare message; an empty rope if there is none to send.
    io::Task<Rope> bare_step(Context* context, Bytes message);

private:
    enum class State { choosing, exchanging, complete, failed };

    void begin_exchange(const std::string& name, const ListenerSecurity::Mechanism& mechanism,
                        bool is_bare);
    // Returns the lifetime of the session in milliseconds; 0 for no limit.
    std::int64_t accept(Context* context, const security::SaslStep& step);
    void fail(Context* context, std::string_view user, std::string_view reason);

    std::shared_ptr<const ListenerSecurity> listener_;
    Peer* peer_;
    State state_ = State::choosing;
    std::string mechanism_name_;
    ListenerSecurity::Mechanism mechanism_;
    bool is_bare_ = false;
    std::string token_refusal_;  // Sent to the client, which should acknowledge it.
    bool is_repeated_ = false;
    Instant expires_ = Instant::never();
    // The SCRAM credential or the token that was used, and the offset of the metadata that had it.
    std::optional<security::ScramMechanism> account_;
    std::string token_id_;
    Offset account_offset_;
};

}  // namespace pabal::broker
