// Kerberos, as the system's GSSAPI library does it. The calls read files and some wait for the KDC,
// the server that issues tickets, so shards leave them to other threads.
//
// Errors: network_exception if the KDC cannot be reached, which a retry may mend; otherwise
// sasl_authentication_failed. The message has the library's reason and what to do about it.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/time.h"
#include "kerberos/identity.h"

namespace pabal::kerberos {

// Frees an object of the library with its last copy.
using Owned = std::shared_ptr<void>;

// Checks that the library and krb5.conf can be loaded, and that the identity's keytab, if it has
// one, holds a key of its principal. The other functions must not be called unless this has passed.
Status check_usable(const Identity& identity);
// Returns the default_realm of krb5.conf; empty if it has none.
std::string default_realm();

// The tickets of one client. Several threads may use them at once.
struct Tickets {
    // Asks the KDC for tickets with the identity's keytab, and keeps them in memory of their own.
    // Without a keytab, refers to the cache in which kinit has left them.
    static Result<Tickets> of(const Identity& identity);

    std::string principal;  // Empty for that of the cache.
    std::string cache;      // Empty for the user's default cache.
    Owned memory;           // Null for a cache of kinit.
    Duration lifetime;      // How long they were valid when they were obtained.
};

// One side of one login. It is not thread-safe.
class Handshake {
public:
    // How a client finds the principal of a broker.
    enum class HostName { as_given, canonical };

    // Reads the keytab, so a keytab that was replaced applies to the next login.
    static Result<Handshake> of_server(const Identity& identity);
    static Result<Handshake> of_client(const Tickets& tickets, const std::string& service,
                                       const std::string& host, HostName form);

    // Takes the peer's token, at first an empty one for a client. Returns the token to send, which
    // may be empty at the end. Only the first step of a client can wait for the KDC.
    Result<std::string> step(std::string_view token);
    bool is_established() const { return is_established_; }
    // The principal of the client, once a server's handshake is established.
    const std::string& client() const { return client_; }

    // Both need an established handshake. `sign` adds a checksum, and `verify` checks and removes
    // it.
    Result<std::string> sign(std::string_view message);
    Result<std::string> verify(std::string_view token);

private:
    Handshake(Owned credential, Owned service, Owned memory);

    Owned memory_;
    Owned credential_;
    Owned service_;  // Null for a server.
    std::shared_ptr<void*> context_;
    bool is_established_ = false;
    std::string client_;
};

}  // namespace pabal::kerberos
