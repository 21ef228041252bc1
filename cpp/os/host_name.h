// The name of this machine.
#pragma once

#include <optional>
#include <string>

namespace pabal::os {

// Returns "localhost" if the machine has no name.
std::string host_name();

// Returns what Java's InetAddress.getLocalHost().getCanonicalHostName() does: the name of the
// machine's address, or that address if no name leads back to it. Returns nothing if a look-up
// fails. Blocks.
std::optional<std::string> find_canonical_host_name();

}  // namespace pabal::os
