// Ownership of OpenSSL's objects, and its errors as text.
#pragma once

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::security {

template <auto free>
struct FreeWith {
    void operator()(auto* object) const { free(object); }
};
template <class T, auto free>
using Owned = std::unique_ptr<T, FreeWith<free>>;

using OwnedKey = Owned<EVP_PKEY, EVP_PKEY_free>;
using OwnedCertificate = Owned<X509, X509_free>;

inline const unsigned char* octets(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.empty() ? "" : text.data());
}
inline unsigned char* octets(std::string* text) {
    return reinterpret_cast<unsigned char*>(text->data());
}

inline std::string text_of(const ASN1_STRING* value) {
    const unsigned char* first = ASN1_STRING_get0_data(value);
    return {first, first + ASN1_STRING_length(value)};
}

// Calls one of the functions d2i_*. Returns null for malformed input.
template <class T>
T* from_der(T* (*decode)(T**, const unsigned char**, long), std::string_view der) {
    const unsigned char* at = octets(der);
    return decode(nullptr, &at, static_cast<long>(der.size()));
}

// Calls one of the functions i2d_*.
std::string to_der(auto encode, const auto* object) {
    std::string der(static_cast<std::size_t>(std::max(encode(object, nullptr), 0)), '\0');
    unsigned char* at = octets(&der);
    if (!der.empty()) encode(object, &at);
    return der;
}

// Returns the certificates of the trust store, which keeps them alive.
inline std::vector<X509*> trusted_by(const SSL_CTX* context) {
    std::vector<X509*> trusted;
    STACK_OF(X509)* certificates = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
    for (int index = 0; index < sk_X509_num(certificates); ++index)
        trusted.push_back(sk_X509_value(certificates, index));
    sk_X509_pop_free(certificates, X509_free);
    return trusted;
}

// Returns the first error of this thread, and clears all.
inline std::string take_openssl_error() {
    const char* reason = ERR_reason_error_string(ERR_get_error());
    ERR_clear_error();
    return reason ? reason : "unknown error";
}

}  // namespace pabal::security
