#include "columns/csv_lines.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "columns/json_cursor.h"

namespace pabal::columns {

CsvLines::CsvLines(std::string delimiter) : delimiter_(std::move(delimiter)) {
    for (const char c : "\"\r\n" + (delimiter_.size() == 1 ? delimiter_ : ""))
        is_special_[static_cast<std::uint8_t>(c)] = true;
}

void CsvLines::add(const Cells& cells) {
    const std::size_t start = text_.size();
    append_cells(cells, &text_);
    lines_.push_back({text_.size() - start, cells.size()});
}

void CsvLines::set_columns(const std::vector<std::string>& names,
                           const std::vector<std::string>& variants) {
    names_ = {};
    is_variant_.clear();
    for (const std::string& name : names) {
        names_.number_of(name, is_variant_.size());
        is_variant_.push_back(std::ranges::contains(variants, name));
    }
}

bool CsvLines::add_object(const JsonCompactor& object) {
    if (object.member_count() == 0) return false;
    arena_.clear();
    cells_.assign(is_variant_.size(), std::nullopt);
    for (std::size_t member = 0, column = 0; member < object.member_count(); ++member, ++column) {
        column = names_.number_of(object.name(member), column);
        if (column >= cells_.size()) return false;
        const std::string_view json = object.value(member);
        if (json.starts_with('"') && !is_variant_[column]) {
            const std::string_view content = json.substr(1, json.size() - 2);
            cells_[column] = JsonString{content, content.contains('\\')}.text(&arena_);
        } else if (json != "null") {
            cells_[column] = json;
        }
    }
    add(cells_);
    return true;
}

std::string CsvLines::file(const Cells& header) const {
    std::string text;
    append_cells(header, &text);
    text += '\n';
    text.reserve(text.size() + text_.size() + lines_.size());
    const char* next = text_.data();
    for (const Line& line : lines_) {
        text.append(next, line.size_bytes);
        next += line.size_bytes;
        for (std::size_t count = line.cell_count; count < header.size(); ++count)
            text += delimiter_;
        if (line.size_bytes == 0 && header.size() == 1)
            text += "\"\"";  // Readers skip empty lines.
        text += '\n';
    }
    return text;
}

void CsvLines::append_cells(const Cells& cells, std::string* text) const {
    for (const auto& cell : cells) {
        if (&cell != &cells.front()) {
            for (const char c : delimiter_) *text += c;
        }
        if (!cell) continue;
        if (!needs_quotes(*cell)) {
            *text += *cell;
            continue;
        }
        *text += '"';
        for (const char c : *cell) {
            if (c == '"') *text += c;
            *text += c;
        }
        *text += '"';
    }
}

bool CsvLines::needs_quotes(std::string_view cell) const {
    const auto is_special = [this](char c) { return is_special_[static_cast<std::uint8_t>(c)]; };
    return cell.empty() || std::ranges::any_of(cell, is_special) ||
           (delimiter_.size() > 1 && cell.contains(delimiter_));
}

}  // namespace pabal::columns
