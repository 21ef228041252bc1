// Asks a broker which brokers its cluster has. A broker that hangs cannot close its connections,
// but the controller fences it, and the others then stop listing it. One that is only slow stays
// listed.
#pragma once

#include <memory>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "io/network.h"
#include "io/ports.h"
#include "io/task.h"
#include "rpc/credentials.h"
#include "wire/metadata.h"

namespace pabal::client {

inline constexpr Duration listing_timeout = Duration::milliseconds(1500);

// Returns the metadata without topics. It opens a connection of its own, because those that are
// open may be waiting too. Errors: those of rpc::Connection.
io::Task<Result<wire::MetadataResponse>> list_brokers(const io::Ports* ports, io::Address address,
                                                      std::string client_id,
                                                      std::shared_ptr<rpc::Credentials> credentials,
                                                      Instant deadline);

bool lists_address(const wire::MetadataResponse& listing, const io::Address& address);

}  // namespace pabal::client
