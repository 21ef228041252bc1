#include "security/certificate.h"

#include <fmt/format.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/big_endian.h"
#include "security/crypto.h"
#include "security/key_store.h"
#include "security/openssl.h"
#include "security/settings.h"
#include "security/text.h"

namespace pabal::security {
namespace {

std::string attribute_text(const X509_NAME_ENTRY* entry) {
    const ASN1_OBJECT* type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
    std::string text = to_upper(OBJ_nid2sn(OBJ_obj2nid(type)));
    const bool has_keyword = OBJ_obj2nid(type) == NID_userId ||
                             contains({"CN", "L", "ST", "O", "OU", "C", "STREET", "DC"}, text);
    unsigned char* utf8 = nullptr;
    const int size = has_keyword ? ASN1_STRING_to_UTF8(&utf8, value) : -1;
    if (size < 0) {
        char number[128] = {};
        OBJ_obj2txt(number, sizeof number, type, 1);
        text = std::string(number) + "=#";
        for (const char byte : to_der(i2d_ASN1_PRINTABLE, value))
            text += fmt::format("{:02x}", byte & 0xff);
        return text;
    }
    const std::string content(utf8, utf8 + size);
    OPENSSL_free(utf8);
    text += '=';
    const std::size_t first = content.find_first_not_of(' '), last = content.find_last_not_of(' ');
    for (std::size_t at = 0; at < content.size(); ++at) {
        if (at < first || at > last || std::strchr(",=+<>#;\"\\", content[at])) text += '\\';
        text += content[at] == '\0' ? "00" : content.substr(at, 1);
    }
    return text;
}

std::string alternative_names(const std::vector<std::string>& hosts) {
    std::string names;
    for (const std::string& host : hosts) {
        const Owned<ASN1_STRING, ASN1_STRING_free> address(a2i_IPADDRESS(host.c_str()));
        names += fmt::format("{}{}:{}", names.empty() ? "" : ",", address ? "IP" : "DNS", host);
    }
    return names;
}

bool add_extensions(X509* certificate, X509* issuer, const std::vector<std::string>& hosts) {
    const bool is_authority = certificate == issuer;
    const std::pair<int, std::string> extensions[] = {
        {NID_basic_constraints, is_authority ? "critical,CA:TRUE" : "critical,CA:FALSE"},
        {NID_key_usage,
         is_authority ? "critical,keyCertSign,digitalSignature" : "critical,digitalSignature"},
        {NID_subject_key_identifier, "hash"},
        {NID_authority_key_identifier, is_authority ? "" : "keyid"},
        {NID_subject_alt_name, alternative_names(hosts)},
    };
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
    for (const auto& [type, value] : extensions) {
        if (value.empty()) continue;
        const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
            X509V3_EXT_conf_nid(nullptr, &context, type, value.c_str()));
        if (!extension || !X509_add_ext(certificate, extension.get(), -1)) return false;
    }
    return true;
}

std::string written(auto write, auto... arguments) {
    const Owned<BIO, BIO_free> output(BIO_new(BIO_s_mem()));
    write(output.get(), arguments...);
    char* text = nullptr;
    const long size = BIO_get_mem_data(output.get(), &text);
    return {text, text + size};
}

}  // namespace

std::string subject_of(const X509* certificate) {
    const X509_NAME* name = X509_get_subject_name(certificate);
    std::map<int, std::string, std::greater<>> parts;
    for (int index = 0; index < X509_NAME_entry_count(name); ++index) {
        const X509_NAME_ENTRY* entry = X509_NAME_get_entry(name, index);
        std::string& part = parts[X509_NAME_ENTRY_set(entry)];
        part += (part.empty() ? "" : "+") + attribute_text(entry);
    }
    std::string subject;
    for (const auto& [position, part] : parts) subject += (subject.empty() ? "" : ",") + part;
    return subject;
}

Result<std::pair<std::string, std::string>> issue_certificate(const CertificateRequest& request) {
    OwnedKey issuer_key;
    OwnedCertificate issuer;
    if (request.issuer) {
        PABAL_TRY_ASSIGN(const KeyStore store, read_key_store(*request.issuer, "", ""));
        issuer_key.reset(from_der(d2i_AutoPrivateKey, store.key));
        if (!store.chain.empty()) issuer.reset(from_der(d2i_X509, store.chain.front()));
        if (!issuer_key || !issuer)
            return invalid_setting("the issuer needs a key and a certificate");
    }
    const OwnedKey key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    const OwnedCertificate owned(X509_new());
    X509* const made = owned.get();
    X509* const signer = issuer ? issuer.get() : made;
    ERR_clear_error();
    const Owned<X509_NAME, X509_NAME_free> subject(X509_NAME_new());
    bool ok = true;
    for (const auto& [type, value] : request.subject)
        ok = ok &&
             X509_NAME_add_entry_by_txt(subject.get(), type.c_str(), MBSTRING_UTF8,
                                        octets(value), static_cast<int>(value.size()), -1, 0);
    const auto serial = load_big_endian<std::uint64_t>(octets(secret_random(8)));
    ok = ok && X509_set_version(made, X509_VERSION_3) && X509_set_pubkey(made, key.get()) &&
         ASN1_INTEGER_set_uint64(X509_get_serialNumber(made), serial) &&
         ASN1_TIME_set(X509_getm_notBefore(made), request.not_before) &&
         ASN1_TIME_set(X509_getm_notAfter(made), request.not_after) &&
         X509_set_subject_name(made, subject.get()) &&
         X509_set_issuer_name(made, X509_get_subject_name(signer)) &&
         add_extensions(made, signer, request.hosts) &&
         X509_sign(made, issuer ? issuer_key.get() : key.get(), EVP_sha256());
    if (!ok) return invalid_setting("cannot issue the certificate: " + take_openssl_error());
    return std::pair(
        written(PEM_write_bio_PrivateKey, key.get(), nullptr, nullptr, 0, nullptr, nullptr),
        written(PEM_write_bio_X509, made));
}

}  // namespace pabal::security
