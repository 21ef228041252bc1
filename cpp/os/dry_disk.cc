#include "os/dry_disk.h"

#include <unistd.h>

#include <cerrno>

#include "os/system_error.h"

namespace pabal::os {
namespace {

// Is always empty, whatever is written to it.
class DiscardingFile final : public io::File {
public:
    explicit DiscardingFile(std::string path) : path_(std::move(path)) {}

    IoStatus write(std::uint64_t, std::span<const ByteView>) override { return {}; }
    IoResult<std::size_t> read(std::uint64_t, MutableByteView) const override {
        return std::size_t{0};
    }
    IoStatus sync() override { return {}; }
    IoStatus truncate(std::uint64_t) override { return {}; }
    IoResult<std::uint64_t> size() const override { return std::uint64_t{0}; }
    const std::string& path() const override { return path_; }

private:
    std::string path_;
};

// Checks that this process may write to `path`, or create it in the nearest folder that exists.
IoStatus check_writable(const std::string& path) {
    std::string nearest = path;
    while (::access(nearest.c_str(), W_OK) != 0) {
        if (errno != ENOENT || nearest == ".") return system_error(errno, "cannot write " + path);
        const std::size_t slash = nearest.rfind('/');
        nearest = slash == std::string::npos ? "." : nearest.substr(0, slash == 0 ? 1 : slash);
    }
    return {};
}

}  // namespace

IoResult<std::shared_ptr<io::File>> DryDisk::open(std::string path, io::OpenMode mode) {
    if (mode == io::OpenMode::read_only || mode == io::OpenMode::uncached)
        return real_->open(std::move(path), mode);
    PABAL_TRY(check_writable(path));
    return std::shared_ptr<io::File>(std::make_shared<DiscardingFile>(std::move(path)));
}

IoResult<bool> DryDisk::exists(const std::string& path) {
    if (made_directories_.contains(path)) return true;
    return real_->exists(path);
}

IoResult<std::vector<io::DirectoryEntry>> DryDisk::list(const std::string& path) {
    if (made_directories_.contains(path)) return std::vector<io::DirectoryEntry>();
    return real_->list(path);
}

IoStatus DryDisk::make_directories(const std::string& path) {
    PABAL_TRY_ASSIGN(const bool is_there, real_->exists(path));
    if (is_there) return real_->make_directories(path);  // Creates nothing, but refuses a file.
    PABAL_TRY(check_writable(path));
    made_directories_.insert(path);
    return {};
}

IoResult<std::unique_ptr<io::DirectoryLock>> DryDisk::lock(const std::string& path) {
    PABAL_TRY(check_writable(path));
    return std::make_unique<io::DirectoryLock>();
}

}  // namespace pabal::os
