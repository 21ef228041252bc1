// The process's limit of open files, and who may use the last descriptors below it. The kernel
// always assigns the lowest free number, so a high one shows that few are left. The connections
// of clients stop first, then the cache of open files stops growing, then the incoming connections
// of nodes and probes stop; the rest is for the store, directories and outgoing connections.
#pragma once

#include "base/result.h"

namespace pabal::os {

// Raises the soft limit to the hard one, as the JVM does, or as far as the system allows.
void raise_descriptor_limit();
// Returns the soft limit.
int descriptor_limit();

bool is_too_high_for_connection(int descriptor);
bool is_too_high_for_cache(int descriptor);
bool is_too_high_for_node(int descriptor);

// Returns the error that says how to raise the limit.
IoError descriptor_shortage();
// Fails with that error if the next descriptor is too high for the connection of a client.
IoStatus check_descriptors_for_clients();

// Moves a descriptor above the numbers that select() can watch, once a quarter of them are taken:
// the program around pabal may need them. Returns its number, which stays if there is no room.
int spare_low_number(int descriptor);

}  // namespace pabal::os
