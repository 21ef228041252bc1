#include "io/network.h"

#include <cerrno>

namespace pabal::io {

std::string text(const Address& address) {
    const bool is_ipv6 = address.host.find(':') != std::string::npos;
    return (is_ipv6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

Task<IoResult<TlsPeer>> Stream::start_tls(TlsOptions, Instant) {
    co_return IoError{EPROTO, "this network has no TLS"};
}

}  // namespace pabal::io
