// Says who has deleted something that is not metadata; controller/audit.h logs the rest.
#pragma once

#include "base/log.h"
#include "broker/context.h"
#include "broker/request.h"

namespace pabal::broker {

inline Logger audit_log(const Context& context, const RequestContext& request) {
    return context.log.with({{"principal", request.peer->principal.text},
                             {"address", request.peer->host},
                             {"client_id", request.client_id}});
}

}  // namespace pabal::broker
