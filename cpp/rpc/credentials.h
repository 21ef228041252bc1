// How a client, or a node towards other nodes, secures its connections and proves who it is. Any
// thread may use it: its lock is taken only when a connection logs in.
#pragma once

#include <memory>
#include <mutex>

#include "base/exported.h"
#include "io/ports.h"
#include "security/sasl.h"

namespace pabal::kerberos {
class Client;
}
namespace pabal::security {
class ClientRenewal;
}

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
        std::shared_ptr<kerberos::Client> kerberos;  // Null unless the mechanism is GSSAPI.
    };

    Credentials() = default;
    // With `renewal`, each new connection uses the certificates that are in the files by then.
    Credentials(std::shared_ptr<const Profile> profile,
                std::shared_ptr<security::ClientRenewal> renewal);

    // Both apply to later logins. Until `use`, connections are plain.
    void use(std::shared_ptr<const Profile> profile);
    void set_token(std::string token, security::Texts extensions);
    // Says why there is no newer token, until the next `set_token`.
    void set_token_problem(std::string problem);

    // Limits the connections to the requests of `only_reads`. Call it before the first is opened.
    void make_read_only() { is_read_only_ = true; }
    bool is_read_only() const { return is_read_only_; }

    std::shared_ptr<const Profile> profile() const;
    // Both add to a refused login why the certificates or the token could not be renewed.
    Error with_tls_problem(Error error) const;
    Error with_token_problem(Error error) const;
    // Secures a new connection to `host`, if the profile has TLS.
    io::Task<Status> start_tls(const io::Ports* ports, io::Stream* stream, std::string host,
                               Instant deadline);
    // Returns the client's side of a new exchange, which must not outlive this object. For GSSAPI,
    // the profile's Kerberos client does that instead.
    io::Task<Result<security::SaslClient>> sasl_client(const io::Ports* ports, Instant deadline);

private:
    struct Token {
        std::string text;
        security::Texts extensions;
        Instant renew_at;
        Instant usable_until;  // If it cannot be renewed.
        std::string problem;   // Why the last renewal failed.
    };

    io::Task<Result<Token>> current_token(const io::Ports* ports, const Profile* profile,
                                          Instant deadline);
    static io::Task<Result<Token>> obtain_token(const io::Ports* ports, const Profile* profile,
                                                Instant deadline);
    std::string salted_password(const Profile& profile, const std::string& salt, int iterations);

    bool is_read_only_ = false;
    mutable std::mutex mutex_;
    std::shared_ptr<const Profile> profile_ = std::make_shared<const Profile>();
    const std::shared_ptr<security::ClientRenewal> renewal_;
    std::mutex renewal_mutex_;  // Held while files are read, so never by a shard.
    std::string tls_problem_;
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
    std::string cluster_id{};  // The cluster that its peers must belong to; empty for any.
};

}  // namespace pabal::rpc
