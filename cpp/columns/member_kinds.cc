#include "columns/member_kinds.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "columns/exact_values.h"
#include "columns/numbers.h"

namespace pabal::columns {
namespace {

enum class MemberKind : std::uint8_t {
    null,
    boolean,
    text,
    nested,
    integer,
    long_integer,  // A real would change its digits.
    wide_integer,  // It needs more than 64 bits.
    real,
    long_fraction,  // A real would change its digits.
    unknown,        // Each such value counts as new.
};

MemberKind kind_of_number(std::string_view number) {
    constexpr std::size_t longest_exponent = 4;  // As in e-99. A smaller real may lose digits.
    constexpr std::size_t longest_usual = 100;
    const auto mark = std::ranges::find_if(number, [](char c) { return c > '9'; });
    const std::string_view exponent(mark, number.end());
    if (exponent.size() > longest_exponent || number.size() > longest_usual)
        return MemberKind::unknown;
    const bool is_kept = is_kept_by_real(number);
    if (!exponent.empty() || std::ranges::contains(number, '.'))
        return is_kept ? MemberKind::real : MemberKind::long_fraction;
    if (!parse_integer(number)) return MemberKind::wide_integer;
    return is_kept ? MemberKind::integer : MemberKind::long_integer;
}

MemberKind kind_of_member(std::string_view json) {
    switch (json.front()) {
        case 'n': return MemberKind::null;
        case 't':
        case 'f': return MemberKind::boolean;
        case '"': return MemberKind::text;
        case '[':
        case '{': return MemberKind::nested;
        default: return kind_of_number(json);
    }
}

}  // namespace

bool MemberKinds::add(const JsonCompactor& object) {
    bool is_new = false;
    for (std::size_t member = 0, number = 0; member < object.member_count(); ++member, ++number) {
        number = names_.number_of(object.name(member), number);
        if (number == seen_.size()) seen_.push_back(0);
        const MemberKind kind = kind_of_member(object.value(member));
        const auto bit = static_cast<std::uint16_t>(1U << std::to_underlying(kind));
        is_new |= kind == MemberKind::unknown || (seen_[number] & bit) == 0;
        seen_[number] |= bit;
    }
    return is_new;
}

}  // namespace pabal::columns
