#include "security/key_store.h"

#include <openssl/pem.h>
#include <openssl/provider.h>

#include "base/base64.h"
#include "security/crypto.h"
#include "security/openssl.h"
#include "security/pkcs12.h"
#include "security/settings.h"
#include "security/text.h"

namespace pabal::security {
namespace {

using KeyPassword = std::optional<std::string>;

// Makes old ciphers available to this thread: Java 8 encrypted its stores with RC2. The rest of
// the process, such as Python's ssl module, does not get them.
class OldCiphers {
public:
    OldCiphers() {
        static OSSL_LIB_CTX* const library = [] {
            OSSL_LIB_CTX* made = OSSL_LIB_CTX_new();
            for (const char* provider : {"default", "legacy"}) OSSL_PROVIDER_load(made, provider);
            return made;
        }();
        before_ = OSSL_LIB_CTX_set0_default(library);
    }
    ~OldCiphers() {
        OSSL_LIB_CTX_set0_default(before_);
        ERR_clear_error();
    }

private:
    OSSL_LIB_CTX* before_;
};

// Before PKCS8, OpenSSL described the encryption in header lines.
Result<std::string> key_with_headers(const std::string& label, const std::string& body,
                                     std::string password) {
    const std::string block =
        "-----BEGIN " + label + "-----\n" + body + "\n-----END " + label + "-----\n";
    const Owned<BIO, BIO_free> input(BIO_new_mem_buf(block.data(), static_cast<int>(block.size())));
    unsigned char* der = nullptr;
    long size = 0;
    if (!PEM_bytes_read_bio(&der, &size, nullptr, label.c_str(), input.get(), nullptr,
                            password.data()))
        return invalid_setting(wrong_key_password);
    std::string key(der, der + size);
    OPENSSL_clear_free(der, key.size());
    if (!OwnedKey(from_der(d2i_AutoPrivateKey, key))) return invalid_setting(wrong_key_password);
    return key;
}

Result<std::string> pem_key(const std::string& label, const std::string& body,
                            const std::string& password) {
    if (body.starts_with("Proc-Type:")) return key_with_headers(label, body, password);
    std::string der = from_base64(body).value_or("");
    if (const Owned<X509_SIG, X509_SIG_free> encrypted{from_der(d2i_X509_SIG, der)})
        return decrypt_key(encrypted.get(), password.c_str());
    if (!OwnedKey(from_der(d2i_AutoPrivateKey, der))) return invalid_setting(malformed_key);
    return der;
}

// Line ends are optional, because the continued lines of a properties file lose them.
Result<KeyStore> read_pem(std::string_view text, const KeyPassword& key_password) {
    constexpr std::string_view begin = "-----BEGIN ", dashes = "-----";
    KeyStore store;
    for (std::size_t at = 0; (at = text.find(begin)) != text.npos;) {
        text.remove_prefix(at + begin.size());
        const std::string label(text.substr(0, text.find(dashes)));
        text.remove_prefix(label.size());
        skip(&text, dashes);
        const std::size_t end = std::min(text.find(dashes), text.size());
        std::string body(trim(text.substr(0, end)));
        text.remove_prefix(end);
        if (!skip(&text, "-----END ")) return invalid_setting("the PEM text is truncated");
        if (!body.starts_with("Proc-Type:"))
            std::erase_if(body, [](char c) { return white_space.find(c) != white_space.npos; });
        if (label.ends_with("CERTIFICATE")) {
            store.chain.push_back(from_base64(body).value_or(""));
        } else if (label.ends_with("PRIVATE KEY") && key_password && store.key.empty()) {
            PABAL_TRY_ASSIGN(store.key, pem_key(label, body, *key_password));
        }
    }
    store.trusted = store.chain;
    return store;
}

constexpr std::size_t sha1_bytes = 20;

std::string utf16_of(const std::string& password) {
    int size = 0;
    unsigned char* wide = OPENSSL_utf82uni(password.c_str(), -1, nullptr, &size);
    std::string text = wide ? std::string(wide, wide + size - 2) : "";
    OPENSSL_free(wide);
    return text;
}

// A key in JKS is a salt, the key XOR a chain of hashes, and a checksum.
Result<std::string> jks_key(std::string_view der, const std::string& password) {
    const Owned<X509_SIG, X509_SIG_free> wrapper(from_der(d2i_X509_SIG, der));
    const ASN1_OCTET_STRING* content = nullptr;
    if (wrapper) X509_SIG_get0(wrapper.get(), nullptr, &content);
    const std::string sealed = content ? text_of(content) : "";
    if (sealed.size() < 2 * sha1_bytes) return invalid_setting(malformed_key);
    const std::string secret = utf16_of(password);
    std::string key = sealed.substr(sha1_bytes, sealed.size() - 2 * sha1_bytes);
    std::string mask = sealed.substr(0, sha1_bytes);
    for (std::size_t at = 0; at < key.size(); ++at) {
        if (at % sha1_bytes == 0) mask = digest(Hash::sha1, secret + mask);
        key[at] ^= mask[at % sha1_bytes];
    }
    if (!sealed.ends_with(digest(Hash::sha1, secret + key)))
        return invalid_setting(wrong_key_password);
    return key;
}

Result<KeyStore> read_jks(std::string_view file, const std::string& password,
                          const KeyPassword& key_password) {
    std::string_view rest = file.substr(0, file.size() - std::min(file.size(), sha1_bytes));
    // The format prescribes these two words. As in Java, a trust store opens without a password.
    const std::string checked = utf16_of(password) + "Mighty Aphrodite" + std::string(rest);
    if (!password.empty() && !file.ends_with(digest(Hash::sha1, checked)))
        return invalid_setting(wrong_store_password);
    bool truncated = false;
    const auto take = [&](std::size_t count) {
        truncated |= count > rest.size();
        const std::string_view part = rest.substr(0, count);
        rest.remove_prefix(part.size());
        return part;
    };
    const auto number = [&](std::size_t width) {
        std::size_t value = 0;
        for (const char byte : take(width)) value = value << 8 | static_cast<std::uint8_t>(byte);
        return value;
    };
    KeyStore store;
    take(4);
    const bool names_types = number(4) == 2;
    for (std::size_t entries = number(4); entries > 0 && !truncated; --entries) {
        const bool has_key = number(4) == 1;
        take(number(2) + 8);  // The alias and the time of creation.
        const std::string_view key = has_key ? take(number(4)) : "";
        std::vector<std::string> chain;
        for (std::size_t count = has_key ? number(4) : 1; count > 0 && !truncated; --count) {
            if (names_types) take(number(2));
            chain.emplace_back(take(number(4)));
        }
        if (!chain.empty()) store.trusted.push_back(chain.front());
        if (!has_key || !key_password || !store.key.empty()) continue;
        PABAL_TRY_ASSIGN(store.key, jks_key(key, *key_password));
        store.chain = std::move(chain);
    }
    if (truncated) return invalid_setting("the JKS file is truncated");
    return store;
}

}  // namespace

Result<KeyStore> read_key_store(std::string_view content, const std::string& password,
                                const KeyPassword& key_password) {
    const OldCiphers old_ciphers;
    if (content.starts_with("\xFE\xED\xFE\xED")) return read_jks(content, password, key_password);
    if (content.find("-----BEGIN ") != content.npos) return read_pem(content, key_password);
    if (const Owned<PKCS12, PKCS12_free> file{from_der(d2i_PKCS12, content)})
        return read_pkcs12(file.get(), password, key_password);
    if (OwnedCertificate(from_der(d2i_X509, content)))
        return KeyStore{{}, {}, {std::string(content)}};
    return invalid_setting("the content is not PEM, PKCS12 or JKS, or it is truncated");
}

}  // namespace pabal::security
