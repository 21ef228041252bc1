// Data to send, as a sequence of byte slices and file ranges, without copying it. A handler builds
// it, and the Network port sends it with one gathered write; large file ranges are sent with
// sendfile.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "base/bytes.h"

namespace pabal {

// An open file of the Disk port. As long as a handle exists, its ranges stay readable, even if the
// file was removed.
class FileHandle {
public:
    virtual ~FileHandle() = default;
    // Reads exactly `into.size()` bytes. Returns false if the file is shorter or the disk fails.
    // Blocks.
    virtual bool read_exactly(std::uint64_t position, MutableByteView into) const = 0;
};

struct FileRange {
    std::shared_ptr<const FileHandle> file;
    std::uint64_t position = 0;
    std::uint32_t length = 0;

    bool operator==(const FileRange&) const = default;
};

class Rope {
public:
    using Piece = std::variant<Bytes, FileRange>;

    Rope() = default;
    Rope(Bytes bytes) : size_(bytes.size()), pieces_(std::in_place_type<Piece>, std::move(bytes)) {}

    void append(Piece piece);
    void append(Bytes bytes) { append(Piece(std::move(bytes))); }
    void append(Rope rope);

    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }
    std::span<const Piece> pieces() const {
        if (const auto* several = std::get_if<std::vector<Piece>>(&pieces_)) return *several;
        return {std::get_if<Piece>(&pieces_), empty() ? 0u : 1u};
    }

    // Returns all bytes in one piece, without a copy if there is only one slice. Returns nothing if
    // a file range cannot be read. Blocks on files; for tests and rare cases.
    std::optional<Bytes> flatten() const;

    bool operator==(const Rope& other) const;

private:
    std::size_t size_ = 0;
    std::variant<Piece, std::vector<Piece>> pieces_;  // Most ropes have one, and allocate nothing.
};

inline std::size_t size_of(const Rope::Piece& piece) {
    const auto* bytes = std::get_if<Bytes>(&piece);
    return bytes ? bytes->size() : std::get<FileRange>(piece).length;
}

}  // namespace pabal
