#include "columns/csv_block.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <unordered_set>
#include <utility>

#include "columns/exact_values.h"
#include "columns/json_syntax.h"
#include "columns/numbers.h"
#include "columns/timestamps.h"
#include "wire/utf8.h"

namespace pabal::columns {
namespace {

constexpr std::size_t iso_date_bytes = 10;
constexpr std::size_t iso_minute_bytes = 16;

struct CellShape {
    CellForm form = CellForm::text;
    std::size_t mark = 0;  // Where the whole digits of a number end, or the zone of a time starts.
    std::size_t exponent_bytes = 0;
};

std::size_t end_of_digits(std::string_view cell, std::size_t at) {
    while (at < cell.size() && cell[at] >= '0' && cell[at] <= '9') ++at;
    return at;
}

// A digit of the pattern stands for any up to itself.
bool is_like(std::string_view text, std::string_view pattern) {
    if (text.size() != pattern.size()) return false;
#pragma GCC unroll 10
    for (std::size_t at = 0; at < pattern.size(); ++at) {
        const char most = pattern[at];
        if (text[at] > most || text[at] < (most >= '0' && most <= '9' ? '0' : most)) return false;
    }
    return true;
}

// With two digits, no number is too large or too small for a real.
bool is_exponent(std::string_view text) {
    return (text.size() == 3 || text.size() == 4) && (text[0] == 'e' || text[0] == 'E') &&
           (text[1] == '+' || text[1] == '-') && end_of_digits(text, 2) == text.size();
}

CellShape shape_of_number(std::string_view cell) {
    const std::size_t start = cell.starts_with('-') ? 1 : 0;
    const std::size_t point = end_of_digits(cell, start);
    if (point == start || (cell[start] == '0' && point > start + 1) || cell.size() > 100) return {};
    if (point == cell.size()) {
        const bool fits = point < 19 ? cell != "-0" : parse_integer(cell).has_value();
        return {fits ? CellForm::integer : CellForm::real, point};
    }
    const std::size_t end = cell[point] == '.' ? end_of_digits(cell, point + 1) : point;
    const std::string_view exponent = cell.substr(end);
    if (end == point + 1 || (!exponent.empty() && !is_exponent(exponent))) return {};
    return {CellForm::real, point, exponent.size()};
}

bool is_zone_offset(std::string_view zone) {
    const std::string_view digits = zone.substr(1);
    return (zone[0] == '+' || zone[0] == '-') &&
           (is_like(digits, "19:59") || is_like(digits, "1959") || is_like(digits, "19"));
}

// The first 28 days are in every month, and need no calendar.
bool is_in_calendar(std::string_view date) {
    const std::string_view month = date.substr(5, 2);
    const std::string_view day = date.substr(8, 2);
    const bool is_early = day != "00" && day < "29" && month != "00" && month < "13";
    return is_early || parse_date(date);
}

CellShape shape_of_time(std::string_view cell) {
    const std::string_view day = cell.substr(0, iso_date_bytes);
    // These years have four digits in every zone.
    if (!is_like(day, "8999-19-39") || day[0] == '0' || !is_in_calendar(day)) return {};
    if (cell == day) return {CellForm::date};
    const char joint = cell[iso_date_bytes];
    const std::string_view clock = cell.substr(iso_date_bytes + 1, 5);
    if ((joint != 'T' && joint != ' ') || !is_like(clock, "29:59") || clock >= "24") return {};
    std::size_t end = iso_minute_bytes;
    if (is_like(cell.substr(end, 3), ":59")) {
        end += 3;
        if (is_like(cell.substr(end, 2), ".9"))
            end = end_of_digits(cell.substr(0, end + 7), end + 1);
    }
    const std::string_view zone = cell.substr(end);
    if (zone.empty()) return {CellForm::timestamp, end};
    return zone == "Z" || is_zone_offset(zone) ? CellShape{CellForm::timestamptz, end}
                                               : CellShape{};
}

CellShape shape_of_cell(std::string_view cell) {
    if (cell.empty() || cell[0] > '9') {
        const bool is_true = cell == "true" || cell == "True" || cell == "TRUE";
        const bool is_false = cell == "false" || cell == "False" || cell == "FALSE";
        return {is_true || is_false ? CellForm::boolean : CellForm::text};
    }
    const bool is_time = cell.size() >= iso_date_bytes && cell[4] == '-';
    return is_time ? shape_of_time(cell) : shape_of_number(cell);
}

// Returns the same number for standard cells that the same spellings fit.
std::size_t spelling_class(std::string_view cell, CellShape shape) {
    const bool is_number = shape.form == CellForm::integer || shape.form == CellForm::real;
    const bool is_rounded = is_number && !is_kept_by_real(cell);
    return shape.exponent_bytes << 24 | cell.size() << 16 | shape.mark << 8 |
           static_cast<std::size_t>(shape.form) << 2 | (cell[0] == '-' ? 2U : 0U) |
           (is_rounded ? 1U : 0U);
}

// The cells of one column that `CsvBlock::samples` returns.
class Samples {
public:
    void add(std::string_view cell) {
        const CellShape shape = shape_of_cell(cell);
        if (shape.form == CellForm::text) {
            if (others_.insert(cell).second) found_.push_back(cell);
            return;
        }
        const std::size_t spelling = spelling_class(cell, shape);
        const auto range = std::ranges::find(ranges_, spelling, &Range::spelling);
        if (range == ranges_.end()) {
            ranges_.push_back({spelling, cell, cell});
        } else if (cell > range->greatest) {
            range->greatest = cell;
        } else if (cell < range->least) {
            range->least = cell;
        }
    }

