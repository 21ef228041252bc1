// What a broker keeps of a user's password for SCRAM (RFC 5802).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "security/crypto.h"

namespace pabal::security {

// The numbers are those of Kafka's requests and records.
enum class ScramMechanism : std::int8_t { sha256 = 1, sha512 = 2 };

// Kafka's bounds.
constexpr int min_scram_iterations = 4096;
constexpr int max_scram_iterations = 16384;

std::string_view name_of(ScramMechanism mechanism);  // Such as "SCRAM-SHA-256".
std::optional<ScramMechanism> scram_mechanism(std::string_view name);
Hash hash_of(ScramMechanism mechanism);

struct ScramCredential {
    std::string salt;
    std::string stored_key;
    std::string server_key;
    int iterations = min_scram_iterations;

    // `salted_password` is the result of pbkdf2.
    static ScramCredential of(ScramMechanism mechanism, std::string_view salted_password,
                              std::string salt, int iterations);
    bool operator==(const ScramCredential&) const = default;
};

// Returns the HMAC of a delegation token. Its base64 text is the token's password.
std::string token_hmac(std::string_view secret_key, std::string_view token_id);

}  // namespace pabal::security
