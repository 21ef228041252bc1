#include "application/scratch_directory.h"

namespace pabal::application {
namespace {

class DiskScratchFile final : public streams::ScratchFile {
public:
    DiskScratchFile(io::Disk* disk, IoStatus* status) : disk_(*disk), status_(*status) {}
    DiskScratchFile(const DiskScratchFile&) = delete;
    DiskScratchFile& operator=(const DiskScratchFile&) = delete;
    ~DiskScratchFile() override {
        if (file_) static_cast<void>(disk_.remove(file_->path()));  // The next start tries again.
    }

    IoStatus create(const std::string& directory, const std::string& name) {
        PABAL_TRY(disk_.make_directories(directory));
        PABAL_TRY_ASSIGN(file_, disk_.open(directory + "/" + name, io::OpenMode::create_new));
        return {};
    }

    void read(std::size_t offset, MutableByteView into) override {
        if (!status_.ok()) return;
        if (const auto count = file_->read(offset, into); !count.ok()) status_ = count.error();
    }
    void write(std::size_t offset, ByteView bytes) override {
        if (status_.ok()) status_ = file_->write(offset, {&bytes, 1});
    }
    void truncate(std::size_t size) override {
        if (status_.ok()) status_ = file_->truncate(size);
    }

private:
    io::Disk& disk_;
    IoStatus& status_;
    std::shared_ptr<io::File> file_;
};

}  // namespace

std::unique_ptr<streams::ScratchFile> ScratchDirectory::new_file(IoStatus* status) {
    auto file = std::make_unique<DiskScratchFile>(&disk_, status);
    if (status->ok()) *status = file->create(path_, std::to_string(++file_count_));
    return file;
}

}  // namespace pabal::application
