// The Disk port on a file system. Owned by a node's ports; its files may outlive it. All functions
// except `run_in` and `delay_syncs` may be called from any thread.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "io/disk.h"
#include "os/open_files.h"

namespace pabal::os {

class Machine;
class Power;
class Shard;

class File final : public io::File {
public:
    File(std::shared_ptr<Machine> machine, std::shared_ptr<const Power> power, std::string path,
         int open_flags);

    IoStatus write(std::uint64_t position, std::span<const ByteView> pieces) override;
    IoResult<std::size_t> read(std::uint64_t position, MutableByteView into) const override;
    bool read_if_in_memory(std::uint64_t position, MutableByteView into) const override;
    IoStatus sync() override;
    IoStatus truncate(std::uint64_t size) override;
    IoResult<std::uint64_t> size() const override;
    const std::string& path() const override { return file_.path(); }
    IoResult<std::optional<WallTime>> modified() const override;
    IoStatus set_modified(WallTime time) override;

    // Returns a descriptor for the Network port. It stays open as long as the pin and this file
    // exist.
    IoResult<NamedFile::Pin> pin() const { return file_.pin(); }
    // Grows after each write and truncation.
    std::uint64_t write_count() const { return write_count_; }

private:
    IoStatus writable(const char* verb) const;

    std::shared_ptr<Machine> machine_;
    std::shared_ptr<const Power> power_;
    mutable NamedFile file_;
    std::atomic<std::uint64_t> write_count_ = 0;
};

const File& file_of(const FileRange& range);

class Disk final : public io::Disk {
public:
    Disk(std::shared_ptr<Machine> machine, std::shared_ptr<const Power> power, Shard* shard)
        : machine_(std::move(machine)), power_(std::move(power)), shard_(shard) {}

    IoResult<std::shared_ptr<io::File>> open(std::string path, io::OpenMode mode) override;
    IoResult<bool> exists(const std::string& path) override;
    IoResult<std::vector<io::DirectoryEntry>> list(const std::string& path) override;
    IoStatus make_directories(const std::string& path) override;
    IoStatus rename(const std::string& from, const std::string& to) override;
    IoStatus link(const std::string& from, const std::string& to) override;
    IoStatus remove(const std::string& path) override;
    IoStatus sync_directory(const std::string& path) override;
    IoStatus sync_file_system(const std::string& path) override;
    IoResult<std::unique_ptr<io::DirectoryLock>> lock(const std::string& path) override;
    IoResult<std::uint64_t> free_bytes(const std::string& path) override;
    IoResult<std::uint64_t> total_bytes(const std::string& path) override;
    std::string boot_id() const override;
    io::Task<void> run_in(io::DiskQueue queue, std::function<void()> work) override;

    // Makes each job of `run_in` that has synced await `delay` on the shard before it returns.
    void delay_syncs(std::function<io::Task<void>()> delay) { sync_delay_ = std::move(delay); }

private:
    io::Task<void> run_delayed(io::DiskQueue queue, std::function<void()> work);

    std::shared_ptr<Machine> machine_;
    std::shared_ptr<const Power> power_;
    Shard* shard_;
    std::function<io::Task<void>()> sync_delay_;
};

}  // namespace pabal::os
