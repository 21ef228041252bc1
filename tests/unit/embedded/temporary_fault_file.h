// A FaultFile without a name, for tests.
#pragma once

#include <cstdio>
#include <memory>
#include <string>

#include "embedded/fault_file.h"

namespace pabal::embedded {

inline std::shared_ptr<FaultFile> temporary_fault_file() {
    std::FILE* empty = std::tmpfile();
    auto file = FaultFile::open("/dev/fd/" + std::to_string(fileno(empty)));
    std::fclose(empty);
    return *file;
}

}  // namespace pabal::embedded
