// Rows of a CSV file that follow RFC 4180 and have a cell for each column. The block does the work
// for each cell, and decides nothing: python/pabal/tables/_files/csv_blocks.py chooses the types
// from its samples, and converts every cell that is not in a standard spelling.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pabal::columns {

// Numbers are as in JSON, with a sign in any exponent; times as in ISO 8601. Any cell is a text.
enum class CellForm : std::uint8_t {
    none,
    text,
    boolean,
    integer,
    real,
    date,
    timestamp,
    timestamptz
};

struct CsvSyntax {
    char delimiter = ',';
    std::size_t width = 1;
    bool quotes_all = false;  // Then two quotes are an empty cell, and not an empty text.
    std::vector<std::string> null_values;
};

class CsvBlock {
public:
    // Returns nothing if a row is irregular, or not UTF-8. Empty lines are skipped.
    static std::optional<CsvBlock> split(std::string_view text, CsvSyntax syntax);

    std::size_t row_count() const { return cells_.size() / syntax_.width; }
    // Returns nothing for an empty cell.
    std::optional<std::string_view> cell(std::size_t row, std::size_t column) const;

    // Returns cells that show all spellings of each of these columns: the least and the greatest of
    // the standard ones that differ only in their digits, and each other one once.
    std::vector<std::vector<std::string_view>> samples(
        const std::vector<std::size_t>& columns) const;
    // Returns the distinct cells of the first column that have no digit, or contain a name.
    std::vector<std::string_view> labels(std::string_view name) const;
    // Returns the rows whose first cell is empty, or one of these.
    std::vector<std::size_t> rows_with(const std::vector<std::string>& labels) const;

    // Returns the room that `write_json` needs. An escape has up to six bytes.
    std::size_t most_json_bytes(std::size_t row, std::size_t column) const {
        return 6 * static_cast<std::size_t>(cells_.at((row * syntax_.width) + column).size + 2);
    }
    // Writes a cell, and returns its end; or null if the cell is neither null nor in this form.
    char* write_json(std::size_t row, std::size_t column, CellForm form, char* to) const;

private:
    struct Span {
        std::uint32_t start = 0;
        std::int32_t size = -1;  // Negative for an empty cell.
    };

    // Both add the cell at a position, and return the position after it, or nothing.
    std::optional<std::size_t> add_bare(std::size_t at);
    std::optional<std::size_t> add_quoted(std::size_t at);
    // Has no data for a null. Copying an optional would stall the processor at each cell.
    std::string_view value(std::size_t row, std::size_t column) const;

    CsvSyntax syntax_;
    std::array<bool, 256> ends_bare_cell_{};
    std::string text_;  // Ends with a line feed. Quoted cells are unescaped in place.
    std::vector<Span> cells_;
};

}  // namespace pabal::columns
