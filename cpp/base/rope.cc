#include "base/rope.h"

#include <algorithm>

namespace pabal {

void Rope::append(Piece piece) {
    const std::size_t added_bytes = size_of(piece);
    if (added_bytes == 0) return;
    if (empty()) {
        pieces_.emplace<Piece>(std::move(piece));
    } else if (Piece* only = std::get_if<Piece>(&pieces_)) {
        std::vector<Piece> several;
        several.reserve(4);
        several.push_back(std::move(*only));
        several.push_back(std::move(piece));
        pieces_ = std::move(several);
    } else {
        std::get<std::vector<Piece>>(pieces_).push_back(std::move(piece));
    }
    size_ += added_bytes;
}

void Rope::append(Rope rope) {
    if (Piece* only = std::get_if<Piece>(&rope.pieces_)) return append(std::move(*only));
    for (Piece& piece : std::get<std::vector<Piece>>(rope.pieces_)) append(std::move(piece));
}

bool Rope::operator==(const Rope& other) const {
    return std::ranges::equal(pieces(), other.pieces());
}

std::optional<Bytes> Rope::flatten() const {
    if (empty()) return Bytes();
    if (pieces().size() == 1) {
        if (const auto* bytes = std::get_if<Bytes>(&pieces().front())) return *bytes;
    }
    Buffer out(size_);
    std::size_t position = 0;
    for (const auto& piece : pieces()) {
        if (const auto* bytes = std::get_if<Bytes>(&piece)) {
            std::memcpy(out.data() + position, bytes->data(), bytes->size());
            position += bytes->size();
        } else {
            const auto& range = std::get<FileRange>(piece);
            if (!range.file->read_exactly(range.position, {out.data() + position, range.length})) {
                return std::nullopt;
            }
            position += range.length;
        }
    }
    return Bytes(std::move(out));
}

}  // namespace pabal
