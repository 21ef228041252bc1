#include "os/dry_disk.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "os/system_error.h"

namespace pabal::os {
namespace {

// Returns the one spelling under which a path's change is kept.
std::string absolute_path(const std::string& path) {
    std::error_code ignored;
    std::string normal = std::filesystem::absolute(path, ignored).lexically_normal();
    if (normal.size() > 1 && normal.back() == '/') normal.pop_back();
    return normal;
}

std::string parent_path(const std::string& path) {
    return std::filesystem::path(absolute_path(path)).parent_path();
}

std::string nearest_real_path(std::string path) {
    while (::access(path.c_str(), F_OK) != 0 && path != parent_path(path)) path = parent_path(path);
    return path;
}

IoStatus check_access(const std::string& path, int rights, const std::string& action) {
    if (::access(path.c_str(), rights) != 0) return system_error(errno, action);
    return {};
}

// A volume may have free bytes, but no inode for another file.
IoStatus check_inodes(const std::string& path, const std::string& action) {
    struct statvfs status = {};
    const bool has_limit =
        ::statvfs(nearest_real_path(path).c_str(), &status) == 0 && status.f_files > 0;
    if (has_limit && status.f_favail == 0) return system_error(ENOSPC, action);
    return {};
}

class EmptyStore final : public io::Store {
public:
    IoResult<std::optional<std::string>> get(std::string_view) override {
        return std::optional<std::string>();
    }
    IoStatus write(const io::StoreBatch&, io::Durability) override { return {}; }
    IoStatus scan(std::string_view, const std::function<bool(std::string_view, std::string_view)>&,
                  std::string_view) override {
        return {};
    }
    IoStatus flush() override { return {}; }
};

}  // namespace

// The written pages of a file, over its real content.
class DryDisk::ChangedFile final : public io::File {
public:
    // `real` is null for a new file.
    ChangedFile(DryDisk* disk, std::string path, std::shared_ptr<io::File> real, std::uint64_t size)
        : disk_(disk),
          path_(std::move(path)),
          real_(std::move(real)),
          real_bytes_(size),
          size_(size) {}

    IoStatus write(std::uint64_t position, std::span<const ByteView> pieces) override {
        const std::lock_guard lock(disk_->mutex_);
        std::uint64_t end = position;
        for (const ByteView piece : pieces) end += piece.size();
        if (!has_room_up_to(end)) {
            return system_error(
                ENOSPC, "cannot write to " + path_ + " at byte " + std::to_string(position));
        }
        for (ByteView piece : pieces) {
            while (!piece.empty()) {
                const std::size_t skipped = position % page_bytes;
                const std::size_t count = std::min(piece.size(), page_bytes - skipped);
                PABAL_TRY_ASSIGN(Page* const page, page_at(position - skipped));
                std::copy_n(piece.data(), count, page->data() + skipped);
                piece = piece.subspan(count);
                position += count;
            }
        }
        resize(std::max(size_, end));
        return {};
    }

    IoResult<std::size_t> read(std::uint64_t position, MutableByteView into) const override {
        const std::lock_guard lock(disk_->mutex_);
        if (position >= size_) return std::size_t{0};
        const std::uint64_t end = std::min<std::uint64_t>(position + into.size(), size_);
        std::fill_n(into.data(), end - position, 0);
        if (position < real_bytes_)
            PABAL_TRY(real_->read(position, {into.data(), std::min(end, real_bytes_) - position}));
        auto page = pages_.lower_bound(position - position % page_bytes);
        for (; page != pages_.end() && page->first < end; ++page) {
            const std::uint64_t from = std::max(position, page->first);
            const std::uint64_t count = std::min(end, page->first + page_bytes) - from;
            std::copy_n(&page->second[from - page->first], count, into.data() + (from - position));
        }
        return static_cast<std::size_t>(end - position);
    }

    IoStatus truncate(std::uint64_t size) override {
        const std::lock_guard lock(disk_->mutex_);
        real_bytes_ = std::min(real_bytes_, size);
        pages_.erase(pages_.lower_bound(size), pages_.end());
        const std::size_t kept = size % page_bytes;
        if (const auto last = pages_.find(size - kept); last != pages_.end())
            std::fill_n(&last->second[kept], page_bytes - kept, 0);
        resize(size);
        return {};
    }

    IoResult<std::uint64_t> size() const override {
        const std::lock_guard lock(disk_->mutex_);
        return size_;
    }
    IoStatus sync() override { return {}; }
    const std::string& path() const override { return path_; }

private:
    static constexpr std::size_t page_bytes = 4096;
    using Page = std::vector<std::uint8_t>;

    static std::int64_t space_for(std::uint64_t size) {
        return static_cast<std::int64_t>((size + page_bytes - 1) / page_bytes * page_bytes);
    }

