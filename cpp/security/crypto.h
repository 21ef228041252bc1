// Hashes and random bytes from OpenSSL. Binary values are held in strings.
#pragma once

#include <string>
#include <string_view>

namespace pabal::security {

enum class Hash { sha1, sha256, sha512 };

std::string digest(Hash hash, std::string_view data);
std::string hmac(Hash hash, std::string_view key, std::string_view data);
// Takes milliseconds, so a shard leaves it to Ports::compute.
std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, int iterations);
// Compares in a time that does not depend on where the two differ.
bool same_secret(std::string_view a, std::string_view b);
// Returns unpredictable bytes for nonces and salts. A seed does not repeat them, so no decision may
// depend on their value.
std::string secret_random(std::size_t count);

}  // namespace pabal::security
