// A request without an effect of its own. A broker of pabal that holds back a heartbeat or a
// ShareFetch responds as soon as another request arrives on the connection; Apache Kafka does not.
#pragma once

#include "wire/api_versions.h"

namespace pabal::client {

inline wire::ApiVersionsRequest interruption() {
    wire::ApiVersionsRequest request;
    request.client_software_name = "pabal";
    request.client_software_version = "0.1.0";
    return request;
}

}  // namespace pabal::client
