// OAUTHBEARER (RFC 7628): one message with a token. The broker answers a bad token with a JSON
// object, and fails the login when the client has acknowledged that.
#include <fmt/format.h>

#include "security/json_object.h"
#include "security/jwt.h"
#include "security/sasl.h"
#include "security/text.h"

namespace pabal::security {
namespace {

constexpr char field_end = '\x01';

struct BearerServer {
    SaslStep operator()(std::string_view message, const Accounts&, WallTime now) {
        if (!refusal.empty()) return {.refusal = refusal};
        constexpr std::string_view label = "auth=bearer ";
        const auto fields = split(message, field_end);
        const auto header = split(fields[0], ',');
        const auto bearer = std::find_if(fields.begin(), fields.end(), [&](std::string_view each) {
            return to_lower(each.substr(0, label.size())) == label;
        });
        if (header.size() != 3 || header[0] != "n" || bearer == fields.end() ||
            !fields.back().empty())
            return SaslStep::refused(": the OAUTHBEARER message is malformed");
        const auto token = validator->validate(trim(bearer->substr(label.size())), now);
        if (!token.ok()) {
            using enum TokenRefusal::Kind;
            const auto kind = token.error().kind;
            refusal =
                fmt::format(R"({{"status":"{}","error_description":{}}})",
                            kind == insufficient_scope ? "insufficient_scope" : "invalid_token",
                            json_string(token.error().reason));
            return {.reply = refusal, .needs_new_keys = kind == unknown_key};
        }
        if (!header[1].empty() && header[1] != "a=" + token->user)
            return SaslStep::refused(": the authorization id differs from the token's user",
                                     token->user);
        return {.principal = Principal::user(token->user), .expires = token->expires};
    }

    std::shared_ptr<const TokenValidator> validator;
    std::string refusal;
};

}  // namespace

Result<SaslServer> oauthbearer_server(const Settings& settings, const Settings& jaas) {
    PABAL_TRY_ASSIGN(auto validator, TokenValidator::make(settings, jaas));
    return SaslServer(BearerServer{std::make_shared<const TokenValidator>(std::move(validator))});
}

SaslClient oauthbearer_client(const std::string& token, const Texts& extensions) {
    std::string fields = fmt::format("n,,{0}auth=Bearer {1}{0}", field_end, token);
    for (const auto& [name, value] : extensions) fields += name + "=" + value + field_end;
    return [message = std::optional(fields + field_end)](std::string_view reply) mutable {
        return reply.empty() ? std::exchange(message, std::nullopt) : std::string(1, field_end);
    };
}

}  // namespace pabal::security
