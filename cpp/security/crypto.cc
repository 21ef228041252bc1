#include "security/crypto.h"

#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>

#include "base/assert.h"
#include "security/openssl.h"

namespace pabal::security {
namespace {

const EVP_MD* algorithm_of(Hash hash) {
    return hash == Hash::sha1 ? EVP_sha1() : hash == Hash::sha256 ? EVP_sha256() : EVP_sha512();
}

std::string room_for(Hash hash) {
    return std::string(static_cast<std::size_t>(EVP_MD_get_size(algorithm_of(hash))), '\0');
}

int length(std::string_view text) {
    return static_cast<int>(text.size());
}

}  // namespace

std::string digest(Hash hash, std::string_view data) {
    std::string out = room_for(hash);
    const int done =
        EVP_Digest(octets(data), data.size(), octets(&out), nullptr, algorithm_of(hash), nullptr);
    ASSERT(done == 1, "OpenSSL has this hash");
    return out;
}

std::string hmac(Hash hash, std::string_view key, std::string_view data) {
    std::string out = room_for(hash);
    const auto* done = HMAC(algorithm_of(hash), octets(key), length(key), octets(data), data.size(),
                            octets(&out), nullptr);
    ASSERT(done, "OpenSSL has HMAC");
    return out;
}

std::string pbkdf2(Hash hash, std::string_view password, std::string_view salt, int iterations) {
    std::string out = room_for(hash);
    const int done =
        PKCS5_PBKDF2_HMAC(password.data(), length(password), octets(salt), length(salt), iterations,
                          algorithm_of(hash), length(out), octets(&out));
    ASSERT(done == 1, "OpenSSL has PBKDF2");
    return out;
}

bool same_secret(std::string_view a, std::string_view b) {
    return a.size() == b.size() && CRYPTO_memcmp(octets(a), octets(b), a.size()) == 0;
}

std::string secret_random(std::size_t count) {
    std::string out(count, '\0');
    const int done = RAND_bytes(octets(&out), length(out));
    ASSERT(done == 1, "the system has random numbers");
    return out;
}

}  // namespace pabal::security
