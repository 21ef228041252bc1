#include "os/tls_session.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string_view>

#include "os/socket.h"
#include "os/system_error.h"
#include "security/certificate.h"
#include "security/openssl.h"
#include "security/tls_context.h"

namespace pabal::os {
namespace {

// After this many bytes, the socket probably has more, and asking it costs less than a wait.
constexpr std::size_t long_read_bytes = 4096;

// Returns an output of OpenSSL that appends to `into`.
BIO* appending_to(std::string* into) {
    static BIO_METHOD* const method = [] {
        BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "string");
        BIO_meth_set_write(made, [](BIO* self, const char* data, int size) {
            static_cast<std::string*>(BIO_get_data(self))
                ->append(data, static_cast<std::size_t>(size));
            return size;
        });
        BIO_meth_set_ctrl(
            made, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH; });
        return made;
    }();
    BIO* output = BIO_new(method);
    BIO_set_data(output, into);
    BIO_set_init(output, 1);
    return output;
}

// OpenSSL drops a certificate that it refuses, but the error should name it.
int note_refused_subject(int accepted, X509_STORE_CTX* check) {
    const X509* certificate = X509_STORE_CTX_get_current_cert(check);
    if (accepted || !certificate) return accepted;
    auto* ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    *static_cast<std::string*>(SSL_get_app_data(ssl)) = security::subject_of(certificate);
    return 0;
}

// Returns whether the peer has closed its side, even if some of its bytes are still unread.
bool has_hung_up(int descriptor) {
#ifdef POLLRDHUP
    constexpr short hung_up = POLLRDHUP;
#else
    constexpr short hung_up = POLLHUP;
#endif
    pollfd watched{descriptor, POLLIN | hung_up, 0};
    return ::poll(&watched, 1, 0) == 1 && (watched.revents & hung_up) != 0;
}

// Asks the kernel for its TLS layer, and returns whether the socket then has it. That the request
// succeeds proves nothing: gVisor accepts all options of kernel TLS, and goes on in plain text.
bool attach_kernel_tls([[maybe_unused]] int descriptor) {
#ifdef TCP_ULP
    constexpr std::string_view layer = "tls";
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_ULP, layer.data(), layer.size());
    std::array<char, 16> attached{};
    socklen_t size = attached.size() - 1;
    return ::getsockopt(descriptor, IPPROTO_TCP, TCP_ULP, attached.data(), &size) == 0 &&
           attached.data() == layer;
#else
    return false;
#endif
}

}  // namespace

TlsSession::TlsSession(int descriptor, io::TlsOptions options)
    : descriptor_(descriptor),
      options_(std::move(options)),
      ssl_(SSL_new(options_.context->openssl.get())) {
    ASSERT(ssl_, "there is memory for a TLS session");
    SSL_set_fd(ssl_, descriptor);
    // The system's openssl.cnf may have set the option too.
    SSL_clear_options(ssl_, SSL_OP_ENABLE_KTLS);
    if (attach_kernel_tls(descriptor)) SSL_set_options(ssl_, SSL_OP_ENABLE_KTLS);
    SSL_set_app_data(ssl_, &refused_subject_);
    SSL_set_msg_callback_arg(ssl_, this);
    SSL_set_msg_callback(ssl_,
                         [](int is_own, int, int type, const void*, std::size_t, SSL*, void* self) {
                             if (!is_own && type == SSL3_RT_HANDSHAKE)
                                 static_cast<TlsSession*>(self)->count_handshake_message();
                         });
    SSL_set_verify(ssl_, SSL_get_verify_mode(ssl_), note_refused_subject);
    X509_VERIFY_PARAM* checks = SSL_get0_param(ssl_);
    if (options_.now) X509_VERIFY_PARAM_set_time(checks, options_.now->milliseconds / 1000);
    if (is_server()) {
        SSL_set_accept_state(ssl_);
        return;
    }
    SSL_set_connect_state(ssl_);
    const char* host = options_.host.empty() ? "localhost" : options_.host.c_str();
    const bool is_address = X509_VERIFY_PARAM_set1_ip_asc(checks, host) == 1;
    if (!is_address) SSL_set_tlsext_host_name(ssl_, host);
    if (!options_.context->checks_host) {
        X509_VERIFY_PARAM_set1_ip(checks, nullptr, 0);
    } else if (!is_address) {
        X509_VERIFY_PARAM_set1_host(checks, host, 0);
    }
}

