// Stored rows. A row is a sequence of cells, and each cell is tagged with a hash of its field's
// name and definition. A changed program therefore finds the fields that it shares with the earlier
// one, and never misreads another.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "columns/binary_parts.h"
#include "columns/column.h"

namespace pabal::streams {

// The tags of a list of fields.
class CellTags {
public:
    void add(std::string_view name, std::string_view definition);
    void put(std::size_t field, std::string_view content, std::string* out) const;

    // Calls `visit(field, content)` for each cell with a known tag. Returns false if the bytes are
    // malformed.
    template <class Visit>
    bool for_each(std::string_view cells, Visit visit) const {
        columns::PartReader parts(cells);
        for (std::size_t expected = 0; parts.remaining_bytes() > 0;) {
            const ByteView tag = parts.get_bytes(sizeof(std::uint32_t));
            const std::string_view content = parts.get_sized();
            if (!parts.ok()) return false;
            const std::size_t field = find(tag, expected);
            if (field == tags_.size()) continue;
            visit(field, content);
            expected = field + 1;
        }
        return true;
    }

private:
    std::size_t find(ByteView tag, std::size_t expected) const;

    std::vector<std::uint32_t> tags_;
};

// Some columns of a schema, as cells.
class RowLayout {
public:
    RowLayout(columns::Schema schema, const std::vector<bool>& kept);

    void write_row(const columns::Frame& frame, std::size_t row, std::string* out) const;
    // Writes one cell for each column, with all these rows.
    void write_rows(const columns::Frame& frame, std::span<const std::uint32_t> rows,
                    std::string* out) const;

private:
    friend class RowReader;

    columns::Schema schema_;
    std::vector<std::size_t> kept_;
    CellTags tags_;
    mutable std::string content_;
};

// Collects stored rows in a frame. Its texts are views of the bytes that were read. A missing cell
// gives a null.
class RowReader {
public:
    explicit RowReader(const RowLayout* layout);

    std::size_t row_count() const { return row_count_; }
    void read_row(std::string_view cells);
    // Reads what `write_rows` wrote. After false, the reader must not be used again.
    bool read_rows(std::string_view cells, std::size_t count);
    columns::Frame finish() &&;

private:
    void fill_with_nulls();

    const RowLayout& layout_;
    std::vector<columns::Column> columns_;
    std::size_t row_count_ = 0;
};

}  // namespace pabal::streams
