#include "rpc/credentials.h"

#include <fmt/format.h>

#include "base/base64.h"
#include "rpc/http.h"
#include "rpc/session.h"
#include "security/jaas.h"
#include "security/json_object.h"
#include "security/jwt.h"
#include "security/text.h"
#include "security/tls_context.h"

namespace pabal::rpc {
namespace {

std::string form_encoded(std::string_view text) {
    std::string encoded;
    for (const unsigned char byte : text)
        encoded += std::isalnum(byte) ? std::string(1, static_cast<char>(byte))
                                      : fmt::format("%{:02X}", byte);
    return encoded;
}

}  // namespace

Result<std::shared_ptr<const Credentials::Profile>> Credentials::Profile::make(
    const security::Settings& settings) {
    using namespace security;
    const std::string protocol = settings.text("security.protocol", "PLAINTEXT");
    if (!contains({"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, to_upper(protocol)))
        return invalid_setting("security.protocol is " + protocol +
                               "; expected PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    Profile made;
    if (settings.uses_tls()) {
        PABAL_TRY_ASSIGN(made.tls, TlsContext::make(TlsRole::client, settings));
    }
    if (settings.uses_sasl()) {
        PABAL_TRY(check_mechanism(settings));
        made.mechanism = settings.text("sasl.mechanism");
        PABAL_TRY_ASSIGN(made.jaas, jaas_options(settings));
        // Keeps surrounding spaces, which belong to a password.
        const auto either = [&](const char* setting, const char* option) {
            const auto found = settings.values.find(setting);
            return found != settings.values.end() ? found->second : made.jaas.values[option];
        };
        if (made.mechanism == "OAUTHBEARER") {
            made.user = either("sasl.oauthbearer.client.credentials.client.id", "clientId");
            made.password =
                either("sasl.oauthbearer.client.credentials.client.secret", "clientSecret");
            made.scope = either("sasl.oauthbearer.scope", "scope");
            made.token_url = settings.text("sasl.oauthbearer.token.endpoint.url");
        } else {
            made.user = either("sasl.username", "username");
            made.password = either("sasl.password", "password");
            if (made.user.empty() || made.password.empty())
                return invalid_setting(
                    made.mechanism +
                    " needs a username and a password, for example in sasl.jaas.config");
        }
    }
    return std::make_shared<const Profile>(std::move(made));
}

bool Credentials::Profile::has_token_source() const {
    return !token_url.empty() || !security::unsecured_token(jaas, WallTime()).empty();
}

void Credentials::use(std::shared_ptr<const Profile> profile) {
    const std::lock_guard lock(mutex_);
    profile_ = std::move(profile);
}

void Credentials::set_token(std::string token, security::Texts extensions) {
    const std::lock_guard lock(mutex_);
    token_ = {std::move(token), std::move(extensions), Instant::never()};
}

std::shared_ptr<const Credentials::Profile> Credentials::profile() const {
    const std::lock_guard lock(mutex_);
    return profile_;
}

io::Task<Status> Credentials::start_tls(io::Stream* stream, std::string host, Instant deadline) {
    const io::TlsOptions options{profile()->tls, host};
    if (!options.context) co_return Status();
    auto secured = co_await stream->start_tls(options, deadline);
    const std::lock_guard lock(mutex_);
    tls_has_worked_ |= secured.ok();
    if (secured.ok()) co_return Status();
    // A plain listener of Kafka closes the connection, but so does a broker that is stopping.
    if (!tls_has_worked_ && secured.error().errno_value == ENOMSG &&
        ++unanswered_handshake_count_ >= 3)
        co_return security::login_failure(secured.error().message);
    co_return connection_error(secured.error());
}

io::Task<Result<security::SaslClient>> Credentials::sasl_client(const io::Ports* ports,
                                                                Instant deadline) {
    const auto own = profile();
    if (own->mechanism == "PLAIN") co_return security::plain_client(own->user, own->password);
    if (const auto scram = security::scram_mechanism(own->mechanism)) {
        const std::string nonce = to_base64_url(security::secret_random(18));
        const auto salt = std::bind_front(&Credentials::salted_password, this, *own);
        co_return security::scram_client(*scram, own->user, own->jaas.boolean("tokenauth"), nonce,
                                         salt);
    }
    std::unique_lock lock(mutex_);
    if (token_.renew_at <= ports->clock.now()) {
        lock.unlock();
        auto obtained = co_await obtain_token(ports, own.get(), deadline);
        if (!obtained.ok()) {
            const auto [code, why] = obtained.error();
            co_return Error{
                code == ErrorCode::invalid_config ? ErrorCode::sasl_authentication_failed : code,
                "cannot get a token from sasl.oauthbearer.token.endpoint.url: " + why};
        }
        lock.lock();
        token_ = std::move(*obtained);
    }
    co_return security::oauthbearer_client(token_.text, token_.extensions);
}

io::Task<Result<Credentials::Token>> Credentials::obtain_token(const io::Ports* ports,
                                                               const Profile* profile,
                                                               Instant deadline) {
    if (!profile->has_token_source())
        co_return security::invalid_setting("it is not set, and there is no token callback");
    Token token;
    for (const auto& [option, value] : profile->jaas.values) {
        std::string_view name = option;
        if (security::skip(&name, "extension_") ||
            security::skip(&name, "unsecuredLoginExtension_"))
            token.extensions.emplace(name, value);
    }
    if (profile->token_url.empty()) {
        token.text = security::unsecured_token(profile->jaas, ports->clock.wall_now());
        co_return token;
    }
    if (const auto path = security::path_in(profile->token_url)) {
        IoResult<std::string> content = IoError();
        std::function<void()> read = [&] {
            content = io::read_file(ports->disk, *path, security::max_file_bytes);
        };
        co_await ports->disk.run(read);
        if (!content.ok()) co_return security::invalid_setting(content.error().message);
        token.text = security::trim(*content);
        co_return token;
    }
    HttpRequest request{profile->token_url,
                        "Basic " + to_base64(profile->user + ":" + profile->password),
                        "grant_type=client_credentials", profile->jaas};
    if (!profile->scope.empty()) request.form += "&scope=" + form_encoded(profile->scope);
    auto body = co_await http_call(ports, request, deadline);
    if (!body.ok()) co_return body.error();
    auto response = security::JsonObject::parse(*body);
    if (response) token.text = response->text("access_token");
    if (token.text.empty()) co_return security::invalid_setting("the response has no access_token");
    const double seconds = std::clamp(response->numbers["expires_in"], 0.0, 86400.0);
    token.renew_at = ports->clock.now() + Duration::seconds(static_cast<std::int64_t>(seconds / 2));
    co_return token;
}

std::string Credentials::salted_password(const Profile& profile, const std::string& salt,
                                         int iterations) {
    const auto input = std::tuple(profile.mechanism, profile.password, salt, iterations);
    std::unique_lock lock(mutex_);
    if (salted_from_ == input) return salted_;
    lock.unlock();
    const auto hash = security::hash_of(*security::scram_mechanism(profile.mechanism));
    const std::string salted = security::pbkdf2(hash, profile.password, salt, iterations);
    lock.lock();
    salted_from_ = input;
    return salted_ = salted;
}

}  // namespace pabal::rpc
