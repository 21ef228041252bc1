#include "security/scram_credential.h"

namespace pabal::security {

std::string_view name_of(ScramMechanism mechanism) {
    return mechanism == ScramMechanism::sha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

std::optional<ScramMechanism> scram_mechanism(std::string_view name) {
    for (const auto mechanism : {ScramMechanism::sha256, ScramMechanism::sha512})
        if (name == name_of(mechanism)) return mechanism;
    return std::nullopt;
}

Hash hash_of(ScramMechanism mechanism) {
    return mechanism == ScramMechanism::sha256 ? Hash::sha256 : Hash::sha512;
}

ScramCredential ScramCredential::of(ScramMechanism mechanism, std::string_view salted_password,
                                    std::string salt, int iterations) {
    const Hash hash = hash_of(mechanism);
    return {std::move(salt), digest(hash, hmac(hash, salted_password, "Client Key")),
            hmac(hash, salted_password, "Server Key"), iterations};
}

std::string token_hmac(std::string_view secret_key, std::string_view token_id) {
    return hmac(Hash::sha512, secret_key, token_id);
}

}  // namespace pabal::security
