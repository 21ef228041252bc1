// A FaultFile without a name, for tests.
#pragma once

#include <cstdio>
#include <memory>

#include "embedded/fault_file.h"

namespace pabal::embedded {

inline std::shared_ptr<FaultFile> temporary_fault_file() {
    std::FILE* empty = std::tmpfile();
    auto file = FaultFile::map(fileno(empty), "a temporary file");
    std::fclose(empty);
    return *file;
}

}  // namespace pabal::embedded
