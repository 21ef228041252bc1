// A disk for a dry run. It reads the real files, and changes none: a change only checks that this
// process would be allowed to make it. Later reads see the folders that were made, but no other
// change. A lock excludes nobody. Used by one thread at a time.
#pragma once

#include <set>

#include "io/disk.h"

namespace pabal::os {

class DryDisk final : public io::Disk {
public:
    // `real` outlives this object.
    explicit DryDisk(io::Disk* real) : real_(real) {}

    IoResult<std::shared_ptr<io::File>> open(std::string path, io::OpenMode mode) override;
    IoResult<bool> exists(const std::string& path) override;
    IoResult<std::vector<io::DirectoryEntry>> list(const std::string& path) override;
    IoStatus make_directories(const std::string& path) override;
    IoResult<std::unique_ptr<io::DirectoryLock>> lock(const std::string& path) override;

    IoStatus rename(const std::string&, const std::string&) override { return {}; }
    IoStatus remove(const std::string&) override { return {}; }
    IoStatus sync_directory(const std::string&) override { return {}; }

    IoResult<std::uint64_t> free_bytes(const std::string& path) override {
        return real_->free_bytes(path);
    }
    IoResult<std::uint64_t> total_bytes(const std::string& path) override {
        return real_->total_bytes(path);
    }
    io::Task<void> run_in(io::DiskQueue queue, std::function<void()> work) override {
        return real_->run_in(queue, std::move(work));
    }

private:
    io::Disk* real_;
    std::set<std::string> made_directories_;
};

}  // namespace pabal::os
