// The lines of a CSV file that a sink is about to write. A cell has quotes only if it needs them,
// or is an empty text; a null is nothing. Columns may be added at the end until the file is made.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "columns/json_lines.h"
#include "columns/name_numbers.h"

namespace pabal::columns {

class CsvLines {
public:
    using Cells = std::vector<std::optional<std::string_view>>;

    explicit CsvLines(std::string delimiter);

    std::size_t size() const { return lines_.size(); }
    void add(const Cells& cells);

    // Names the columns for `add_object`. A text in one of the `variants` stays JSON.
    void set_columns(const std::vector<std::string>& names,
                     const std::vector<std::string>& variants);
    // Adds the compactor's last object, unless it is empty or has a member without a column.
    bool add_object(const JsonCompactor& object);

    // Returns the header and the lines. No line may have more cells than the header.
    std::string file(const Cells& header) const;

private:
    struct Line {
        std::size_t size_bytes = 0;
        std::size_t cell_count = 0;
    };

    void append_cells(const Cells& cells, std::string* text) const;
    bool needs_quotes(std::string_view cell) const;

    std::string delimiter_;
    std::array<bool, 256> is_special_{};
    std::string text_;  // Without the ends of the lines.
    std::vector<Line> lines_;

    // Only for `add_object`:
    NameNumbers names_;
    std::vector<bool> is_variant_;  // For each column.
    Cells cells_;
    Arena arena_;
};

}  // namespace pabal::columns
