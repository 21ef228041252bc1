// Reads keys and certificates in the formats of Kafka's installations: PEM, PKCS12 and JKS. The
// content tells the format.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace pabal::security {

// All in DER.
struct KeyStore {
    std::string key;                   // The first private key; empty if there is none.
    std::vector<std::string> chain;    // Its certificate, followed by those of the issuers.
    std::vector<std::string> trusted;  // What the store means as a trust store.
};

// Without `key_password`, the key may be left out.
Result<KeyStore> read_key_store(std::string_view content, const std::string& password,
                                const std::optional<std::string>& key_password);

}  // namespace pabal::security
