#include "broker/login.h"

#include "base/big_endian.h"
#include "broker/security.h"
#include "runtime/partitions/partitions.h"
#include "security/sasl_scram.h"
#include "wire/api_table.h"

namespace pabal::broker {
namespace {

class AccountsInImage final : public security::Accounts {
public:
    explicit AccountsInImage(const metadata::ClusterImage& image) : image_(image) {}

    const security::ScramCredential* credential(std::string_view user,
                                                security::ScramMechanism mechanism) const override {
        return image_.scram_credential(user, mechanism);
    }
    const security::ScramCredential* any_credential() const override {
        if (!image_.has_scram_users()) return nullptr;
        return &image_.scram_users().begin()->second.begin()->second;
    }
    std::optional<DelegationToken> token(std::string_view id) const override {
        const auto* found = image_.delegation_token(id);
        if (!found) return std::nullopt;
        return DelegationToken{found->owner, found->expires};
    }

private:
    const metadata::ClusterImage& image_;
};

void count_login(Context* context, const Peer& peer, const char* result) {
    context->metrics
        .counter("pabal_logins_total", "Logins by TLS or SASL.",
                 {{"listener", peer.listener_name}, {"result", result}})
        .add();
}

}  // namespace

Login::Login(std::shared_ptr<const ListenerSecurity> listener, Peer* peer)
    : listener_(std::move(listener)), peer_(peer) {
    if (!listener_->mechanisms.empty()) peer->login = this;
}

io::Task<void> Login::begin(Context* context, io::Stream* stream) {
    if (!listener_->tls) co_return;
    const io::TlsOptions options{.context = listener_->tls, .now = context->clock.wall_now()};
    const Instant never = Instant::never();  // The connection limits the time.
    auto client = co_await stream->start_tls(options, never);
    if (!client.ok()) {
        state_ = State::failed;
        // Health checks connect and leave without a word.
        if (client.error().errno_value == EPROTO) fail(context, "", client.error().message);
        co_return;
    }
    context->metrics
        .counter("pabal_kernel_tls_connections_total",
                 "Connections whose responses the kernel encrypts.")
        .add(client->kernel_encrypts);
    if (peer_->login) co_return;
    const auto principal = client->subject ? listener_->principal_rules.apply(*client->subject)
                                           : security::Principal();
    if (principal) {
        accept(context, {.principal = principal});
    } else {
        fail(context, *client->subject, "no rule of ssl.principal.mapping.rules matches");
    }
}

Status Login::check_order(Context* context, const RequestContext& request) {
    const wire::ApiKey api{request.api_key};
    if (state_ != State::exchanging || api == wire::ApiKey::sasl_authenticate) return {};
    std::string reason =
        std::string(wire::find_api(api)->name) + " arrived in the middle of the login";
    // KafkaJS takes the refusal of its token for a success.
    if (!token_refusal_.empty())
        reason += ", after the client's token was refused: " + token_refusal_;
    fail(context, "", reason);
    return Error{ErrorCode::illegal_sasl_state, std::move(reason)};
}

bool Login::is_revoked(const metadata::ClusterImage& image) const {
    if (!listener_->disconnects_removed_users || image.offset() <= account_offset_) return false;
    if (account_) return !image.scram_credential(peer_->principal.name(), *account_);
    return !token_id_.empty() && !image.delegation_token(token_id_);
}

std::string Login::objection(const Context& context, const RequestContext& request) const {
    using enum wire::ApiKey;
    const wire::ApiKey api{request.api_key};
    if (is_complete()) {
        if (api == sasl_handshake) return "";
        if (request.received > expires_)
            return "the session has expired, and the client did not log in again";
        // A node that is only a controller applies no image to its shards.
        const auto* image =
            context.applied_image ? context.applied_image.get() : context.image().get();
        if (!image || !is_revoked(*image)) return "";
        return (account_ ? "" : "the token of ") + peer_->principal.text + " was removed";
    }
    if (state_ == State::choosing && (api == api_versions || api == sasl_handshake)) return "";
    if (state_ == State::exchanging && api == sasl_authenticate) return "";
    return std::string(wire::find_api(api)->name) +
           " arrived before the login; the listener uses SASL, so check the client's "
           "security.protocol";
}

wire::SaslHandshakeResponse Login::choose(Context* context, const std::string& mechanism,
                                          int version) {
    wire::SaslHandshakeResponse response;
    if (is_complete() && (expires_ == Instant::never() || version == 0)) {
        response.error_code = ErrorCode::illegal_sasl_state;
        return response;
    }
    is_repeated_ = is_complete();
    const auto current = context->security->listener(peer_->listener_name);
    for (const auto& each : current->settings.mechanisms)
        response.mechanisms.push_back(each.text("sasl.mechanism"));
    const auto found = current->mechanisms.find(mechanism);
    if (found == current->mechanisms.end() || (is_repeated_ && mechanism != mechanism_name_)) {
        response.error_code = ErrorCode::unsupported_sasl_mechanism;
        fail(context, "",
             "the client cannot use the SASL mechanism '" + mechanism.substr(0, 32) + "' here");
        return response;
    }
    begin_exchange(mechanism, found->second, version == 0);
    return response;
}

void Login::begin_exchange(const std::string& name, const ListenerSecurity::Mechanism& mechanism,
                           bool is_bare) {
    mechanism_name_ = name;
    mechanism_ = mechanism;
    is_bare_ = is_bare;
    state_ = State::exchanging;
}

io::Task<wire::SaslAuthenticateResponse> Login::step(Context* context, Bytes message) {
    const auto image = context->image();
    const WallTime now = context->clock.wall_now();
    security::SaslStep result;
    bool is_skipped = false;
    std::function<void()> work = [&] {
        // Requests that must take effect may follow a repeated login. If any follow the first
        // login, the connection has not read its end yet.
        is_skipped = !is_repeated_ && peer_->has_given_up();
        if (is_skipped) return;
        result = mechanism_.server(message.text(), AccountsInImage(*image), now);
    };
    if (security::is_quick_scram_step(mechanism_.server, message.text())) {
        work();
    } else {
        co_await context->partitions.ports().compute(work);
    }
    wire::SaslAuthenticateResponse response;
    if (is_skipped) {
        state_ = State::failed;
        response.error_code = ErrorCode::request_timed_out;
        response.error_message = "the client closed the connection before its login was checked";
        co_return response;
    }
    if (mechanism_name_ == "OAUTHBEARER") token_refusal_ = result.reply;
    if (result.needs_new_keys) context->security->want_new_keys();
    if (is_repeated_ && result.principal && result.principal->text != peer_->principal.text)
        result = security::SaslStep::refused(": a connection cannot change its user",
                                             result.principal->name());
    response.auth_bytes = Bytes::copy_of(result.reply);
    if (!result.refusal.empty()) {
        fail(context, result.user, result.refusal);
        response.error_code = ErrorCode::sasl_authentication_failed;
        response.error_message = result.refusal;
    } else if (result.principal) {
        account_offset_ = image->offset();
        response.session_lifetime_ms = accept(context, result);
    }
    co_return response;
}

bool Login::is_bare_message(ByteView frame) const {
    if (state_ != State::choosing) return state_ == State::exchanging && is_bare_;
    // Kafka 3 accepts GSSAPI without a handshake, and sarama relies on that. No API's key begins
    // with this byte.
    constexpr std::uint8_t first_byte_of_token = 0x60;
    return !frame.empty() && frame[0] == first_byte_of_token &&
           listener_->mechanisms.contains("GSSAPI");
}

io::Task<Rope> Login::bare_step(Context* context, Bytes message) {
    if (state_ == State::choosing)
        begin_exchange("GSSAPI", listener_->mechanisms.at("GSSAPI"), true);
    const auto on_first = std::bind_front(&Login::step, this);
    auto response = co_await context->siblings.call(io::first_shard, on_first, message);
    // As in Kafka, the last message of GSSAPI gets no answer, not even an empty one.
    if (has_failed() || (is_complete() && mechanism_name_ == "GSSAPI")) co_return Rope();
    Buffer length(4);
    store_big_endian(length.data(), static_cast<std::int32_t>(response.auth_bytes.size()));
    Rope frame{Bytes(std::move(length))};
    frame.append(response.auth_bytes);
    co_return frame;
}

std::int64_t Login::accept(Context* context, const security::SaslStep& step) {
    std::int64_t lifetime_ms =
        mechanism_.max_session_ms > 0 ? mechanism_.max_session_ms : INT64_MAX;
    if (step.expires)
        lifetime_ms = std::clamp<std::int64_t>(
            step.expires->milliseconds - context->clock.wall_now().milliseconds, 1, lifetime_ms);
    expires_ = context->clock.now() + Duration::milliseconds(lifetime_ms);
    peer_->principal = *step.principal;
    account_ = step.account;
    token_id_ = step.token_id;
    state_ = State::complete;
    mechanism_ = {};
    count_login(context, *peer_, is_repeated_ ? "repeated" : "accepted");
    return lifetime_ms == INT64_MAX ? 0 : lifetime_ms;
}

void Login::fail(Context* context, std::string_view user, std::string_view reason) {
    state_ = State::failed;
    count_login(context, *peer_, "refused");
    context->warn_of_client("refused a login", {{"peer", peer_->address},
                                                {"listener", peer_->listener_name},
                                                {"user", user.substr(0, 256)},
                                                {"reason", reason}});
}

}  // namespace pabal::broker
