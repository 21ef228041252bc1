// What an error of the disk means for the log directory in which it occurred.
#pragma once

#include <string>

#include "base/result.h"

namespace pabal::io {

// Returns true if the system's error of a read means a bad block. A wrong owner or mode, for
// example, says nothing about the file's content.
bool means_bad_block(const IoError& error);
// Returns the error for bytes of a file that the disk cannot read.
IoError unreadable(std::string message);
bool is_unreadable(const IoError& error);
// Returns true if a file's content is invalid or unreadable.
bool is_damage(const IoError& error);
// Returns true for errors that can go away: no space, quota, descriptors or memory left, or bytes
// that are not in the page cache yet.
bool may_pass(const IoError& error);
// Returns true if the disk itself failed. Only an operator can fix that, so the log directory goes
// offline. Damage does not count, because other files of the directory may be intact,
// nor do calls of a process that was killed (ECANCELED).
bool is_disk_failure(const IoError& error);

}  // namespace pabal::io
