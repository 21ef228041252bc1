// A request without an effect of its own. A broker of pabal that holds back a heartbeat or a
// ShareFetch responds as soon as another request arrives on the connection; Apache Kafka does not.
#pragma once

#include "rpc/served_versions.h"

namespace pabal::client {

inline wire::ApiVersionsRequest interruption() {
    return rpc::ServedVersions::request();
}

}  // namespace pabal::client
