// Failed syncs. /dev/null stands in for a bad disk: it accepts writes and fails every sync.
#include <dlfcn.h>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/personality.h>

#include <filesystem>
#include <fstream>
#include <utility>

#include "io/disk_error.h"
#include "os/disk.h"
#include "os/machine.h"
#include "os/power.h"
#include "os/system_error.h"
#include "tests/core/unit/os/os_world.h"

namespace {

// The errors of the next call that starts a write-back, and of the next that waits for one.
thread_local int next_start_error = 0;
thread_local int next_wait_error = 0;

}  // namespace

// Replaces the C library's function in this program. Like the kernel, it reports an error once.
extern "C" int sync_file_range(int descriptor, off64_t at, off64_t count, unsigned flags) {
    errno = std::exchange(flags == SYNC_FILE_RANGE_WRITE ? next_start_error : next_wait_error, 0);
    if (errno != 0) return -1;
    const auto real = reinterpret_cast<decltype(&sync_file_range)>(dlsym(RTLD_NEXT, __func__));
    return real(descriptor, at, count, flags);
}

namespace pabal::os {
namespace {

class SyncTest : public testing::Test {
protected:
    std::string path(const std::string& name) const { return directory_.path() + "/" + name; }
    std::shared_ptr<io::File> written(const std::string& name, std::uint64_t position = 0) {
        auto file = disk_.open(path(name), io::OpenMode::create).value();
        const ByteView pieces[] = {as_bytes(name)};
        EXPECT_TRUE(file->write(position, pieces).ok());
        return file;
    }
    std::shared_ptr<io::File> written_to_bad_disk(const std::string& name) {
        std::filesystem::create_symlink("/dev/null", path(name));
        auto file = written(name);
        // Like the kernel, the next descriptor knows nothing of the error.
        std::filesystem::remove(path(name));
        std::ofstream(path(name)).close();
        return file;
    }
    void close_all_descriptors() {
        std::vector<std::shared_ptr<io::File>> others;
        std::vector<NamedFile::Pin> pins;
        while (pins.size() < machine_->open_files.limit()) {
            others.push_back(written("other"));
            pins.push_back(static_cast<File&>(*others.back()).pin().value());
        }
    }
    bool is_mapped(const std::string& name) const {
        const std::string file = std::filesystem::canonical(path(name));
        std::ifstream mappings("/proc/self/maps");
        for (std::string line; std::getline(mappings, line);) {
            if (line.ends_with(file)) return true;
        }
        return false;
    }

    TemporaryDirectory directory_;
    std::shared_ptr<Machine> machine_ = std::make_shared<Machine>(4);
    Disk disk_{machine_, std::make_shared<Power>(), nullptr};
};

TEST_F(SyncTest, the_kernel_keeps_a_file_open_until_it_is_synced_or_destroyed) {
    const auto synced = written("synced");
    auto destroyed = written("destroyed");
    close_all_descriptors();
    EXPECT_TRUE(is_mapped("synced"));
    EXPECT_TRUE(is_mapped("destroyed"));
    ASSERT_TRUE(synced->sync().ok());
    destroyed.reset();
    close_all_descriptors();
    EXPECT_FALSE(is_mapped("synced"));
    EXPECT_FALSE(is_mapped("destroyed"));
}

TEST_F(SyncTest, an_error_of_a_closed_descriptor_fails_the_next_sync) {
    const auto file = written_to_bad_disk("log");
    close_all_descriptors();
    EXPECT_FALSE(file->sync().ok());
}

TEST_F(SyncTest, an_error_of_a_closed_descriptor_fails_the_sync_of_its_file_system) {
    const auto file = written_to_bad_disk("log");
    close_all_descriptors();
    EXPECT_FALSE(disk_.sync_file_system(directory_.path()).ok());
}

TEST_F(SyncTest, no_sync_succeeds_after_one_has_failed) {
    const auto file = written_to_bad_disk("log");
    ASSERT_FALSE(file->sync().ok());
    close_all_descriptors();
    EXPECT_FALSE(file->sync().ok());
}

TEST_F(SyncTest, a_long_stretch_is_synced_with_or_without_steps) {
    EXPECT_TRUE(written("with", 32 << 20)->sync().ok());
    next_start_error = ENOSYS;
    EXPECT_TRUE(written("without", 32 << 20)->sync().ok());
    EXPECT_EQ(std::exchange(next_start_error, 0), 0);
}

TEST_F(SyncTest, an_error_in_one_step_of_a_long_stretch_fails_this_sync_and_the_next) {
    const auto file = written("log", 32 << 20);
    next_wait_error = EIO;
    EXPECT_FALSE(file->sync().ok());
    EXPECT_FALSE(file->sync().ok());
    EXPECT_EQ(std::exchange(next_wait_error, 0), 0);
}

TEST_F(SyncTest, a_few_megabytes_go_in_steps_beside_short_syncs) {
    next_start_error = ENOSYS;
    // On a busy machine, the short sync may be too long ago.
    for (int attempt = 0; attempt < 1000 && next_start_error != 0; ++attempt) {
        const auto segment = written("segment", 4 << 20);
        EXPECT_TRUE(written("journal")->sync().ok());
        EXPECT_TRUE(segment->sync().ok());
    }
    EXPECT_EQ(std::exchange(next_start_error, 0), 0);
}

TEST_F(SyncTest, a_failed_sync_is_a_disk_failure_whatever_its_cause) {
    EXPECT_EQ(written_to_bad_disk("log")->sync().error().errno_value, EIO);
    EXPECT_EQ(disk_.sync_directory("/proc").error().errno_value, EIO);
    const IoError full = sync_error(ENOSPC, "cannot sync log");
    EXPECT_TRUE(io::is_disk_failure(full));
    EXPECT_EQ(full.message, "cannot sync log: no space left on device");
}

TEST_F(SyncTest, an_old_kernel_does_not_sync_whole_file_systems) {
    const int before = personality(UNAME26);  // The kernel reports version 2.6 to this thread.
    if (before < 0) GTEST_SKIP() << "this system does not allow personality()";
    const auto status = disk_.sync_file_system(directory_.path());
    personality(static_cast<unsigned long>(before));
    ASSERT_FALSE(status.ok());
    EXPECT_EQ(status.error().errno_value, ENOSYS);
}

}  // namespace
}  // namespace pabal::os
