// What an error of the disk means for the log directory in which it occurred.
#pragma once

#include "base/result.h"

namespace pabal::io {

// Returns true if a file could be read, but its content is invalid.
bool is_damage(const IoError& error);
// Returns true for errors that can go away: no space, quota, descriptors or memory left.
bool may_pass(const IoError& error);
// Returns true if the disk itself failed. Only an operator can fix that, so the log directory goes
// offline. Damaged file content (errno 0) does not count, because other files of the directory may
// be intact, nor do calls of a process that was killed (ECANCELED).
bool is_disk_failure(const IoError& error);

}  // namespace pabal::io
