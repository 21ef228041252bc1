// Opens a client's connections, checks that they lead to its cluster, and reports failures as
// outages. Owned by Brokers or Admin, on its shard.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/home_cluster.h"
#include "client/outages.h"
#include "rpc/connection.h"

namespace pabal::client {

class Dialer {
public:
    struct Options {
        std::vector<io::Address> bootstrap;
        std::string client_id;
        Duration timeout;  // For one connection.
        std::shared_ptr<rpc::Credentials> credentials;
        std::shared_ptr<Outages> outages;
        std::shared_ptr<HomeCluster> home;
    };
    struct Attempt {
        io::Address address;
        Instant deadline;
        BrokerId broker = no_broker;  // Any broker will do, unless this is set.
        // Gives up after about a second without a TCP connection, because there are alternatives.
        bool is_quick = false;
        // Gives up early on a frozen broker too, whose system still accepts connections.
        bool is_brief = false;
        // Asks for the cluster's id at the first contact. Needless if Metadata is sent anyway.
        bool learns_cluster = true;
    };
    using Opened = Result<std::unique_ptr<rpc::Connection>>;

    Dialer(const io::Ports* ports, Options options) : ports_(ports), options_(std::move(options)) {}

    // Errors: those of rpc::Connection::open; broker_not_available also for the wrong peer.
    io::Task<Opened> dial(Attempt attempt);
    // Tries the addresses in turn. If none leads to the client's cluster, it may follow a bootstrap
    // address to another one. With `trusts_bootstrap`, it is enough that all of those lead away.
    io::Task<Opened> dial_any(std::vector<io::Address> addresses, Instant deadline,
                              bool learns_cluster, bool trusts_bootstrap = false);
    // Prevents further attempts.
    void close() { closed_ = true; }

private:
    // The failures of one attempt at each address.
    struct Round {
        bool is_quick = true;
        bool trusts_bootstrap = false;
        bool was_cut_short = false;
        std::vector<io::Address> foreign;  // Bootstrap addresses that led to another cluster.
        std::optional<io::Address> followed;
    };

    io::Task<Opened> try_each(const std::vector<io::Address>* addresses, Attempt attempt,
                              Round* round);
    // Sets `*was_cut_short` if a quick or brief attempt gives up early.
    io::Task<Opened> open(Attempt attempt, bool* was_cut_short);
    // Returns when a brief attempt that begins now gives up.
    Instant brief_end(BrokerId broker) const;
    io::Task<Status> verify(rpc::Connection* connection, Attempt attempt);
    // Returns the address whose cluster has become the client's, if any.
    std::optional<io::Address> follow(const std::vector<io::Address>& foreign);
    Instant now() const { return ports_->clock.now(); }

    const io::Ports* ports_;
    Options options_;
    bool closed_ = false;
};

}  // namespace pabal::client
