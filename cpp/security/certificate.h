// Describes X.509 certificates, and issues those of clusters that Python starts.
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"

namespace pabal::security {

// Returns the subject as Java writes it (RFC 2253), because existing ACLs contain that text.
std::string subject_of(const X509* certificate);

struct CertificateRequest {
    std::vector<std::pair<std::string, std::string>> subject;  // Such as {"CN", "alice"}.
    std::vector<std::string> hosts;                            // Names and IP addresses.
    std::int64_t not_before = 0;                               // Seconds since 1970.
    std::int64_t not_after = 0;
    // The authority's key and certificate as PEM. Without it, the result is an authority.
    std::optional<std::string> issuer;
};

// Returns a new P-256 key and its certificate, both as PEM.
Result<std::pair<std::string, std::string>> issue_certificate(const CertificateRequest& request);

}  // namespace pabal::security
