// The mechanisms of SASL as state machines, each with both sides in one file. A step may compute
// for milliseconds, so shards leave it to Ports::compute.
#pragma once

#include <memory>

#include "base/time.h"
#include "security/principal.h"
#include "security/scram_credential.h"
#include "security/settings.h"

namespace pabal::security {

// The users and delegation tokens in the cluster's metadata.
class Accounts {
public:
    struct DelegationToken {
        std::string owner;
        WallTime expires;
    };

    virtual ~Accounts() = default;
    virtual const ScramCredential* credential(std::string_view user, ScramMechanism) const = 0;
    // Returns the same one on all brokers; null without users.
    virtual const ScramCredential* any_credential() const = 0;
    virtual std::optional<DelegationToken> token(std::string_view id) const = 0;
};

// The broker's answer to one message. The exchange goes on unless it has a principal or a refusal.
struct SaslStep {
    std::string reply;
    std::optional<Principal> principal;
    std::optional<WallTime> expires;
    std::optional<ScramMechanism> account;  // Set if a credential of Accounts was used.
    std::string token_id;                   // Of the delegation token that was used, if any.
    std::string refusal;                    // For the client.
    std::string user;                       // The name that a refused client gave, for the log.
    bool needs_new_keys = false;

    static SaslStep refused(std::string_view why, std::string_view user = {}) {
        return {.refusal = "Authentication failed" + std::string(why), .user = std::string(user)};
    }
};

// Both kinds of function keep the state of one exchange. A copy of an unused one starts another.
using SaslServer = std::function<SaslStep(std::string_view message, const Accounts&, WallTime now)>;
// Takes the broker's reply, at first an empty one. Returns the next message, or nothing at the end.
using SaslClient = std::function<Result<std::optional<std::string>>(std::string_view reply)>;

// Checks that sasl.mechanism is supported.
Status check_mechanism(const Settings& settings);
// Returns the server of sasl.mechanism. That of GSSAPI is in kerberos/, because it is not pure.
Result<SaslServer> sasl_server(const Settings& settings);

Result<SaslServer> plain_server(const Settings& settings, const Settings& jaas);
SaslServer scram_server(ScramMechanism mechanism, const Settings& settings, const Settings& jaas);
Result<SaslServer> oauthbearer_server(const Settings& settings, const Settings& jaas);

// Returns pbkdf2 of the client's password.
using SaltPassword = std::function<std::string(const std::string& salt, int iterations)>;

SaslClient plain_client(const std::string& user, const std::string& password);
SaslClient scram_client(ScramMechanism mechanism, std::string_view user, bool is_token,
                        std::string nonce, SaltPassword salt_password);
SaslClient oauthbearer_client(const std::string& token, const Texts& extensions);

// Returns a credential that no password matches. It looks like those of real users, and is the same
// at each attempt, so that a client cannot find out which users exist.
ScramCredential decoy_credential(const Accounts& accounts, std::string_view user,
                                 ScramMechanism mechanism);

inline Error login_failure(std::string message) {
    return {ErrorCode::sasl_authentication_failed, std::move(message)};
}

}  // namespace pabal::security
