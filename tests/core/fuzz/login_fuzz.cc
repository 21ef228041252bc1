// Fuzzes the SASL messages that a broker reads from strangers, and that a client reads from a
// broker. Each line of the input is one message; @ stands for the nonce of the other side.
#include "base/base64.h"
#include "security/jwt.h"
#include "security/sasl.h"
#include "security/text.h"

namespace pabal::security {
namespace {

constexpr auto sha256 = ScramMechanism::sha256;

// Every name is a user with the same credential.
struct Everybody final : Accounts {
    explicit Everybody(ScramCredential credential) : only(std::move(credential)) {}

    const ScramCredential* credential(std::string_view, ScramMechanism) const override {
        return &only;
    }
    const ScramCredential* any_credential() const override { return &only; }
    std::optional<DelegationToken> token(std::string_view) const override {
        return DelegationToken{"User:ann", {INT64_MAX}};
    }

    ScramCredential only;
};

SaslServer server_of(const char* mechanism) {
    Settings settings{{{"sasl.mechanism", mechanism},
                       {"pabal.sasl.plain.scram.users", "true"},
                       {"delegation.token.secret.key", to_base64(secret_random(32))},
                       {"sasl.oauthbearer.expected.audience", "kafka"},
                       {"sasl.oauthbearer.expected.issuer", "shop"},
                       {key_set_setting, "file:keys"}}};
    settings.files[key_set_setting] =
        R"({"keys":[{"kty":"RSA","e":"AQAB","n":")" + std::string(344, '9') + "\"}]}";
    return sasl_server(settings).value();
}

std::string with_nonce(std::string_view line, std::string_view nonce) {
    std::string message(line);
    if (const auto at = message.find('@'); at != message.npos) message.replace(at, 1, nonce);
    return message;
}

bool logs_in(SaslServer server, std::string_view input) {
    static const Everybody accounts(ScramCredential::of(sha256, secret_random(32), "salt", 1));
    std::string nonce;
    for (const std::string_view line : split(input, '\n')) {
        const SaslStep step = server(with_nonce(line, nonce), accounts, WallTime{1000});
        if (step.principal || !step.refusal.empty()) return step.principal.has_value();
        nonce = split(step.reply, ',')[0];
    }
    return false;
}

// Stands in for pbkdf2, which would take nearly all of the time.
std::string salted_password(const std::string&, int iterations) {
    static const std::string secret = secret_random(32);
    ASSERT(iterations >= min_scram_iterations && iterations <= 1'000'000,
           "a broker can neither weaken the hash nor keep the client busy");
    return secret;
}

bool convinces_client(std::string_view input) {
    SaslClient client = scram_client(sha256, "ann", false, "nonce", salted_password);
    ASSERT(client("").ok(), "the client begins");
    for (const std::string_view line : split(input, '\n')) {
        const auto next = client(with_nonce(line, "r=nonce"));
        if (!next.ok() || !*next) return next.ok();
    }
    return false;
}

// Returns the principal of a client that knows its password.
std::optional<Principal> honest_login(SaslServer server, std::string_view user) {
    static const Everybody accounts(ScramCredential::of(
        sha256, salted_password("salt", min_scram_iterations), "salt", min_scram_iterations));
    SaslClient client = scram_client(sha256, user, false, "nonce", salted_password);
    SaslStep step;
    while (const auto message = client(step.reply).value())
        step = server(*message, accounts, WallTime{1000});
    return step.principal;
}

}  // namespace
}  // namespace pabal::security

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal::security;
    static const SaslServer servers[] = {server_of("SCRAM-SHA-256"), server_of("PLAIN"),
                                         server_of("OAUTHBEARER")};
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    for (const SaslServer& each : servers) ASSERT(!logs_in(each, input), "a login needs a secret");
    ASSERT(!convinces_client(input), "a broker has to know the password");
    if (const std::string_view user = input.substr(0, 16); !user.empty())
        ASSERT(honest_login(servers[0], user).value().name() == user, "a name arrives unchanged");
    return 0;
}
