// What one listener demands of its clients, made from the node's settings and the files that they
// name. Immutable, so any thread may use it.
#pragma once

#include "metadata/broker_config.h"
#include "rpc/credentials.h"
#include "security/principal_rules.h"
#include "security/sasl.h"
#include "security/tls_context.h"

namespace pabal::broker {

// The settings that apply to one listener.
struct ListenerSettings {
    // `node` has all settings of the node. Blocks.
    static Result<ListenerSettings> read(const metadata::BrokerConfig& config,
                                         const security::Texts& node, const std::string& name,
                                         const security::ReadFile& read_file);
    void restore_key_store(const ListenerSettings& previous);
    bool operator==(const ListenerSettings&) const = default;

    std::optional<security::Settings> server;    // If this node has the listener.
    std::vector<security::Settings> mechanisms;  // Of `server`, in the order of the settings.
    std::optional<security::Settings> client;    // If this node connects to it.
};

struct ListenerSecurity {
    // Blocks, because key stores are decrypted.
    static Result<std::shared_ptr<const ListenerSecurity>> make(ListenerSettings settings);
    // Checks whether clients and other nodes would still connect if this replaced `current`.
    Status check_renewal(const ListenerSecurity& current, WallTime now) const;
    // Checks whether nodes with the same trust store would accept this node's certificate.
    Status check_own_certificate() const;

    struct Mechanism {
        security::SaslServer server;
        std::int64_t max_session_ms = 0;  // 0 for no limit.
    };

    ListenerSettings settings;
    std::shared_ptr<const security::TlsContext> tls;  // Null without TLS.
    security::PrincipalRules principal_rules;
    std::map<std::string, Mechanism> mechanisms;  // Empty without SASL.
    std::size_t max_login_frame_bytes = 0;
    Duration login_timeout;
    Duration failure_delay;
    bool disconnects_removed_users = false;
    // How this node logs in to the same listener of other nodes; null if it does not.
    std::shared_ptr<const rpc::Credentials::Profile> own_login;
};

}  // namespace pabal::broker
