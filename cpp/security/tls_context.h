// What all TLS connections of a listener or a client share: the key, the trusted certificates, and
// the versions and ciphers. Immutable, so any thread may use it; a renewed certificate makes a new
// one.
#pragma once

#include <map>
#include <memory>

#include "base/time.h"
#include "security/settings.h"

struct ssl_ctx_st;

namespace pabal::security {

enum class TlsRole { server, client };

struct TlsContext {
    // Uses the settings ssl.*.
    static Result<std::shared_ptr<const TlsContext>> make(TlsRole role, const Settings& settings);

    std::shared_ptr<ssl_ctx_st> openssl;
    TlsRole role = TlsRole::client;
    bool checks_host = true;
    // Of its own certificate, if it has one.
    std::string subject;
    WallTime valid_from;
    WallTime valid_until;
    // When the first of its own certificate and the authorities above it expires.
    WallTime chain_valid_until;
    // When each certificate of the trust store expires, by subject. Of several, the last counts.
    std::map<std::string, WallTime> trusted_until;
};

}  // namespace pabal::security
