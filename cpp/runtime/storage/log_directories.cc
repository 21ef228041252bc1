#include "runtime/storage/log_directories.h"

#include <algorithm>

#include "base/log.h"
#include "base/probe.h"
#include "io/disk_error.h"
#include "io/gate.h"
#include "io/ports.h"
#include "runtime/storage/background_work.h"
#include "runtime/storage/boot_mark.h"

namespace pabal::runtime {

LogDirectories::LogDirectories(io::Ports* ports, const Logger* log, BackgroundWork* background,
                               std::vector<LogDirectory> directories)
    : ports_(ports), log_(log), background_(background) {
    ASSERT(!directories.empty(), "a broker has a log directory");
    for (auto& directory : directories) {
        directory.index = directories_.size();
        directories_.push_back(std::make_unique<LogDirectory>(std::move(directory)));
    }
}

bool LogDirectories::any_online() const {
    return std::any_of(directories_.begin(), directories_.end(),
                       [](const auto& directory) { return directory->online(); });
}

void LogDirectories::leave_out(LogDirectory* directory, const std::string& why) {
    directory->failure = why;
    log_->error("a log directory cannot be used", {{"directory", directory->path}, {"why", why}});
}

void LogDirectories::fail(LogDirectory* directory, const std::string& why) {
    if (!directory->online()) return;
    REACHED("directory-goes-offline");
    directory->failure = why;
    log_->error("a log directory is offline until the next start",
                {{"directory", directory->path}, {"why", why}});
    failed_(directory, why);
}

void LogDirectories::fail_soon(LogDirectory* directory, std::string why) {
    if (!directory->online() || directory->failing || background_->stopping()) return;
    directory->failing = true;
    io::detach(fail_in_next_turn(directory, std::move(why)));
}

io::Task<void> LogDirectories::fail_in_next_turn(LogDirectory* directory, std::string why) {
    const BackgroundWork::Running running(background_);
    io::Turn turn(ports_->clock);
    co_await turn;
    if (!background_->stopping()) fail(directory, why);
}

io::Task<void> LogDirectories::watch(Duration interval) {
    const BackgroundWork::Running running(background_);
    io::Disk* disk = &ports_->disk;
    while (true) {
        const bool slept = co_await background_->sleep(interval);
        if (!slept) break;
        for (const auto& directory : directories_) {
            if (!directory->online()) continue;
            const std::string path = directory->path + std::string(disk_check_file);
            IoStatus written;
            std::function<void()> work = [&] { written = io::replace_file(*disk, path, "\n"); };
            co_await disk->run(work);
            if (background_->stopping()) break;
            if (!written.ok() && io::is_disk_failure(written.error()))
                fail(directory.get(), written.error().message);
        }
    }
}

io::Task<void> LogDirectories::mark_boot() {
    const BackgroundWork::Running running(background_);
    io::Disk* disk = &ports_->disk;
    std::vector<std::string> paths;
    for (const auto& directory : directories_) {
        // A log that could not be opened may be torn since an earlier boot.
        const bool whole = directory->online() && directory->all_opened;
        if (whole && !directory->machine_stayed_up) paths.push_back(directory->path);
    }
    if (paths.empty()) co_return;
    std::string failure;
    std::function<void()> work = [disk, &paths, &failure] {
        for (const auto& path : paths) {
            const auto written = write_boot_mark(*disk, path);
            if (!written.ok()) failure = written.error().message;
        }
    };
    co_await disk->run(work);
    if (!failure.empty()) log_->warning("cannot write the boot mark", {{"why", failure}});
}

}  // namespace pabal::runtime