TlsSession::~TlsSession() {
    SSL_free(ssl_);
}

bool TlsSession::is_server() const {
    return options_.context->role == security::TlsRole::server;
}

// OpenSSL handles key updates without returning, so an endless series would occupy the shard.
// Taking the socket away makes the read fail.
void TlsSession::count_handshake_message() {
    const std::uint64_t mebibytes =
        (BIO_number_read(SSL_get_rbio(ssl_)) + BIO_number_written(SSL_get_wbio(ssl_))) >> 20;
    if (++handshake_message_count_ > 64 + mebibytes / 16)
        BIO_set_fd(SSL_get_rbio(ssl_), -1, BIO_NOCLOSE);
}

// Answers plain text with a TLS alert, by which Kafka's clients recognize their mistake.
IoStatus TlsSession::require_client_hello() {
    constexpr std::uint8_t unexpected_message[] = {
        SSL3_RT_ALERT, 3, 3, 0, 2, SSL3_AL_FATAL, SSL3_AD_UNEXPECTED_MESSAGE};
    std::uint8_t first = SSL3_RT_HANDSHAKE;
    ::recv(descriptor_, &first, 1, MSG_PEEK);
    if (first == SSL3_RT_HANDSHAKE) return {};
    ::send(descriptor_, unexpected_message, sizeof unexpected_message, 0);
    return IoError{EPROTO,
                   "the client sent plain text to a listener with TLS; set its security.protocol "
                   "to SSL or SASL_SSL"};
}

bool TlsSession::has_begun() const {
    return BIO_number_written(SSL_get_wbio(ssl_)) > 0;
}

IoResult<std::optional<Direction>> TlsSession::shake_hands() {
    if (is_server() && BIO_number_read(SSL_get_rbio(ssl_)) == 0) PABAL_TRY(require_client_hello());
    // A client needs the server's first answer to send requests. Later, some may precede its close.
    if (is_server() && !has_begun() && has_hung_up(descriptor_))
        return IoError{ECONNRESET, describe(ECONNRESET)};
    ERR_clear_error();
    const int kind = SSL_get_error(ssl_, SSL_do_handshake(ssl_));
    if (kind == SSL_ERROR_WANT_READ) return std::optional(Direction::read);
    if (kind == SSL_ERROR_WANT_WRITE) return std::optional(Direction::write);
    if (kind != SSL_ERROR_NONE) return failure(kind);
    kernel_encrypts_ = BIO_get_ktls_send(SSL_get_wbio(ssl_));
    if (!kernel_encrypts_) SSL_set0_wbio(ssl_, appending_to(&encrypted_));
    return std::optional<Direction>();
}

io::TlsPeer TlsSession::peer() const {
    io::TlsPeer described{.kernel_encrypts = kernel_encrypts_};
    if (const X509* certificate = SSL_get0_peer_certificate(ssl_))
        described.subject = security::subject_of(certificate);
    return described;
}

bool TlsSession::has_input() const {
    return ended_ || failure_ || (!needs_bytes_ && SSL_has_pending(ssl_));
}

bool TlsSession::may_hold_input() const {
    return SSL_has_pending(ssl_) || BIO_get_ktls_recv(SSL_get_rbio(ssl_));
}