    bool has_room_up_to(std::uint64_t end) const {
        const auto total = disk_->total_bytes(path_);
        const auto free = disk_->free_bytes(path_);
        if (!total.ok() || !free.ok() || *total == 0) return true;  // The volume tells no size.
        return space_for(end) - space_for(size_) <= static_cast<std::int64_t>(*free);
    }

    void resize(std::uint64_t size) {
        // Kafka's preallocated indexes are sparse, so only what was added here counts as freed.
        const auto added = [this](std::uint64_t bytes) {
            return std::max(space_for(bytes), space_for(real_bytes_)) - space_for(real_bytes_);
        };
        disk_->taken_bytes(path_) += added(size) - std::exchange(added_bytes_, added(size));
        size_ = size;
    }

    IoResult<Page*> page_at(std::uint64_t position) {
        if (!pages_.contains(position)) {
            Page page(page_bytes);
            PABAL_TRY(read(position, {page.data(), page.size()}));
            pages_.emplace(position, std::move(page));
        }
        return &pages_.at(position);
    }

    DryDisk* disk_;
    std::string path_;
    std::shared_ptr<io::File> real_;
    std::uint64_t real_bytes_;  // How much of the real content is not truncated.
    std::uint64_t size_;
    std::int64_t added_bytes_ = 0;
    std::map<std::uint64_t, Page> pages_;  // By position.
};

const DryDisk::Change* DryDisk::change_of(const std::string& path) const {
    static const Change hidden{Change::Kind::removed, nullptr};
    std::string key = absolute_path(path);
    if (const auto own = changes_.find(key); own != changes_.end()) return &own->second;
    for (std::size_t slash = key.rfind('/'); slash != key.npos; slash = key.rfind('/')) {
        key.resize(slash);
        if (changes_.contains(key)) return &hidden;
    }
    return nullptr;
}

IoStatus DryDisk::check_parent(const std::string& path, const std::string& action) const {
    const std::string parent = parent_path(path);
    const Change* change = change_of(parent);
    if (!change) return check_access(parent + "/.", W_OK | X_OK, action);
    if (change->kind != Change::Kind::folder) return system_error(ENOENT, action);
    return {};
}

IoResult<std::shared_ptr<DryDisk::ChangedFile>> DryDisk::copy_of(const std::string& path) {
    PABAL_TRY_ASSIGN(auto real, open(path, io::OpenMode::read_only));
    if (const Change* change = change_of(path)) return change->file;
    PABAL_TRY_ASSIGN(const std::uint64_t size, real->size());
    return std::make_shared<ChangedFile>(this, path, std::move(real), size);
}

std::int64_t& DryDisk::taken_bytes(const std::string& path) {
    struct stat status = {};
    ::stat(nearest_real_path(path).c_str(), &status);
    return taken_bytes_[status.st_dev];
}

IoResult<std::shared_ptr<io::File>> DryDisk::open(std::string path, io::OpenMode mode) {
    const std::lock_guard lock(mutex_);
    const bool creates = mode == io::OpenMode::create || mode == io::OpenMode::create_new;
    const std::string action = (creates ? "cannot create " : "cannot open ") + path;
    const Change* change = change_of(path);
    if (!change && !creates && mode != io::OpenMode::read_write) {
        PABAL_TRY_ASSIGN(auto real, real_->open(std::move(path), mode));
        // Takes a descriptor now, because a running server may replace or delete the file.
        static_cast<void>(real->read(0, {}));
        return real;
    }
    PABAL_TRY_ASSIGN(const bool is_there, exists(path));
    if (is_there && mode == io::OpenMode::create_new) return system_error(EEXIST, action);
    if (!is_there && !creates) return system_error(ENOENT, action);
    std::shared_ptr<ChangedFile> file;
    if (!is_there) {
        PABAL_TRY(check_parent(path, action));
        PABAL_TRY(check_inodes(path, action));
        file = std::make_shared<ChangedFile>(this, path, nullptr, 0);
    } else if (!change) {
        PABAL_TRY(check_access(path, R_OK | W_OK, action));
        PABAL_TRY_ASSIGN(file, copy_of(path));
    } else if (change->file) {
        file = change->file;
    } else {
        return system_error(EISDIR, action);
    }
    changes_[absolute_path(path)] = {Change::Kind::file, file};
    return std::shared_ptr<io::File>(std::move(file));
}

IoResult<bool> DryDisk::exists(const std::string& path) {
    const std::lock_guard lock(mutex_);
    if (const Change* change = change_of(path)) return change->kind != Change::Kind::removed;
    return real_->exists(path);
}

IoResult<std::vector<io::DirectoryEntry>> DryDisk::list(const std::string& path) {
    const std::lock_guard lock(mutex_);
    std::vector<io::DirectoryEntry> entries;
    if (const Change* own = change_of(path); !own) {
        PABAL_TRY_ASSIGN(entries, real_->list(path));
    } else if (own->kind != Change::Kind::folder) {
        return system_error(own->file ? ENOTDIR : ENOENT, "cannot list " + path);
    }
    const std::string prefix = absolute_path(path) + '/';
    std::erase_if(entries,
                  [&](const auto& entry) { return changes_.contains(prefix + entry.name); });
    for (auto each = changes_.lower_bound(prefix);
         each != changes_.end() && each->first.starts_with(prefix); ++each) {
        const std::string name = each->first.substr(prefix.size());
        const auto& [kind, file] = each->second;
        if (kind == Change::Kind::removed || name.find('/') != name.npos) continue;
        entries.push_back({name, !file, file ? *file->size() : 0});
    }
    std::ranges::sort(entries, {}, &io::DirectoryEntry::name);
    return entries;
}

IoStatus DryDisk::make_directories(const std::string& path) {
    const std::lock_guard lock(mutex_);
    for (std::size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
        const std::string part = path.substr(0, end);
        PABAL_TRY_ASSIGN(const bool is_there, exists(part));
        std::error_code ignored;
        if (!is_there) {
            PABAL_TRY(check_parent(part, "cannot create the directory " + part));
            changes_[absolute_path(part)] = {Change::Kind::folder, nullptr};
        } else if (!change_of(part) && !std::filesystem::is_directory(part, ignored)) {
            return system_error(ENOTDIR, "cannot create the directory " + path + " below " + part);
        }
        if (end == std::string::npos) return {};
    }
}

IoStatus DryDisk::rename(const std::string& from, const std::string& to) {
    const std::lock_guard lock(mutex_);
    const std::string action = "cannot rename " + from + " to " + to;
    PABAL_TRY(check_parent(from, action));
    PABAL_TRY(check_parent(to, action));
    if (list(to).ok()) return system_error(EISDIR, action);
    PABAL_TRY_ASSIGN(auto file, copy_of(from));
    PABAL_TRY(remove(to));
    changes_[absolute_path(from)] = {Change::Kind::removed, nullptr};
    changes_[absolute_path(to)] = {Change::Kind::file, std::move(file)};
    return {};
}

IoStatus DryDisk::remove(const std::string& path) {
    const std::lock_guard lock(mutex_);
    const auto is_there = exists(path);
    if (!is_there.ok()) return system_error(is_there.error().errno_value, "cannot remove " + path);
    if (!*is_there) return {};
    PABAL_TRY(check_parent(path, "cannot remove " + path));
    if (const auto file = copy_of(path); file.ok())
        taken_bytes(path) -= static_cast<std::int64_t>(*(*file)->size());
    const std::string key = absolute_path(path);
    // '0' is the character after '/'.
    changes_.erase(changes_.lower_bound(key + '/'), changes_.lower_bound(key + '0'));
    changes_[key] = {Change::Kind::removed, nullptr};
    return {};
}

IoResult<std::unique_ptr<io::DirectoryLock>> DryDisk::lock(const std::string& path) {
    const auto file = open(path, io::OpenMode::create);
    if (file.ok()) return std::make_unique<io::DirectoryLock>();
    return system_error(file.error().errno_value, "cannot open the lock file " + path);
}

IoResult<std::unique_ptr<io::Store>> DryDisk::open_store(const std::string& directory) {
    PABAL_TRY(make_directories(directory));
    PABAL_TRY(lock(directory + "/LOCK"));
    PABAL_TRY_ASSIGN(const auto entries, list(directory));
    for (const io::DirectoryEntry& entry : entries) {
        const std::string path = directory + '/' + entry.name;
        // A running server may have deleted the file.
        if (::access(path.c_str(), R_OK) != 0 && errno != ENOENT)
            return system_error(errno, "cannot open " + path);
    }
    PABAL_TRY(io::replace_file(*this, directory + "/CURRENT", "\n"));
    return std::unique_ptr<io::Store>(std::make_unique<EmptyStore>());
}

IoResult<std::uint64_t> DryDisk::free_bytes(const std::string& path) {
    const std::lock_guard lock(mutex_);
    PABAL_TRY_ASSIGN(const std::uint64_t free, real_->free_bytes(nearest_real_path(path)));
    const std::int64_t left = static_cast<std::int64_t>(free) - taken_bytes(path);
    return static_cast<std::uint64_t>(std::max<std::int64_t>(left, 0));
}

IoResult<std::uint64_t> DryDisk::total_bytes(const std::string& path) {
    return real_->total_bytes(nearest_real_path(path));
}

}  // namespace pabal::os
