#include "bindings/options.h"

#include <algorithm>
#include <cmath>

#include "bindings/waiting.h"

namespace py = pybind11;

namespace pabal::bindings {

std::vector<io::Address> parse_bootstrap(const std::string& servers) {
    std::vector<io::Address> addresses;
    std::size_t begin = 0;
    while (begin <= servers.size()) {
        const std::size_t end = std::min(servers.find(',', begin), servers.size());
        const std::string server = servers.substr(begin, end - begin);
        begin = end + 1;
        const std::size_t colon = server.rfind(':');
        unsigned long port = 0;
        for (std::size_t at = colon + 1; colon != std::string::npos && at < server.size(); ++at) {
            const bool digit = server[at] >= '0' && server[at] <= '9';
            port =
                digit && port < 65536 ? port * 10 + static_cast<unsigned>(server[at] - '0') : 65536;
        }
        if (colon == std::string::npos || colon == 0 || port == 0 || port > 65535) {
            throw py::value_error("a bootstrap server must be host:port, not \"" + server + "\"");
        }
        std::string host = server.substr(0, colon);
        if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
            host = host.substr(1, host.size() - 2);
        }
        addresses.push_back({std::move(host), static_cast<std::uint16_t>(port)});
    }
    return addresses;
}

Duration idle_limit(double seconds) {
    // A new connection has to last until its first request.
    constexpr double shortest = 0.1;
    return duration(seconds > 0 ? std::max(seconds, shortest) : HUGE_VAL);
}

client::Brokers::Options brokers_options(const std::string& bootstrap, const py::dict& options) {
    client::Brokers::Options out;
    out.bootstrap = parse_bootstrap(bootstrap);
    out.client_id = option<std::string>(options, "client_id");
    out.credentials = option<std::shared_ptr<rpc::Credentials>>(options, "credentials");
    out.reports_creation =
        options.contains("reports_creation") && option<bool>(options, "reports_creation");
    out.request_timeout = milliseconds_option(options, "request_timeout_ms");
    out.connect_timeout = milliseconds_option(options, "socket_connection_setup_timeout_ms");
    out.retry_backoff = milliseconds_option(options, "retry_backoff_ms");
    out.retry_backoff_max = milliseconds_option(options, "retry_backoff_max_ms");
    out.metadata_max_age = milliseconds_option(options, "metadata_max_age_ms");
    out.max_idle = idle_limit(option<double>(options, "connections_max_idle_ms") / 1000);
    return out;
}

}  // namespace pabal::bindings
