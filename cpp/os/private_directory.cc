#include "os/private_directory.h"

#include <sys/stat.h>

#include <cerrno>

#include "os/system_error.h"

namespace pabal::os {

IoStatus make_private(const std::string& directory) {
    struct stat status = {};
    if (::stat(directory.c_str(), &status) == 0) {
        const mode_t removed = (status.st_mode & S_IWGRP) != 0 ? S_IRWXO : S_IRWXO | S_IRWXG;
        if ((status.st_mode & removed) == 0) return {};
        if (::chmod(directory.c_str(), status.st_mode & 07777 & ~removed) == 0) return {};
    }
    const int error = errno;
    return system_error(error, "cannot change the mode of " + directory);
}

}  // namespace pabal::os
