// The Network port: byte streams between addresses. All calls and completions happen on one shard.
// Every wait has a deadline in link time; close and reset complete all waits with an error.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "base/rope.h"
#include "base/time.h"
#include "io/task.h"

namespace pabal::security {
struct TlsContext;
}

namespace pabal::io {

struct Address {
    // A host name, or an IPv4 or IPv6 address without brackets. Empty means every interface.
    std::string host;
    std::uint16_t port = 0;

    bool operator==(const Address&) const = default;
};

// Returns "host:port", with brackets around an IPv6 address.
std::string text(const Address& address);
// Parses HOST:PORT, [IPV6]:PORT or :PORT.
std::optional<Address> parse_address(std::string_view text);

struct ReadSome {
    std::size_t count = 0;  // 0 without end_of_stream means that no data is available now.
    bool end_of_stream = false;
};

struct TlsOptions {
    std::shared_ptr<const security::TlsContext> context;
    std::string host;             // For a client: the name that the certificate must have.
    std::optional<WallTime> now;  // When the certificate must be valid, if not in real time.
};

struct TlsPeer {
    std::optional<std::string> subject;  // Of its certificate.
    bool kernel_encrypts = false;
};

class Network;

class Stream {
public:
    virtual ~Stream() = default;

    // Does a TLS handshake, as the first use of the stream; all later data is encrypted. Errors
    // that a retry cannot mend have EPROTO. The simulator has no TLS.
    virtual Task<IoResult<TlsPeer>> start_tls(TlsOptions options, Instant deadline);
    // Waits until data can be read or the peer has closed, and returns true. Returns false if the
    // deadline passed first. Holds no buffer meanwhile.
    virtual Task<IoResult<bool>> readable(Instant deadline) = 0;
    // Allows later calls of `readable` to wait until this many bytes can be read.
    virtual void expect(std::size_t /*bytes*/) {}
    // Reads the available data without waiting.
    virtual IoResult<ReadSome> read_some(MutableByteView into) = 0;
    // Sends all of `rope` in order, with one gathered write as far as the system accepts it. Large
    // file ranges are sent with sendfile. Only one write may run at a time.
    virtual Task<IoStatus> write(Rope rope, Instant deadline) = 0;

    // Closes the connection in order: data that was written is still delivered.
    virtual void close() = 0;
    // Aborts the connection: the peer sees a reset.
    virtual void reset() = 0;

    // Moves the stream to another shard of its node: `leave_shard` is called on the old one while
    // nothing waits for the stream, then `join_shard` on the new one, with that shard's network.
    virtual void leave_shard() = 0;
    virtual void join_shard(Network& network) = 0;

    virtual const Address& local() const = 0;
    virtual const Address& peer() const = 0;
};

class Listener {
public:
    virtual ~Listener() = default;
    virtual Task<IoResult<std::unique_ptr<Stream>>> accept() = 0;
    virtual const Address& local() const = 0;  // Holds the chosen port if port 0 was requested.
    virtual void close() = 0;
};

class Network {
public:
    virtual ~Network() = default;
    virtual IoResult<std::unique_ptr<Listener>> listen(Address address) = 0;
    virtual Task<IoResult<std::unique_ptr<Stream>>> connect(Address address, Instant deadline) = 0;
    // Calls a library that opens connections of its own and cannot be cancelled, as Kerberos does.
    // After the deadline, the result is ETIMEDOUT and the call goes on, so it must own all that it
    // uses. The simulator has no such libraries.
    virtual Task<IoStatus> call_library(std::function<void()> call, Instant deadline);
};

}  // namespace pabal::io
