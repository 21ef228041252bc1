// The Network port of one shard on one host. Owned by the Process. When that is killed, its
// streams are reset (or fall silent after a loss of power), its listeners disappear, and no call
// has an effect.
#pragma once

#include <memory>
#include <string>

#include "io/network.h"
#include "sim/network.h"

namespace pabal::sim {

class NetworkPort final : public io::Network {
public:
    NetworkPort(sim::Network& network, io::Clock& clock, std::string host);
    ~NetworkPort() override;

    // Disables all further effects. With `silent`, the peers are not notified.
    void die(bool silent);
    io::Clock& clock() const { return clock_; }

    IoResult<std::unique_ptr<io::Listener>> listen(io::Address address) override;
    io::Task<IoResult<std::unique_ptr<io::Stream>>> connect(io::Address address,
                                                            Instant deadline) override;

private:
    std::string host_of(const io::Address& address) const;

    sim::Network& network_;
    io::Clock& clock_;
    std::string host_;
    bool dead_ = false;
};

}  // namespace pabal::sim
