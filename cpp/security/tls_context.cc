#include "security/tls_context.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <ctime>

#include "security/certificate.h"
#include "security/key_store.h"
#include "security/openssl.h"
#include "security/supported.h"
#include "security/text.h"

namespace pabal::security {
namespace {

WallTime wall_time_of(const ASN1_TIME* moment) {
    std::tm parts{};
    ASN1_TIME_to_tm(moment, &parts);
    return {timegm(&parts) * std::int64_t{1000}};
}

Status use_key(SSL_CTX* context, const KeyStore& store) {
    if (store.key.empty()) return invalid_setting("there is no private key");
    if (store.chain.empty()) return invalid_setting("the private key has no certificate");
    for (const std::string& der : store.chain) {
        const OwnedCertificate each(from_der(d2i_X509, der));
        if (!each) return invalid_setting("a certificate is malformed");
        const bool is_own = &der == &store.chain.front();
        if (!(is_own ? SSL_CTX_use_certificate(context, each.get())
                     : SSL_CTX_add1_chain_cert(context, each.get())))
            return invalid_setting("the certificate " + subject_of(each.get()) +
                                   " is refused: " + take_openssl_error());
    }
    const OwnedKey key(from_der(d2i_AutoPrivateKey, store.key));
    const std::string subject = subject_of(SSL_CTX_get0_certificate(context));
    if (!key || !SSL_CTX_use_PrivateKey(context, key.get()) || !SSL_CTX_check_private_key(context))
        return invalid_setting("the private key does not belong to the certificate " + subject);
    return {};
}

Status use_trusted(SSL_CTX* context, const KeyStore& store) {
    // Clients choose their certificate by the names of the authorities, if those fit a message.
    constexpr std::size_t most_named = 64;
    if (store.trusted.empty()) return invalid_setting("there is no certificate");
    for (const std::string& der : store.trusted) {
        const OwnedCertificate each(from_der(d2i_X509, der));
        if (!each) return invalid_setting("a certificate is malformed");
        X509_STORE_add_cert(SSL_CTX_get_cert_store(context), each.get());
        if (store.trusted.size() <= most_named) SSL_CTX_add_client_CA(context, each.get());
    }
    // As in Java, a trusted certificate need not be a root.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
    return {};
}

// `name` is ssl.keystore or ssl.truststore. Returns false if the settings have no such store.
Result<bool> load_store(SSL_CTX* context, const Settings& settings, const std::string& name) {
    const bool is_own = name == "ssl.keystore";
    const std::string type = settings.text(name + ".type", "PEM");
    if (std::ranges::count(key_store_types, to_upper(type)) == 0)
        return invalid_setting(name + ".type is " + type + "; expected PEM, PKCS12 or JKS");
    std::string source = name + (is_own ? ".key" : ".certificates");
    std::string content = settings.text(source) + settings.text(name + ".certificate.chain");
    if (content.empty()) {
        const auto file = settings.files.find(name + ".location");
        if (file == settings.files.end()) return false;
        source = file->first + " " + settings.text(file->first);
        content = file->second;
    }
    const std::string password = settings.text(name + ".password");
    std::optional<std::string> key_password;
    if (is_own) key_password = settings.text("ssl.key.password", password);
    const auto store = read_key_store(content, password, key_password);
    const Status used =
        store.ok() ? (is_own ? use_key : use_trusted)(context, *store) : store.error();
    ERR_clear_error();
    if (!used.ok()) return invalid_setting(source + ": " + used.error().message);
    return true;
}

Status choose_ciphers(SSL_CTX* context, const Settings& settings) {
    const auto protocols = settings.list("ssl.enabled.protocols");
    bool tls12 = protocols.empty() || contains(protocols, "TLSv1.2");
    bool tls13 = protocols.empty() || contains(protocols, "TLSv1.3");
    if (!tls12 && !tls13)
        return invalid_setting("ssl.enabled.protocols must contain TLSv1.2 or TLSv1.3");
    if (settings.has("ssl.cipher.suites")) {
        std::string of_tls12, of_tls13;
        for (const std::string& name : settings.list("ssl.cipher.suites")) {
            const std::string known = OPENSSL_cipher_name(name.c_str());
            const std::string suite = known == "(NONE)" ? name : known;
            (known.starts_with("TLS_") ? of_tls13 : of_tls12) += suite + ":";
        }
        tls12 = tls12 && !of_tls12.empty() && SSL_CTX_set_cipher_list(context, of_tls12.c_str());
        tls13 = tls13 && !of_tls13.empty() && SSL_CTX_set_ciphersuites(context, of_tls13.c_str());
        ERR_clear_error();
        if (!tls12 && !tls13)
            return invalid_setting(
                "ssl.cipher.suites has no suite that OpenSSL offers for ssl.enabled.protocols");
    }
    SSL_CTX_set_min_proto_version(context, tls12 ? TLS1_2_VERSION : TLS1_3_VERSION);
    SSL_CTX_set_max_proto_version(context, tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    return {};
}

WallTime expiry_of(const X509* certificate) {
    return wall_time_of(X509_get0_notAfter(certificate));
}

// Follows the issuers through both stores. Of a renewed authority, the newest certificate counts.
WallTime expiry_of_chain(SSL_CTX* context) {
    std::vector<X509*> issuers = trusted_by(context);
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int index = 0; index < sk_X509_num(chain); ++index)
        issuers.push_back(sk_X509_value(chain, index));
    std::ranges::sort(issuers, std::greater(), expiry_of);

    X509* last = SSL_CTX_get0_certificate(context);
    WallTime expiry = expiry_of(last);
    const auto issued = [&last](X509* by) { return X509_check_issued(by, last) == X509_V_OK; };
    // The bound ends a circle of authorities that have signed each other.
    for (std::size_t depth = 0; depth < issuers.size() && !issued(last); ++depth) {
        const auto issuer = std::ranges::find_if(issuers, issued);
        if (issuer == issuers.end()) break;
        last = *issuer;
        expiry = std::min(expiry, expiry_of(last));
    }
    return expiry;
}

int verify_mode(TlsRole role, const Settings& settings) {
    if (role == TlsRole::client)
        return settings.boolean("enable.ssl.certificate.verification", true) ? SSL_VERIFY_PEER
                                                                             : SSL_VERIFY_NONE;
    const std::string wanted = settings.text("ssl.client.auth", "none");
    if (wanted == "none") return SSL_VERIFY_NONE;
    return SSL_VERIFY_PEER | (wanted == "requested" ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT);
}

}  // namespace

Result<std::shared_ptr<const TlsContext>> TlsContext::make(TlsRole role, const Settings& settings) {
    TlsContext made{{SSL_CTX_new(TLS_method()), SSL_CTX_free}, role};
    SSL_CTX* const context = made.openssl.get();
    if (!context) return invalid_setting("OpenSSL offers no TLS: " + take_openssl_error());
    // Kafka's frames have a length, so a missing close_notify hides nothing. Sessions are not
    // resumed, so that every connection is checked against the current certificates.
    SSL_CTX_set_options(context,
                        SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_verify(context, verify_mode(role, settings), nullptr);
    PABAL_TRY(choose_ciphers(context, settings));
    made.checks_host = !contains(
        {"", "none"}, to_lower(settings.text("ssl.endpoint.identification.algorithm", "https")));

    PABAL_TRY_ASSIGN(const bool has_key, load_store(context, settings, "ssl.keystore"));
    if (has_key) {
        const X509* own = SSL_CTX_get0_certificate(context);
        made.subject = subject_of(own);
        made.valid_from = wall_time_of(X509_get0_notBefore(own));
        made.valid_until = expiry_of(own);
    } else if (role == TlsRole::server) {
        return invalid_setting(
            "TLS needs a key: set ssl.keystore.location, or ssl.keystore.key and "
            "ssl.keystore.certificate.chain");
    }
    PABAL_TRY_ASSIGN(const bool has_trusted, load_store(context, settings, "ssl.truststore"));
    if (has_key) made.chain_valid_until = expiry_of_chain(context);
    for (const X509* each : trusted_by(context)) {
        WallTime& until = made.trusted_until[subject_of(each)];
        until = std::max(until, expiry_of(each));
    }
    if (!has_trusted && verify_mode(role, settings) != SSL_VERIFY_NONE)
        SSL_CTX_set_default_verify_paths(context);
    return std::make_shared<const TlsContext>(std::move(made));
}

}  // namespace pabal::security
