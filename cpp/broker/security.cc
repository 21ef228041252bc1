#include "broker/security.h"

#include <algorithm>
#include <set>

#include "rpc/http.h"
#include "security/certificate_review.h"
#include "security/jaas.h"
#include "security/jwt.h"
#include "security/renewal.h"
#include "wire/config_table.h"

namespace pabal::broker {
namespace {

constexpr Duration key_fetch_timeout = Duration::seconds(5);

// Returns the defaults, the properties and the dynamic settings, each replacing those before.
security::Texts all_settings(const metadata::BrokerConfig& config, security::Texts dynamic) {
    dynamic.insert(config.properties().begin(), config.properties().end());
    for (const wire::ConfigRow& row : wire::config_table())
        if (row.scope == wire::ConfigScope::broker && row.default_value)
            dynamic.emplace(row.name, *row.default_value);
    return dynamic;
}

security::Texts key_settings_in(security::Texts settings) {
    std::erase_if(settings, [](const auto& each) { return !security::is_about_key(each.first); });
    return settings;
}

// Returns an empty text unless the mechanism gets its keys by HTTP.
std::string key_set_url(const security::Settings& mechanism) {
    const std::string url = mechanism.text(security::key_set_setting);
    return mechanism.text("sasl.mechanism") == "OAUTHBEARER" && !security::path_in(url) ? url : "";
}

}  // namespace

Security::Security(const io::Ports* ports, const metadata::BrokerConfig* config, const Logger* log,
                   rpc::NodeCredentials credentials, ReadProvided read_provided)
    : ports_(ports),
      config_(config),
      log_(log),
      credentials_(std::move(credentials)),
      read_provided_(std::move(read_provided)) {
    std::set<std::string> names{config->controller_listener()};
    for (const auto& each : config->listeners()) names.insert(each.bind.name);
    for (const std::string& name : names)
        if (config->security_protocol(name) != "PLAINTEXT") listeners_.push_back({name});
}

io::Task<Status> Security::start() {
    if (listeners_.empty()) co_return Status();
    co_await reload();
    for (const Listener& each : listeners_)
        if (!each.current) co_return security::invalid_setting(each.problem);
    co_await fetch_key_sets();
    watching_ = true;
    io::detach(watch());
    co_return Status();
}

io::Task<void> Security::stop() {
    stopping_ = true;
    changed_.notify_all();
    while (watching_) co_await changed_.wait(&ports_->clock);
}

std::shared_ptr<const ListenerSecurity> Security::listener(const std::string& name) const {
    const auto found = std::ranges::find(listeners_, name, &Listener::name);
    return found == listeners_.end() ? nullptr : found->current;
}

void Security::apply(const metadata::ClusterImage& image) {
    const auto& own =
        image.config(metadata::ResourceType::broker, std::to_string(config_->node_id().value()));
    if (own == dynamic_) return;
    dynamic_ = own;
    next_reload_ = Instant();
    changed_.notify_all();
}

io::Task<Status> Security::validate(Changes changes) {
    security::Texts dynamic = dynamic_;
    for (const auto& [name, value] : changes) {
        if (!name.starts_with("listener.name.") && !name.starts_with("ssl.") &&
            !name.starts_with("sasl."))
            continue;
        dynamic.erase(name);
        if (value) dynamic.emplace(name, *value);
        // Kafka's operators write the same path again after they have replaced a key store.
        next_reload_ = Instant();
    }
    if (next_reload_ != Instant()) co_return Status();
    changed_.notify_all();
    for (std::size_t index = 0; index < listeners_.size(); ++index) {
        auto loaded = co_await load(listeners_[index], dynamic, true);
        if (!loaded.problem.empty()) co_return Error{ErrorCode::invalid_request, loaded.problem};
    }
    co_return Status();
}

void Security::want_new_keys() {
    // The pause keeps clients from flooding the identity provider through the broker.
    next_fetch_ = std::min(
        next_fetch_,
        last_fetch_ + Duration::milliseconds(config_->integer("pabal.security.reload.ms")));
    changed_.notify_all();
}

void Security::review_trust_stores() const {
    for (const Listener& each : listeners_) {
        const auto& own_login = each.current->own_login;
        const auto& tls = own_login ? own_login->tls : each.current->tls;
        const auto& server = each.current->settings.server;
        const bool checks_clients = server && server->text("ssl.client.auth", "none") != "none";
        if (!tls || (!own_login && !checks_clients)) continue;
        for (const auto& [subject, flaw] : security::flaws_of_trust(*tls, ports_->clock.wall_now()))
            log_->warning("OpenSSL is stricter than Java about an authority in the trust store",
                          {{"listener", each.name}, {"subject", subject}, {"why", flaw}});
    }
}

void Security::review_own_certificates() const {
    for (const Listener& each : listeners_) {
        const Status accepted = each.current->check_own_certificate();
        if (accepted.ok()) continue;
        log_->warning("other nodes may refuse this node's certificate",
                      {{"listener", each.name}, {"why", accepted.error().message}});
    }
}

void Security::add_metrics(Metrics* sum) const {
    for (const Listener& each : listeners_) {
        if (!each.current || !each.current->tls) continue;
        sum->gauge("pabal_certificate_expiry_timestamp_seconds",
                   "When the listener's certificate or an authority above it expires.",
                   {{"listener", each.name}})
            .set(each.current->tls->chain_valid_until.milliseconds / 1000);
        for (const auto& [subject, until] : each.current->tls->trusted_until) {
            sum->gauge("pabal_authority_expiry_timestamp_seconds",
                       "When a certificate of the listener's trust store expires.",
                       {{"listener", each.name}, {"subject", subject}})
                .set(until.milliseconds / 1000);
        }
    }
}

io::Task<void> Security::watch() {
    while (!stopping_) {
        const Instant due = std::min(next_fetch_, next_reload_);
        if (due > ports_->clock.now()) {
            co_await changed_.wait(&ports_->clock, due);
        } else if (due == next_fetch_) {
            co_await fetch_key_sets();
        } else {
            co_await reload();
        }
    }
    watching_ = false;
    changed_.notify_all();
}

io::Task<void> Security::reload() {
    io::Turnstile::Pass pass(&reloading_, &ports_->clock);
    co_await pass.admitted();
    next_reload_ =
        ports_->clock.now() + Duration::milliseconds(config_->integer("pabal.security.reload.ms"));
    if (read_provided_) co_await ask_providers();
    for (std::size_t index = 0; index < listeners_.size(); ++index) {
        Listener* each = &listeners_[index];
        // `validate` has checked a dynamic key store against the one before it. After a restart, it
        // replaces that of the properties, which no client has seen.
        const security::Texts dynamic_key = key_settings_in(dynamic_);
        auto loaded = co_await load(*each, dynamic_, dynamic_key == each->dynamic_key);
        const bool is_new = std::exchange(each->problem, loaded.problem) != loaded.problem;
        each->inputs = std::move(loaded.inputs);
        if (loaded.problem.empty()) {
            each->dynamic_key = dynamic_key;
        } else if (is_new && each->current) {
            log_->warning("keeping the previous security settings", {{"reason", each->problem}});
        }
        install(each, loaded.security);
    }
}

io::Task<void> Security::ask_providers() {
    Result<security::Texts> provided = Error();
    std::function<void()> work = [&] { provided = read_provided_(); };
    co_await ports_->disk.run(work);
    if (provided.ok()) {
        provided_ = std::move(*provided);
        providers_problem_.clear();
    } else if (providers_problem_ != provided.error().message) {
        providers_problem_ = provided.error().message;
        log_->warning("keeping the previous values of the config providers",
                      {{"reason", providers_problem_}});
    }
}

io::Task<Security::Loaded> Security::load(Listener listener, security::Texts dynamic,
                                          bool checks_renewal) {
    const security::Texts key_sets = key_sets_;
    const WallTime now = ports_->clock.wall_now();
    dynamic.insert(provided_.begin(), provided_.end());
    Loaded loaded{listener.current, "", {dynamic, key_sets, {}}};
    // Reads each file once, so that all settings have the same version of it.
    const auto read = [&](const std::string& path) -> IoResult<std::string> {
        security::Texts& files = loaded.inputs.files;
        if (const auto known = files.find(path); known != files.end()) return known->second;
        auto content = io::read_file(ports_->disk, path, security::max_file_bytes);
        if (content.ok()) files.emplace(path, *content);
        return content;
    };
    // Making the settings takes milliseconds, and most reloads find nothing new.
    const auto is_unchanged = [&] {
        const Inputs& last = listener.inputs;
        return listener.current && listener.problem.empty() && last.dynamic == dynamic &&
               last.key_sets == key_sets && std::ranges::all_of(last.files, [&](const auto& file) {
                   const auto content = read(file.first);
                   return content.ok() && *content == file.second;
               });
    };
    const auto use = [&](const ListenerSettings& settings) -> Status {
        if (listener.current && listener.current->settings == settings) return {};
        PABAL_TRY_ASSIGN(auto made, ListenerSecurity::make(settings));
        if (listener.current && checks_renewal)
            PABAL_TRY(made->check_renewal(*listener.current, now));
        loaded.security = std::move(made);
        return {};
    };
    const auto read_and_use = [&]() -> Status {
        PABAL_TRY_ASSIGN(
            auto settings,
            ListenerSettings::read(*config_, all_settings(*config_, dynamic), listener.name, read));
        for (security::Settings& mechanism : settings.mechanisms)
            if (const auto set = key_sets.find(key_set_url(mechanism)); set != key_sets.end())
                mechanism.files[security::key_set_setting] = set->second;
        const Status used = use(settings);
        if (used.ok() || !listener.current) return used;
        // A refused certificate must not hold up the removal of a user, an authority or a key.
        settings.restore_key_store(listener.current->settings);
        PABAL_TRY(use(settings));
        return used;
    };
    std::function<void()> work = [&] {
        if (is_unchanged()) return;
        if (const Status used = read_and_use(); !used.ok())
            loaded.problem = "listener " + listener.name + ": " + used.error().message;
    };
    co_await ports_->disk.run(work);
    co_return loaded;
}

void Security::install(Listener* listener, std::shared_ptr<const ListenerSecurity> loaded) {
    if (loaded == listener->current) return;
    if (listener->current)
        log_->info("loaded new security settings", {{"listener", listener->name}});
    listener->current = loaded;
    if (listener->name == config_->controller_listener())
        credentials_.controllers->use(loaded->own_login);
    if (listener->name == config_->inter_broker_listener())
        credentials_.brokers->use(loaded->own_login);
    const WallTime now = ports_->clock.wall_now();
    if (const auto& tls = loaded->tls; tls && !security::is_valid_at(*tls, now))
        log_->warning(now < tls->valid_from ? "the certificate is not valid yet"
                                            : "the certificate has expired",
                      {{"listener", listener->name}, {"subject", tls->subject}});
    else if (tls && tls->chain_valid_until < now)
        log_->warning("an authority of the certificate has expired",
                      {{"listener", listener->name}, {"subject", tls->subject}});
}

// A broker starts even while the identity provider is down, and keeps the keys that it has.
io::Task<void> Security::fetch_key_sets() {
    last_fetch_ = ports_->clock.now();
    next_fetch_ = Instant::never();
    std::vector<rpc::HttpRequest> requests;
    for (const Listener& each : listeners_) {
        for (const security::Settings& mechanism : each.current->settings.mechanisms) {
            if (key_set_url(mechanism).empty()) continue;
            requests.push_back(
                {.url = key_set_url(mechanism), .tls = *security::jaas_options(mechanism)});
            const auto refresh = Duration::milliseconds(
                mechanism.integer("sasl.oauthbearer.jwks.endpoint.refresh.ms"));
            next_fetch_ =
                std::min(next_fetch_, last_fetch_ + std::max(refresh, Duration::seconds(1)));
        }
    }
    for (std::size_t index = 0; index < requests.size() && !stopping_; ++index) {
        const Instant deadline = ports_->clock.now() + key_fetch_timeout;
        auto body = co_await rpc::http_call(ports_, requests[index], deadline);
        const auto keys = body.ok() ? security::parse_key_set(*body) : body.error();
        if (keys.ok()) {
            key_sets_[requests[index].url] = *body;
        } else {
            log_->warning("could not fetch the keys of OAUTHBEARER",
                          {{"url", requests[index].url}, {"reason", keys.error().message}});
            want_new_keys();
        }
    }
    co_await reload();
}

}  // namespace pabal::broker
