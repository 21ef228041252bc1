#include "io/disk_error.h"

#include <cerrno>
#include <utility>

namespace pabal::io {

bool means_bad_block(const IoError& error) {
    switch (error.errno_value) {
        case EIO:
        case ENODATA:
        case EBADMSG:  // A checksum of the file system is wrong.
#ifdef EUCLEAN
        case EUCLEAN:  // Its structures are damaged.
#endif
            return true;
        default: return false;
    }
}

// Linux has this code for a medium error, but mostly reports EIO, as for a failed write or sync.
IoError unreadable(std::string message) { return {ENODATA, std::move(message)}; }

bool is_unreadable(const IoError& error) { return error.errno_value == ENODATA; }

bool is_damage(const IoError& error) { return error.errno_value == 0 || is_unreadable(error); }

bool may_pass(const IoError& error) {
    switch (error.errno_value) {
        case EAGAIN:
        case ENOSPC:
        case EDQUOT:
        case EMFILE:
        case ENFILE:
        case ENOMEM: return true;
        default: return false;
    }
}

bool is_disk_failure(const IoError& error) {
    return !is_damage(error) && error.errno_value != ECANCELED && !may_pass(error);
}

}  // namespace pabal::io
