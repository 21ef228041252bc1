// Fuzzes what a broker reads from strangers before a login, and from the files and the identity
// provider that logins depend on. Each line of the input is one SASL message.
#include "base/base64.h"
#include "rpc/http.h"
#include "security/jaas.h"
#include "security/jwt.h"
#include "security/key_store.h"
#include "security/sasl.h"
#include "security/text.h"

namespace pabal::security {
namespace {

// Every name is a user, whose password the fuzzer cannot know.
struct Everybody final : Accounts {
    const ScramCredential* credential(std::string_view, ScramMechanism) const override {
        return &only;
    }
    const ScramCredential* any_credential() const override { return &only; }
    std::optional<DelegationToken> token(std::string_view) const override {
        return DelegationToken{"User:ann", {INT64_MAX}};
    }

    ScramCredential only =
        ScramCredential::of(ScramMechanism::sha256, secret_random(32), "salt", 1);
};

SaslServer server_of(const char* mechanism, bool has_keys = true) {
    Settings settings{{{"sasl.mechanism", mechanism},
                       {"sasl.jaas.config", "Module required unsecuredLoginStringClaim_sub=ann;"},
                       {"pabal.sasl.plain.scram.users", "true"},
                       {"delegation.token.secret.key", to_base64(secret_random(32))},
                       {"sasl.oauthbearer.expected.audience", "kafka"},
                       {"sasl.oauthbearer.expected.issuer", "shop"},
                       {key_set_setting, has_keys ? "file:keys" : ""}}};
    settings.files[key_set_setting] =
        R"({"keys":[{"kty":"RSA","e":"AQAB","n":")" + std::string(344, '9') + "\"}]}";
    return sasl_server(settings).value();
}

bool logs_in(SaslServer server, std::string_view input) {
    static const Everybody accounts;
    std::string nonce;
    for (const std::string_view line : split(input, '\n')) {
        std::string message(line);
        if (const auto at = message.find('@'); at != message.npos) message.replace(at, 1, nonce);
        const SaslStep step = server(message, accounts, WallTime{1000});
        if (step.principal || !step.refusal.empty()) return step.principal.has_value();
        nonce = split(step.reply, ',')[0];
    }
    return false;
}

void check_explained(const auto& result) {
    ASSERT(result.ok() || !result.error().message.empty(), "an error has a message");
}

}  // namespace
}  // namespace pabal::security

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal;
    using namespace pabal::security;
    static const SaslServer servers[] = {server_of("PLAIN"), server_of("SCRAM-SHA-256"),
                                         server_of("OAUTHBEARER")};
    static const SaslServer unsecured = server_of("OAUTHBEARER", false);
    const std::string input(data, data + size);
    for (const SaslServer& each : servers) ASSERT(!logs_in(each, input), "a login needs a secret");
    // The input as claims, because few mutations survive base64.
    const std::string token = to_base64_url(R"({"alg":"none"})") + "." + to_base64_url(input) + ".";
    logs_in(unsecured, "n,,\1auth=Bearer " + token + "\1\1");
    check_explained(parse_key_set(input));
    check_explained(read_key_store(input, "", ""));
    check_explained(jaas_options({{}, {{"pabal.jaas.file", input}}}));
    check_explained(pabal::rpc::http_body(input, true));
    return 0;
}
