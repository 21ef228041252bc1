// The two HTTP requests of OAUTHBEARER: for a key set, and for a token. They use the ports, so they
// block no thread and end at their deadline. There are no proxies and no redirects.
#pragma once

#include "io/ports.h"
#include "security/settings.h"

namespace pabal::rpc {

struct HttpRequest {
    std::string url;
    std::string authorization;
    std::string form;  // Makes the request a POST.
    // For https: the options ssl.* of sasl.jaas.config, as in Kafka.
    security::Settings tls;
};

// Returns the body. Errors: invalid_config for a wrong URL or a status that a retry cannot change;
// network_exception.
io::Task<Result<std::string>> http_call(const io::Ports* ports, HttpRequest request,
                                        Instant deadline);

// Returns the body of a response, or nothing if more bytes are needed.
Result<std::optional<std::string>> http_body(std::string_view response, bool ended);

}  // namespace pabal::rpc
