// PLAIN (RFC 4616): one message with an optional identity to act as, the user and the password.
#include <utility>

#include "security/sasl.h"
#include "security/text.h"

namespace pabal::security {
namespace {

struct PlainServer {
    SaslStep operator()(std::string_view message, const Accounts& accounts, WallTime) const {
        const auto parts = split(message, '\0');
        if (parts.size() != 3)
            return SaslStep::refused(": the PLAIN message does not have three parts");
        const std::string_view acts_as = parts[0], user = parts[1], password = parts[2];
        if (user.empty()) return SaslStep::refused(": username not specified");
        if (password.empty()) return SaslStep::refused(": password not specified", user);
        SaslStep accepted{.principal = Principal::user(user)};
        if (!is_listed(user, password)) {
            if (with_scram_users) accepted.account = matching_account(accounts, user, password);
            if (!accepted.account) return SaslStep::refused(": Invalid username or password", user);
        }
        if (acts_as.empty() || acts_as == user) return accepted;
        return SaslStep::refused(": the authorization id differs from the username", user);
    }

    bool is_listed(std::string_view user, std::string_view password) const {
        const std::string given = digest(Hash::sha256, password);
        const std::string no_hash(given.size(), '\0');
        const auto found = hashes->find(user);
        return same_secret(given, found == hashes->end() ? no_hash : found->second);
    }

    // Tries both mechanisms for every name, so that the time does not reveal which users exist.
    static std::optional<ScramMechanism> matching_account(const Accounts& accounts,
                                                          std::string_view user,
                                                          std::string_view password) {
        for (const auto mechanism : {ScramMechanism::sha256, ScramMechanism::sha512}) {
            ScramCredential kept = decoy_credential(accounts, user, mechanism);
            if (const auto* real = accounts.credential(user, mechanism)) kept = *real;
            const std::string salted =
                pbkdf2(hash_of(mechanism), password, kept.salt, kept.iterations);
            const auto given = ScramCredential::of(mechanism, salted, kept.salt, kept.iterations);
            if (same_secret(given.stored_key, kept.stored_key)) return mechanism;
        }
        return std::nullopt;
    }

    std::shared_ptr<const Texts> hashes;  // Of the passwords, by user.
    bool with_scram_users;
};

}  // namespace

Result<SaslServer> plain_server(const Settings& settings, const Settings& jaas) {
    auto hashes = std::make_shared<Texts>();
    for (const auto& [option, password] : jaas.values)
        if (std::string_view user = option; skip(&user, "user_"))
            hashes->emplace(user, digest(Hash::sha256, password));
    const bool with_scram_users = settings.boolean("pabal.sasl.plain.scram.users");
    if (jaas.values.empty() && !settings.has("sasl.jaas.config") && !with_scram_users)
        return invalid_setting(
            "PLAIN has no users: give sasl.jaas.config options user_NAME=\"PASSWORD\", or set "
            "pabal.sasl.plain.scram.users");
    return SaslServer(PlainServer{std::move(hashes), with_scram_users});
}

SaslClient plain_client(const std::string& user, const std::string& password) {
    return [message = std::optional('\0' + user + '\0' + password)](std::string_view) mutable {
        return std::exchange(message, std::nullopt);
    };
}

}  // namespace pabal::security
