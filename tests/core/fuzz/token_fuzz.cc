// Fuzzes what logins read besides SASL messages: tokens, key sets, the responses of an identity
// provider, and JAAS.
#include "base/base64.h"
#include "rpc/http.h"
#include "security/jaas.h"
#include "security/jwt.h"
#include "security/text.h"

namespace pabal::security {
namespace {

constexpr WallTime now{1000};

void check_explained(const auto& result) {
    ASSERT(result.ok() || !result.error().message.empty(), "an error has a message");
}

void check_token(const TokenValidator& validator, const std::string& text) {
    const auto token = validator.validate(text, now);
    ASSERT(token.ok() ? !token->user.empty() : !token.error().reason.empty(),
           "a token has a user, or a refusal has a reason");
}

// The lines of the input are a key set, a header and a signature.
void check_forgery(std::string_view input) {
    auto lines = split(input, '\n');
    lines.resize(3);
    const Settings settings{{{key_set_setting, "file:keys"},
                             {"sasl.oauthbearer.allow.unverified.audience", "true"},
                             {"sasl.oauthbearer.allow.unverified.issuer", "true"}},
                            {{key_set_setting, std::string(lines[0])}}};
    const auto validator = TokenValidator::make(settings, {});
    check_explained(validator);
    if (!validator.ok()) return;
    const std::string token = to_base64_url(lines[1]) + "." +
                              to_base64_url(R"({"sub":"ann","exp":9})") + "." +
                              std::string(lines[2]);
    ASSERT(!validator->validate(token, now).ok(), "a token needs the private key");
}

void check_jaas(const Settings& settings) {
    const auto options = jaas_options(settings);
    check_explained(options);
    if (!options.ok()) return;
    const std::string token = unsecured_token(*options, now);
    if (const auto validator = TokenValidator::make({}, *options); validator.ok())
        check_token(*validator, token);
}

}  // namespace
}  // namespace pabal::security

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal;
    using namespace pabal::security;
    static const TokenValidator unsecured =
        TokenValidator::make({{{"sasl.oauthbearer.expected.audience", "kafka"}}},
                             {{{"unsecuredValidatorRequiredScope", "read"}}})
            .value();
    const std::string input(data, data + size);
    // The input as claims, because few mutations survive base64.
    check_token(unsecured, to_base64_url(R"({"alg":"none"})") + "." + to_base64_url(input) + ".");
    check_forgery(input);
    check_jaas({{{"sasl.jaas.config", input}}});
    check_jaas({{{"sasl.mechanism", "OAUTHBEARER"}}, {{"pabal.jaas.file", input}}});
    check_explained(rpc::http_body(input, true));
    return 0;
}
