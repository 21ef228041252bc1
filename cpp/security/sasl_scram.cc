// SCRAM (RFC 5802) without channel binding. With the extension tokenauth=true, the user is the id
// of a delegation token (KIP-48).
//
//     client  n,,n=USER,r=NONCE
//     broker  r=LONGER_NONCE,s=SALT,i=ITERATIONS
//     client  c=biws,r=LONGER_NONCE,p=PROOF
//     broker  v=SIGNATURE
#include <fmt/format.h>

#include <charconv>

#include "base/base64.h"
#include "security/sasl_scram.h"
#include "security/text.h"

namespace pabal::security {
namespace {

std::string exclusive_or(std::string a, std::string_view b) {
    for (std::size_t at = 0; at < std::min(a.size(), b.size()); ++at) a[at] ^= b[at];
    return a;
}

std::string escaped_name(std::string_view name) {
    std::string text;
    for (const char c : name) text += c == ',' ? "=2C" : c == '=' ? "=3D" : std::string(1, c);
    return text;
}

// Returns an empty name if `text` is malformed.
std::string unescaped_name(std::string_view text) {
    std::string name;
    while (!text.empty()) {
        if (skip(&text, "=2C")) {
            name += ',';
        } else if (skip(&text, "=3D")) {
            name += '=';
        } else if (text[0] == '=') {
            return "";
        } else {
            name += text[0];
            text.remove_prefix(1);
        }
    }
    return name;
}

constexpr std::string_view token_extension = "tokenauth=true";

struct ScramServer {
    SaslStep operator()(std::string_view message, const Accounts& accounts, WallTime now) {
        return nonce.empty() ? challenge(message, accounts) : verify(message, accounts, now);
    }

    // Only the challenge hashes a password: that of a delegation token, or a controller's own.
    bool is_quick(std::string_view message) const {
        return !nonce.empty() ||
               (own_password.empty() && message.find(token_extension) == message.npos);
    }

    SaslStep challenge(std::string_view message, const Accounts& accounts) {
        auto parts = split(message, ',');
        if (parts.size() >= 4 && (parts[0] == "n" || parts[0] == "y") && skip(&parts[2], "n=") &&
            skip(&parts[3], "r=") && !parts[3].empty())
            user = unescaped_name(parts[2]);
        if (user.empty())
            return SaslStep::refused(
                ": the first SCRAM message is malformed; expected n,,n=USER,r=NONCE");
        if (!parts[1].empty() && parts[1] != "a=" + escaped_name(user))
            return SaslStep::refused(": the authorization id differs from the username", user);
        is_token = std::find(parts.begin() + 4, parts.end(), token_extension) != parts.end();
        header = message.substr(0, parts[0].size() + parts[1].size() + 2);
        client_nonce = parts[3];
        nonce = client_nonce + to_base64_url(secret_random(18));
        look_up(accounts);
        std::string reply =
            fmt::format("r={},s={},i={}", nonce, to_base64(credential.salt), credential.iterations);
        transcript = fmt::format("{},{},", message.substr(header.size()), reply);
        return {.reply = std::move(reply)};
    }

    void look_up(const Accounts& accounts) {
        credential = decoy_credential(accounts, user, mechanism);
        if (is_token) {
            if (!token_key.empty()) derive(to_base64(token_hmac(token_key, user)));
        } else if (const ScramCredential* kept = accounts.credential(user, mechanism)) {
            credential = *kept;
            account = mechanism;
        } else if (user == own_user && !own_password.empty()) {
            derive(own_password);
        }
    }

    void derive(std::string_view password) {
        const std::string salted =
            pbkdf2(hash_of(mechanism), password, credential.salt, credential.iterations);
        credential = ScramCredential::of(mechanism, salted, credential.salt, credential.iterations);
    }

