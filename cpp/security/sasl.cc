#include "security/sasl.h"

#include <algorithm>

#include "security/jaas.h"
#include "security/supported.h"

namespace pabal::security {

Status check_mechanism(const Settings& settings) {
    const std::string name = settings.text("sasl.mechanism", "GSSAPI");
    if (std::ranges::count(sasl_mechanisms, name) > 0) return {};
    return invalid_setting("the SASL mechanism " + name + " is not supported; use " +
                           "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI");
}

Result<SaslServer> sasl_server(const Settings& settings) {
    PABAL_TRY(check_mechanism(settings));
    PABAL_TRY_ASSIGN(const Settings jaas, jaas_options(settings));
    const std::string name = settings.text("sasl.mechanism");
    if (const auto scram = scram_mechanism(name)) return scram_server(*scram, settings, jaas);
    return name == "PLAIN" ? plain_server(settings, jaas) : oauthbearer_server(settings, jaas);
}

ScramCredential decoy_credential(const Accounts& accounts, std::string_view user,
                                 ScramMechanism mechanism) {
    constexpr std::string_view base36 = "0123456789abcdefghijklmnopqrstuvwxyz";  // As Java's salts.
    const ScramCredential without_users{std::string(25, '0')};
    const ScramCredential* any = accounts.any_credential();
    const ScramCredential& model = any ? *any : without_users;
    const std::string name = std::string(name_of(mechanism)).append(user);
    std::string salt = hmac(Hash::sha512, model.server_key, name).substr(0, model.salt.size());
    if (model.salt.find_first_not_of(base36) == base36.npos)
        for (char& c : salt) c = base36[static_cast<std::uint8_t>(c) % base36.size()];
    const std::string no_hash(mechanism == ScramMechanism::sha256 ? 32 : 64, '\0');
    return {salt, no_hash, no_hash, model.iterations};
}

}  // namespace pabal::security
