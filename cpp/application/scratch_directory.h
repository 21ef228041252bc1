// The directory for the scratch files of an instance. A file is removed with its object, and the
// next start removes those that a crash has left. Nothing is synced. Any thread may use it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "io/disk.h"
#include "streams/saved_state.h"

namespace pabal::application {

class ScratchDirectory {
public:
    ScratchDirectory(io::Disk* disk, std::string path) : disk_(*disk), path_(std::move(path)) {}

    IoStatus clear() { return disk_.remove(path_); }
    // The file reports its first error in `status`, and does nothing while that has an error.
    std::unique_ptr<streams::ScratchFile> new_file(IoStatus* status);

private:
    io::Disk& disk_;
    const std::string path_;
    std::atomic<std::uint64_t> file_count_{0};
};

}  // namespace pabal::application
