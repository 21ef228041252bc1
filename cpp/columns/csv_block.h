// Rows of a CSV file that follow RFC 4180 and have a cell for each column. The block does the work
// for each cell, and decides nothing: python/pabal/rows/csv_blocks.py chooses the types from its
// samples, and converts every cell that is not in a standard spelling.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::columns {

// Numbers are as in JSON, without an exponent, and times as in ISO 8601. Any cell is a text.
enum class CellForm : std::uint8_t { none, text, integer, real, date, timestamp, timestamptz };

struct CsvSyntax {
    char delimiter = ',';
    std::size_t width = 1;
    bool quotes_all = false;  // Then two quotes are an empty cell, and not an empty text.
    std::vector<std::string> null_values;
};

class CsvBlock {
public:
    // Returns nothing if a row is irregular. Empty lines are skipped.
    static std::optional<CsvBlock> split(std::string_view text, CsvSyntax syntax);

    std::size_t row_count() const { return cells_.size() / syntax_.width; }
    // Returns nothing for an empty cell.
    std::optional<std::string_view> cell(std::size_t row, std::size_t column) const;

    // Returns cells that show all spellings of a column: the least and the greatest of the standard
    // ones that differ only in their digits, and each other one once.
    std::vector<std::string_view> samples(std::size_t column) const;

    // Appends a cell as JSON. Returns false if it is neither null nor in this form.
    bool append_json(std::size_t row, std::size_t column, CellForm form, std::string* json) const;

private:
    struct Span {
        std::uint32_t start = 0;
        std::int32_t size = -1;  // Negative for an empty cell.
    };

    // Both add the cell at a position, and return the position after it, or nothing.
    std::optional<std::size_t> add_bare(std::size_t at);
    std::optional<std::size_t> add_quoted(std::size_t at);
    std::optional<std::string_view> value(std::size_t row, std::size_t column) const;

    CsvSyntax syntax_;
    std::string text_;  // Ends with a line feed. Quoted cells are unescaped in place.
    std::vector<Span> cells_;
};

}  // namespace pabal::columns
