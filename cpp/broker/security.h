// Keeps the security of a node's listeners up to date with its settings, its files, its config
// providers and the key sets of OAUTHBEARER. A change applies to later logins; one that cannot be
// loaded, or that would lock clients out, is logged and left out. Lives on the first shard, and
// leaves the loading to the disk pool.
#pragma once

#include "base/log.h"
#include "base/metrics.h"
#include "broker/listener_security.h"
#include "io/condition.h"
#include "io/turnstile.h"

namespace pabal::broker {

class Security {
public:
    // Nothing removes a dynamic setting.
    using Changes = std::map<std::string, std::optional<std::string>>;
    // Returns the current values of the properties that come from config providers. Blocks.
    using ReadProvided = std::function<Result<security::Texts>()>;

    // The pointers outlive this object, which fills `credentials`. `read_provided` may be empty.
    Security(const io::Ports* ports, const metadata::BrokerConfig* config, const Logger* log,
             rpc::NodeCredentials credentials, ReadProvided read_provided);

    io::Task<Status> start();
    io::Task<void> stop();

    // Returns null for a listener with PLAINTEXT.
    std::shared_ptr<const ListenerSecurity> listener(const std::string& name) const;
    // Takes over this node's dynamic settings.
    void apply(const metadata::ClusterImage& image);
    // Loads what has changed, and logs what cannot be loaded.
    io::Task<void> reload();
    // Checks whether the listeners would work with these changes of the node's dynamic settings.
    io::Task<Status> validate(Changes changes);
    // Fetches the key sets soon, because a token was signed with an unknown key.
    void want_new_keys();
    // Warns of trusted authorities whose certificates Java accepts and OpenSSL refuses.
    void review_trust_stores() const;
    // Warns of this node's certificates that other nodes would refuse.
    void review_own_certificates() const;
    void add_metrics(Metrics* sum) const;

private:
    // What a listener's settings were made of, besides the properties.
    struct Inputs {
        security::Texts dynamic;
        security::Texts key_sets;
        security::Texts files;  // By path.
    };
    struct Loaded {
        // With a problem: the current one, or all changes except that of the key store.
        std::shared_ptr<const ListenerSecurity> security;
        std::string problem;
        Inputs inputs;
    };
    struct Listener {
        std::string name;
        std::shared_ptr<const ListenerSecurity> current;
        std::string problem;  // The last one that was logged.
        security::Texts dynamic_key;  // The dynamic settings of the key store of `current`.
        Inputs inputs;
    };

    io::Task<void> watch();
    io::Task<void> ask_providers();
    io::Task<Loaded> load(Listener listener, security::Texts dynamic, bool checks_renewal);
    void install(Listener* listener, std::shared_ptr<const ListenerSecurity> loaded);
    io::Task<void> fetch_key_sets();

    const io::Ports* ports_;
    const metadata::BrokerConfig* config_;
    const Logger* log_;
    rpc::NodeCredentials credentials_;
    ReadProvided read_provided_;
    security::Texts provided_;
    std::string providers_problem_;  // The last one that was logged.
    std::vector<Listener> listeners_;
    security::Texts dynamic_;
    security::Texts key_sets_;  // By URL.
    Instant next_reload_;
    Instant last_fetch_;
    Instant next_fetch_;
    bool watching_ = false;
    bool stopping_ = false;
    io::Condition changed_;
    io::Turnstile reloading_;
};

}  // namespace pabal::broker