    SaslStep verify(std::string_view message, const Accounts& accounts, WallTime now) {
        auto parts = split(message, ',');
        if (parts.size() < 3 || !skip(&parts[0], "c=") || !skip(&parts[1], "r=") ||
            !skip(&parts.back(), "p="))
            return SaslStep::refused(
                ": the final SCRAM message is malformed; expected c=BINDING,r=NONCE,p=PROOF", user);
        // librdkafka before 2.6.1 repeats its part of the nonce.
        if (from_base64(parts[0]) != header ||
            (parts[1] != nonce && parts[1] != client_nonce + nonce))
            return SaslStep::refused(": the final SCRAM message does not belong to the first",
                                     user);
        transcript += message.substr(0, message.rfind(','));
        const Hash hash = hash_of(mechanism);
        const std::string client_key = exclusive_or(from_base64(parts.back()).value_or(""),
                                                    hmac(hash, credential.stored_key, transcript));
        bool valid = same_secret(digest(hash, client_key), credential.stored_key);
        SaslStep step{.principal = Principal::user(user), .account = account};
        if (valid && account) {  // The user may have been removed since the challenge.
            const ScramCredential* kept = accounts.credential(user, mechanism);
            valid = kept && *kept == credential;
        } else if (valid && is_token) {
            const auto token = accounts.token(user);
            valid = token && token->expires > now;
            if (valid) {
                step = {.principal = Principal{token->owner, true},
                        .expires = token->expires,
                        .token_id = user};
            }
        }
        // Some clients look for Kafka's wording.
        if (!valid)
            return SaslStep::refused(
                fmt::format(
                    " during authentication due to invalid credentials with SASL mechanism {}",
                    name_of(mechanism)),
                user);
        step.reply = "v=" + to_base64(hmac(hash, credential.server_key, transcript));
        return step;
    }

    ScramMechanism mechanism;
    std::string token_key;
    // A controller accepts its own login while it does not know that user: users are in the
    // metadata log, which needs a quorum first.
    std::string own_user;
    std::string own_password;

    std::string user;
    bool is_token = false;
    std::optional<ScramMechanism> account;
    std::string header;
    std::string client_nonce;
    std::string nonce;
    std::string transcript;  // What both sides sign.
    ScramCredential credential;
};

struct ScramClient {
    using Next = std::optional<std::string>;

    Result<Next> operator()(std::string_view reply) {
        if (!std::exchange(started, true)) return Next("n,," + first_message);
        if (signature.empty()) return prove(reply);
        if (same_secret(split(reply, ',')[0], signature)) return Next();
        return login_failure("the broker did not prove that it knows the password");
    }

    Result<Next> prove(std::string_view reply) {
        constexpr int most_iterations = 1'000'000;
        auto parts = split(reply, ',');
        int iterations = 0;
        if (parts.size() >= 3 && parts[0].starts_with("r=" + nonce) && skip(&parts[1], "s=") &&
            from_base64(parts[1]) && skip(&parts[2], "i="))
            std::from_chars(parts[2].data(), parts[2].data() + parts[2].size(), iterations);
        if (iterations < min_scram_iterations || iterations > most_iterations)
            return login_failure("the broker's SCRAM challenge is malformed or too weak");
        const Hash hash = hash_of(mechanism);
        const std::string salted = salt_password(*from_base64(parts[1]), iterations);
        const auto keys = ScramCredential::of(mechanism, salted, "", iterations);
        const std::string last = fmt::format("c=biws,{}", parts[0]);
        const std::string transcript = fmt::format("{},{},{}", first_message, reply, last);
        signature = "v=" + to_base64(hmac(hash, keys.server_key, transcript));
        const std::string proof =
            exclusive_or(hmac(hash, salted, "Client Key"), hmac(hash, keys.stored_key, transcript));
        return Next(last + ",p=" + to_base64(proof));
    }

    ScramMechanism mechanism;
    std::string first_message;
    std::string nonce;
    SaltPassword salt_password;
    bool started = false;
    std::string signature;  // What the broker has to answer.
};

}  // namespace

SaslServer scram_server(ScramMechanism mechanism, const Settings& settings, const Settings& jaas) {
    ScramServer server{mechanism, settings.text("delegation.token.secret.key")};
    if (settings.boolean("listener.of.controller")) {
        server.own_user = jaas.text("username");
        server.own_password = jaas.text("password");
    }
    return server;
}

bool is_quick_scram_step(const SaslServer& server, std::string_view message) {
    const auto* scram = server.target<ScramServer>();
    return scram && scram->is_quick(message);
}

SaslClient scram_client(ScramMechanism mechanism, std::string_view user, bool is_token,
                        std::string nonce, SaltPassword salt_password) {
    std::string first =
        fmt::format("n={},r={}{}", escaped_name(user), nonce, is_token ? ",tokenauth=true" : "");
    return ScramClient{mechanism, std::move(first), std::move(nonce), std::move(salt_password)};
}

}  // namespace pabal::security