    std::vector<std::string_view> take() {
        for (const Range& range : ranges_)
            found_.insert(found_.end(), {range.least, range.greatest});
        return std::move(found_);
    }

private:
    struct Range {
        std::size_t spelling;
        std::string_view least;
        std::string_view greatest;
    };

    std::vector<Range> ranges_;
    std::unordered_set<std::string_view> others_;
    std::vector<std::string_view> found_;
};

char* put(std::string_view text, char* to) {
    return std::ranges::copy(text, to).out;
}

// The seconds keep their digits, and a time with a zone is in UTC.
char* write_time_cell(std::string_view cell, CellShape shape, char* to) {
    std::array<char, max_time_bytes> minute;
    cell.copy(minute.data(), iso_minute_bytes);
    minute[iso_date_bytes] = 'T';
    if (cell.find_first_not_of("+-0:Z", shape.mark) != cell.npos) {
        const std::optional<std::int64_t> instant = parse_timestamp(cell);
        if (!instant) return nullptr;
        write_local_timestamp(minute.data(), *instant);
    }
    const std::string_view seconds = cell.substr(iso_minute_bytes, shape.mark - iso_minute_bytes);
    to = put({minute.data(), iso_minute_bytes}, put("\"", to));
    to = put(seconds.empty() ? ":00" : seconds, to);
    return shape.form == CellForm::timestamptz ? put("Z\"", to) : put("\"", to);
}

bool is_line_end(char c) {
    return c == '\n' || c == '\r';
}

}  // namespace

[[gnu::flatten]] std::optional<CsvBlock> CsvBlock::split(std::string_view text, CsvSyntax syntax) {
    if (text.size() >= INT32_MAX || syntax.width == 0 || !wire::is_utf8(text)) return std::nullopt;
    CsvBlock block;
    block.syntax_ = std::move(syntax);
    for (const char end : {block.syntax_.delimiter, '\n', '\r', '"'})
        block.ends_bare_cell_[static_cast<std::uint8_t>(end)] = true;
    block.text_.reserve(text.size() + 1);
    block.text_.append(text).push_back('\n');
    block.cells_.reserve(text.size() / 4);  // Growing costs more than memory that stays untouched.
    std::size_t column = 0;
    for (std::size_t at = 0; at < block.text_.size(); ++at) {
        if (column == 0 && is_line_end(block.text_[at])) continue;
        const auto end = block.text_[at] == '"' ? block.add_quoted(at) : block.add_bare(at);
        if (!end) return std::nullopt;
        at = *end;
        if (++column == block.syntax_.width) column = 0;
        const char next = block.text_[at];
        if (column == 0 ? !is_line_end(next) : next != block.syntax_.delimiter) return std::nullopt;
    }
    return block;
}

std::optional<std::size_t> CsvBlock::add_bare(std::size_t at) {
    const std::size_t start = at;
    while (!ends_bare_cell_[static_cast<std::uint8_t>(text_[at])]) ++at;
    if (text_[at] == '"') return std::nullopt;
    const auto size = static_cast<std::int32_t>(at - start);
    cells_.push_back({static_cast<std::uint32_t>(start), size == 0 ? -1 : size});
    return at;
}

std::optional<std::size_t> CsvBlock::add_quoted(std::size_t at) {
    const std::size_t start = ++at;
    if (text_.compare(start, 3, R"(="")") == 0) return std::nullopt;  // A spreadsheet's formula.
    for (std::size_t end = start, quote = 0; (quote = text_.find('"', at)) != text_.npos; ++at) {
        if (end != at) std::copy_n(&text_[at], quote + 1 - at, &text_[end]);
        end += quote - at;
        at = quote + 1;
        if (text_[at] == '"') {
            ++end;
            continue;
        }
        const auto size = static_cast<std::int32_t>(end - start);
        const bool is_empty = size == 0 && syntax_.quotes_all;
        cells_.push_back({static_cast<std::uint32_t>(start), is_empty ? -1 : size});
        return at;
    }
    return std::nullopt;
}

std::optional<std::string_view> CsvBlock::cell(std::size_t row, std::size_t column) const {
    const Span span = cells_.at((row * syntax_.width) + column);
    if (span.size < 0) return std::nullopt;
    return std::string_view(text_.data() + span.start, static_cast<std::size_t>(span.size));
}

std::string_view CsvBlock::value(std::size_t row, std::size_t column) const {
    const Span span = cells_.at((row * syntax_.width) + column);
    if (span.size < 0) return {};
    const std::string_view text(text_.data() + span.start, static_cast<std::size_t>(span.size));
    return std::ranges::count(syntax_.null_values, text) == 0 ? text : std::string_view();
}

[[gnu::flatten]] std::vector<std::vector<std::string_view>> CsvBlock::samples(
    const std::vector<std::size_t>& columns) const {
    std::vector<Samples> samples(columns.size());
    for (std::size_t row = 0, count = row_count(); row < count; ++row) {
        for (std::size_t at = 0; at < columns.size(); ++at)
            if (const auto text = value(row, columns[at]); text.data()) samples[at].add(text);
    }
    std::vector<std::vector<std::string_view>> found;
    for (Samples& some : samples) found.push_back(some.take());
    return found;
}

std::vector<std::string_view> CsvBlock::labels(std::string_view name) const {
    std::unordered_set<std::string_view> found;
    for (std::size_t row = 0, count = row_count(); row < count; ++row) {
        const std::string_view text = cell(row, 0).value_or("");
        const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
        if (std::ranges::none_of(text, is_digit) || text.find(name) != text.npos)
            found.insert(text);
    }
    return {found.begin(), found.end()};
}

std::vector<std::size_t> CsvBlock::rows_with(const std::vector<std::string>& labels) const {
    const std::unordered_set<std::string_view> wanted(labels.begin(), labels.end());
    std::vector<std::size_t> rows;
    for (std::size_t row = 0, count = row_count(); row < count; ++row)
        if (const auto text = cell(row, 0); !text || wanted.contains(*text)) rows.push_back(row);
    return rows;
}

[[gnu::flatten]] char* CsvBlock::write_json(std::size_t row, std::size_t column, CellForm form,
                                            char* to) const {
    const std::string_view text = value(row, column);
    if (text.data() == nullptr) return put("null", to);
    const CellShape shape = form == CellForm::text ? CellShape{} : shape_of_cell(text);
    if (shape.form != form && (shape.form != CellForm::integer || form != CellForm::real))
        return nullptr;
    if (form == CellForm::timestamp || form == CellForm::timestamptz)
        return write_time_cell(text, shape, to);
    if (form == CellForm::boolean) return text.size() == 4 ? put("true", to) : put("false", to);
    if (form == CellForm::integer || form == CellForm::real) return put(text, to);
    spell_json_string(text, [&to](auto part) {
        if constexpr (std::is_same_v<decltype(part), char>) {
            *to++ = part;
        } else {
            to = put(part, to);
        }
    });
    return to;
}

}  // namespace pabal::columns