IoResult<io::ReadSome> TlsSession::read(MutableByteView into) {
    std::size_t filled = 0;
    ERR_clear_error();
    while (filled < into.size() && !ended_ && !failure_) {
        std::size_t count = 0;
        const int result = SSL_read_ex(ssl_, into.data() + filled, into.size() - filled, &count);
        const int kind = SSL_get_error(ssl_, result);
        filled += count;
        needs_bytes_ = kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE;
        ended_ = kind == SSL_ERROR_ZERO_RETURN;
        if (result != 1 && !needs_bytes_ && !ended_) failure_ = failure(kind);
        if (needs_bytes_ || (filled < long_read_bytes && !has_input())) break;
    }
    if (filled == 0 && failure_) return *failure_;
    return io::ReadSome{filled, filled == 0 && ended_};
}

IoStatus TlsSession::encrypt(ByteView plain) {
    if (failure_) return *failure_;
    constexpr std::size_t record_overhead = 128;
    encrypted_.reserve(plain.size() +
                       (plain.size() / SSL3_RT_MAX_PLAIN_LENGTH + 1) * record_overhead);
    std::size_t count = 0;
    if (SSL_write_ex(ssl_, plain.data(), plain.size(), &count) == 1) return {};
    return IoError{EPIPE, "TLS failed: " + security::take_openssl_error()};
}

void TlsSession::sent(std::size_t count) {
    sent_bytes_ += count;
    if (sent_bytes_ < encrypted_.size()) return;
    std::string().swap(encrypted_);  // An idle connection holds no buffer.
    sent_bytes_ = 0;
}

void TlsSession::close() {
    if (failure_ || !unsent().empty()) return;
    SSL_shutdown(ssl_);
    ERR_clear_error();
    ::send(descriptor_, unsent().data(), unsent().size(), 0);
}

IoError TlsSession::failure(int kind) {
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const std::string text = security::take_openssl_error();
    if (kind != SSL_ERROR_SSL) {
        if (is_server() || BIO_number_read(SSL_get_rbio(ssl_)) > 0)
            return {ECONNRESET, describe(ECONNRESET)};
        return {ENOMSG,
                "the connection was closed without an answer; the listener may not use TLS, so "
                "check security.protocol"};
    }
    switch (reason) {
        case SSL_R_CERTIFICATE_VERIFY_FAILED:
            return {EPROTO, "its certificate " + refused_subject_ + " " + certificate_problem()};
        case SSL_R_WRONG_VERSION_NUMBER:
        case SSL_R_PACKET_LENGTH_TOO_LONG:
            return {EPROTO, "it does not use TLS; check the port and security.protocol"};
        case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
            return {EPROTO, "it has no certificate, but ssl.client.auth requires one"};
        case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
            return {EPROTO, "it requires a client certificate; set ssl.keystore.location"};
        // OpenSSL 3 and 4 have different names for the reasons of these three alerts.
        case SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_EXPIRED:
        case SSL_AD_REASON_OFFSET + SSL_AD_BAD_CERTIFICATE:
        case SSL_AD_REASON_OFFSET + SSL_AD_CERTIFICATE_UNKNOWN:
        case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
            if (options_.context->subject.empty())
                return {EPROTO, "it requires a client certificate: " + text};
            return {EPROTO,
                    "it refused the certificate " + options_.context->subject + ": " + text};
        default: return {SSL_get0_verified_chain(ssl_) ? ECONNABORTED : EPROTO, text};
    }
}

std::string TlsSession::certificate_problem() const {
    switch (const long result = SSL_get_verify_result(ssl_)) {
        case X509_V_ERR_CERT_HAS_EXPIRED: return "has expired";
        case X509_V_ERR_CERT_NOT_YET_VALID: return "is not valid yet";
        case X509_V_ERR_HOSTNAME_MISMATCH:
        case X509_V_ERR_IP_ADDRESS_MISMATCH: return "is not valid for the host " + options_.host;
        case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
            return "is self-signed and not in the trust store";
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
        case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
            return "is from an authority that is not in the trust store";
        default: return std::string("is not trusted: ") + X509_verify_cert_error_string(result);
    }
}

}  // namespace pabal::os
