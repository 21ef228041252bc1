#include "security/certificate_review.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "security/certificate.h"
#include "security/openssl.h"

namespace pabal::security {
namespace {

// The strength in bits that each of OpenSSL's security levels demands of keys and signatures.
int least_bits(const SSL_CTX* context) {
    constexpr int by_level[] = {0, 80, 112, 128, 192, 256};
    return by_level[std::clamp(SSL_CTX_get_security_level(context), 0, 5)];
}

bool is_in_date(const X509* certificate, WallTime now) {
    const auto seconds = static_cast<time_t>(now.milliseconds / 1000);
    return ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), seconds) <= 0 &&
           ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), seconds) >= 0;
}

const char* flaw_of(X509* authority, const std::vector<X509*>& trusted, int least, WallTime now) {
    bool has_version_in_date = false;
    bool has_namesake = false;
    for (X509* other : trusted) {
        if (X509_subject_name_cmp(authority, other) != 0) continue;
        const bool has_same_key =
            EVP_PKEY_eq(X509_get0_pubkey(authority), X509_get0_pubkey(other)) == 1;
        has_version_in_date |= has_same_key && is_in_date(other, now);
        has_namesake |= !has_same_key;
    }
    if (!has_version_in_date)
        return "it has expired or is not valid yet, so the certificates that it has signed are "
               "refused";
    if (EVP_PKEY_get_security_bits(X509_get0_pubkey(authority)) < least)
        return "its key is too short, so the certificates that it has signed are refused";
    if (X509_check_ca(authority) == 0)
        return "it is not marked as an authority, so it is accepted only as a peer's own "
               "certificate";
    if (has_namesake)
        return "another authority has the same name, so the certificates that they have signed "
               "may be refused unless they have an authority key identifier";
    int signature_bits = least;
    X509_get_signature_info(authority, nullptr, nullptr, &signature_bits, nullptr);
    if (signature_bits < least)
        return "it is signed with a weak hash such as SHA-1; certificates that it has signed in "
               "that way are refused";
    return nullptr;
}

}  // namespace

bool covers_host(const TlsContext& context, const std::string& host) {
    X509* own = SSL_CTX_get0_certificate(context.openssl.get());
    return X509_check_ip_asc(own, host.c_str(), 0) == 1 ||
           X509_check_host(own, host.data(), host.size(), 0, nullptr) == 1;
}

std::vector<TrustFlaw> flaws_of_trust(const TlsContext& context, WallTime now) {
    const std::vector<X509*> trusted = trusted_by(context.openssl.get());
    std::vector<TrustFlaw> flaws;
    for (X509* authority : trusted) {
        // Without a trust store, the context has the system's authorities, and not Kafka's.
        if (!context.trusted_until.contains(subject_of(authority))) continue;
        if (const char* flaw = flaw_of(authority, trusted, least_bits(context.openssl.get()), now))
            flaws.push_back({subject_of(authority), flaw});
    }
    ERR_clear_error();
    return flaws;
}

}  // namespace pabal::security
