#include "columns/sort_keys.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstdint>

#include "columns/binary_parts.h"
#include "columns/decimals.h"

namespace pabal::columns {
namespace {

void put_real_key(double real, std::string* out) {
    const auto bits = std::bit_cast<std::int64_t>(real + 0.0);
    const std::int64_t rank = bits < 0 ? bits ^ INT64_MAX : bits;
    put_sortable(std::isnan(real) ? INT64_MAX : rank, out);
}

// A class of numbers, and for a finite one the length of its whole part and its digits.
void put_decimal_key(std::string_view text, std::string* out) {
    if (text == "-Infinity") return out->push_back('0');
    if (text == "Infinity") return out->push_back('3');
    if (text == "NaN") return out->push_back('4');
    text = shortest_decimal(text);
    const bool is_negative = text.starts_with('-');
    text.remove_prefix(std::min(text.find_first_not_of("-+0"), text.size()));
    out->push_back(is_negative && !text.empty() ? '1' : '2');
    const std::size_t first = out->size();
    put_word(std::min(text.find('.'), text.size()), out);
    out->append(text).push_back('\0');
    if (is_negative && !text.empty()) invert_from(first, out);
}

}  // namespace

void invert_from(std::size_t first, std::string* bytes) {
    for (std::size_t index = first; index < bytes->size(); ++index)
        (*bytes)[index] = static_cast<char>(~static_cast<unsigned char>((*bytes)[index]));
}

bool has_sort_key(Kind kind) {
    return kind != Kind::json && kind != Kind::list && kind != Kind::structure;
}

void put_sort_key(const Column& column, std::size_t row, bool is_descending, std::string* out) {
    const bool is_null = column.kind == Kind::null || !column.is_valid(row);
    out->push_back(is_null ? '\1' : '\0');
    if (is_null) return;
    const std::size_t first = out->size();
    if (column.kind == Kind::decimal) {
        put_decimal_key(column.texts[row], out);
    } else if (column.kind == Kind::real) {
        put_real_key(column.reals[row], out);
    } else if (storage_of(column.kind) == Storage::texts) {
        put_sortable_text(column.texts[row], out);
    } else {
        put_sortable(column.integers[row], out);
    }
    if (is_descending) invert_from(first, out);
}

}  // namespace pabal::columns
