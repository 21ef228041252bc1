// The aborted transactions whose markers are in a segment: Kafka's `.txnindex` with entries of 34
// bytes, ordered by the end of the transactions. Owned by its segment. Aborts are rare, so entries
// are written at once and the file is read as a whole.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"

namespace pabal::io {
class Disk;
class File;
}  // namespace pabal::io

namespace pabal::log {

struct AbortedTransactionEntry {
    ProducerId producer;
    Offset first_offset;
    Offset last_offset;         // Offset of its abort marker.
    Offset last_stable_offset;  // The log's last stable offset after the marker.

    bool operator==(const AbortedTransactionEntry&) const = default;
};

class TransactionIndex {
public:
    static constexpr std::size_t entry_size = 34;

    TransactionIndex(io::Disk& disk, std::string path, std::uint64_t on_disk_bytes);

    // The checksum of the file's first bytes. Kafka's format has none, so the log keeps it.
    struct Digest {
        std::uint32_t bytes = 0;
        std::uint32_t checksum = 0;
    };
    // Covers the whole file once that has been read, or if this object has written all of it.
    const Digest& digest() const { return digest_; }
    // Makes `read_all` fail unless the file has this digest.
    void expect(const Digest& digest) { digest_ = digest; }

    IoStatus append(const AbortedTransactionEntry& entry);
    IoResult<std::vector<AbortedTransactionEntry>> read_all() const;
    // Removes transactions that ended at or above `offset`.
    IoStatus truncate_to_offset(Offset offset);
    bool empty() const { return size_ < entry_size; }
    std::int64_t size_bytes() const { return static_cast<std::int64_t>(size_); }
    void renamed(std::string path) { path_ = std::move(path); }
    // Null if the file was not used since the segment was opened.
    const std::shared_ptr<io::File>& file() const { return file_; }

private:
    IoStatus open() const;

    io::Disk& disk_;
    std::string path_;
    mutable std::shared_ptr<io::File> file_;
    std::uint64_t size_;
    mutable Digest digest_;
};

}  // namespace pabal::log
