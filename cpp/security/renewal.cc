#include "security/renewal.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "security/certificate_review.h"
#include "security/openssl.h"

namespace pabal::security {
namespace {

X509* certificate_of(const TlsContext& context) {
    return SSL_CTX_get0_certificate(context.openssl.get());
}

Error refusal(const TlsContext& renewed, const std::string& why) {
    return invalid_setting("the renewed certificate " + renewed.subject + " " + why);
}

// Returns the names and addresses for which clients accept the certificate.
std::vector<std::string> hosts_of(const X509* certificate) {
    const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(static_cast<GENERAL_NAMES*>(
        X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    std::vector<std::string> hosts;
    for (int index = 0; index < sk_GENERAL_NAME_num(names.get()); ++index) {
        GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), index);
        if (name->type == GEN_DNS) hosts.push_back(text_of(name->d.dNSName));
        if (name->type != GEN_IPADD) continue;
        STACK_OF(CONF_VALUE)* printed = i2v_GENERAL_NAME(nullptr, name, nullptr);
        if (printed) hosts.emplace_back(sk_CONF_VALUE_value(printed, 0)->value);
        sk_CONF_VALUE_pop_free(printed, X509V3_conf_free);
    }
    const X509_NAME* subject = X509_get_subject_name(certificate);
    const X509_NAME_ENTRY* common_name =
        X509_NAME_get_entry(subject, X509_NAME_get_index_by_NID(subject, NID_commonName, -1));
    if (hosts.empty() && common_name)
        hosts.push_back(text_of(X509_NAME_ENTRY_get_data(common_name)));
    return hosts;
}

}  // namespace

bool is_renewed(const TlsContext& current, const TlsContext& renewed) {
    const X509 *before = certificate_of(current), *after = certificate_of(renewed);
    return before && after && X509_cmp(before, after) != 0;
}

bool is_valid_at(const TlsContext& context, WallTime now) {
    return context.valid_from <= now && now <= context.valid_until;
}

Status check_validity(const TlsContext& current, const TlsContext& renewed, WallTime now) {
    if (is_valid_at(renewed, now) || !is_valid_at(current, now)) return {};
    return refusal(renewed, now < renewed.valid_from ? "is not valid yet" : "has expired");
}

Status check_hosts(const TlsContext& current, const TlsContext& renewed) {
    for (const std::string& host : hosts_of(certificate_of(current)))
        if (covers_host(current, host) && !covers_host(renewed, host))
            return refusal(renewed, "is not valid for the host " + host +
                                        "; if that is intended, restart the node, or set "
                                        "ssl.allow.san.changes=true");
    return {};
}

Status check_own_trust(const TlsContext& context, TlsRole role) {
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context.openssl.get(), &chain);
    const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
    X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context.openssl.get()),
                        certificate_of(context), chain);
    X509_STORE_CTX_set_default(check.get(), role == TlsRole::server ? "ssl_server" : "ssl_client");
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
    const bool is_trusted = X509_verify_cert(check.get()) == 1;
    ERR_clear_error();
    if (is_trusted) return {};
    return refusal(context,
                   std::string("would be refused by nodes with the same trust store: ") +
                       X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
}

bool is_about_key(std::string_view setting) {
    return setting.find("ssl.key") != setting.npos;
}

void restore_key_store(Settings* settings, const Settings& previous) {
    for (const auto part : {&Settings::values, &Settings::files}) {
        std::erase_if(settings->*part, [](const auto& each) { return is_about_key(each.first); });
        for (const auto& each : previous.*part)
            if (is_about_key(each.first)) (settings->*part).insert(each);
    }
}

ClientRenewal::ClientRenewal(Read read, Settings settings,
                             std::shared_ptr<const TlsContext> context)
    : read_(std::move(read)), settings_(std::move(settings)), context_(std::move(context)) {}

ClientRenewal::Outcome ClientRenewal::refresh(WallTime now) {
    auto settings = read_();
    if (!settings.ok()) return {context_, settings.error().message};
    const Status used = use(*settings, now);
    if (used.ok()) return {context_, ""};
    restore_key_store(&*settings, settings_);
    const Status rest = use(*settings, now);
    return {context_, (rest.ok() ? used : rest).error().message};
}

Status ClientRenewal::use(const Settings& settings, WallTime now) {
    if (settings == settings_) return {};
    PABAL_TRY_ASSIGN(auto renewed, TlsContext::make(TlsRole::client, settings));
    if (is_renewed(*context_, *renewed)) PABAL_TRY(check_validity(*context_, *renewed, now));
    settings_ = settings;
    context_ = std::move(renewed);
    return {};
}

}  // namespace pabal::security
