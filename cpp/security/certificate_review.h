// Finds what would keep peers from connecting to a TLS listener, before any of them has tried.
#pragma once

#include <string>
#include <vector>

#include "security/tls_context.h"

namespace pabal::security {

// Returns whether clients accept the context's own certificate for this name or address.
bool covers_host(const TlsContext& context, const std::string& host);

struct TrustFlaw {
    std::string subject;
    std::string consequence;  // What is wrong with the authority, and whom that locks out.
};

// Java asks nothing of a trusted certificate but its name and key, while OpenSSL checks it like any
// other. Returns the certificates of the trust store for which that makes a difference.
std::vector<TrustFlaw> flaws_of_trust(const TlsContext& context, WallTime now);

}  // namespace pabal::security
