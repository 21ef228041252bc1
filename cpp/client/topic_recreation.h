// Lets the brokers create a deleted topic again. A refresh of metadata does not do that, because an
// idle client would undo the deletion. Clients call this when their user asks for the topic again.
#pragma once

#include <string>

#include "client/brokers.h"

namespace pabal::client {

// Does nothing unless the client has seen the topic deleted. The next refresh shows the result.
io::Task<void> recreate_if_deleted(Brokers* brokers, std::string name, Instant deadline);

}  // namespace pabal::client
