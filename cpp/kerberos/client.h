// The Kerberos logins of one client, or of a node towards other nodes. With a keytab, it keeps its
// tickets in memory, and the first login in the second half of their life gets new ones. Without a
// keytab, each login reads the cache of kinit. Each call to the library has a thread of its own,
// so a slow KDC holds up only the logins that need it. Any thread may use this.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "io/ports.h"
#include "kerberos/gssapi.h"
#include "security/sasl.h"

namespace pabal::kerberos {

class Client : public std::enable_shared_from_this<Client> {
public:
    struct Exchange {
        security::SaslClient sasl;
        // Its tickets were kept from an earlier login, so they may predate a change of keys.
        bool has_kept_tickets = false;
        std::string renewal_refusal;  // Why this login got no new tickets, if it was refused them.
    };

    // Checks the settings and the keytab, but does not ask the KDC. Blocks.
    static Result<std::shared_ptr<Client>> make(const security::Settings& settings,
                                                const security::Settings& jaas);
    explicit Client(Identity identity) : identity_(std::move(identity)) {}

    const std::string& principal() const { return identity_.principal; }
    // Begins a login at the broker on `host`.
    io::Task<Result<Exchange>> begin(const io::Ports* ports, std::string host, Instant deadline);
    // Lets the next login get new tickets.
    void renew_next_time();

private:
    using Kept = std::shared_ptr<const Tickets>;
    using CallKind = std::pair<std::string, bool>;  // The host, and whether tickets were kept.

    // Both get new tickets if `kept` is null. The second blocks.
    io::Task<Result<Exchange>> begin_with(const io::Ports* ports, Kept kept, std::string host,
                                          Instant deadline);
    Result<Exchange> first_step(Kept kept, const std::string& host, Instant now);
    Result<security::SaslClient> find_service(const Tickets& tickets, const std::string& host);

    const Identity identity_;
    std::mutex mutex_;
    Kept kept_;  // Null without a keytab.
    Instant renew_at_;
    std::set<std::string> aliases_;  // The hosts whose principals have their canonical names.
    // The calls for which no login waits any longer. An entry expires when its call ends.
    std::multimap<CallKind, std::weak_ptr<void>> abandoned_;
};

}  // namespace pabal::kerberos
