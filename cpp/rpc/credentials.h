// How a client, or a node towards other nodes, secures its connections and proves who it is. Any
// thread may use it: its lock is taken only when a connection logs in.
#pragma once

#include <memory>
#include <mutex>

#include "base/exported.h"
#include "io/ports.h"
#include "security/sasl.h"

namespace pabal::rpc {

// Returns true for a refused login, a refused certificate, or the wrong security.protocol.
inline bool is_login_failure(ErrorCode code) {
    return code == ErrorCode::sasl_authentication_failed ||
           code == ErrorCode::unsupported_sasl_mechanism;
}

class PABAL_EXPORTED Credentials {
public:
    // The checked settings.
    struct Profile {
        // Takes the settings of a Java client; sasl.username and sasl.password replace JAAS.
        static Result<std::shared_ptr<const Profile>> make(const security::Settings& settings);
        // Returns whether a token can be had without `set_token`.
        bool has_token_source() const;

        std::shared_ptr<const security::TlsContext> tls;  // Null without TLS.
        std::string mechanism;                            // Empty without SASL.
        std::string user;                                 // For OAUTHBEARER, the client id.
        std::string password;
        std::string token_url;
        std::string scope;
        security::Settings jaas;
    };

    // Both apply to later logins. Until `use`, connections are plain.
    void use(std::shared_ptr<const Profile> profile);
    void set_token(std::string token, security::Texts extensions);

    std::shared_ptr<const Profile> profile() const;
    // Secures a new connection to `host`, if the profile has TLS.
    io::Task<Status> start_tls(io::Stream* stream, std::string host, Instant deadline);
    // Returns the client's side of a new exchange, which must not outlive this object.
    io::Task<Result<security::SaslClient>> sasl_client(const io::Ports* ports, Instant deadline);

private:
    struct Token {
        std::string text;
        security::Texts extensions;
        Instant renew_at;
    };

    static io::Task<Result<Token>> obtain_token(const io::Ports* ports, const Profile* profile,
                                                Instant deadline);
    std::string salted_password(const Profile& profile, const std::string& salt, int iterations);

    mutable std::mutex mutex_;
    std::shared_ptr<const Profile> profile_ = std::make_shared<const Profile>();
    Token token_;
    bool tls_has_worked_ = false;
    std::uint64_t unanswered_handshake_count_ = 0;
    // The last result of pbkdf2, and its input.
    std::string salted_;
    std::tuple<std::string, std::string, std::string, int> salted_from_;
};

// Those of a node, for the two listeners to which it connects.
struct NodeCredentials {
    std::shared_ptr<Credentials> brokers;
    std::shared_ptr<Credentials> controllers;
};

}  // namespace pabal::rpc
