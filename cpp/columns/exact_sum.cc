#include "columns/exact_sum.h"

#include <algorithm>
#include <bit>

namespace pabal::columns {
namespace {

// Sums of squares of reals lie between 2^-2148 and 2^2112.
constexpr int max_digit_place = 35;

}  // namespace

ExactSum::Term ExactSum::Term::of(double finite) {
    constexpr std::uint64_t hidden_bit = std::uint64_t{1} << 52;
    const auto bits = std::bit_cast<std::uint64_t>(finite);
    const int biased = static_cast<int>(bits >> 52 & 0x7FF);
    return {bits >> 63 != 0, bits % hidden_bit + (biased == 0 ? 0 : hidden_bit),
            std::max(biased, 1) - 1075};
}

ExactSum::Term ExactSum::Term::of(std::int64_t integer) {
    const auto bits = static_cast<std::uint64_t>(integer);
    return {integer < 0, integer < 0 ? 0 - bits : bits, 0};
}

void ExactSum::add(Term term) {
    if (term.magnitude == 0) return;
    const int place = term.exponent >> 6;
    if (place < lowest_place_ || place + 2 > lowest_place_ + std::ssize(digits_)) widen(place);
    const __uint128_t shifted = __uint128_t{term.magnitude} << (term.exponent & 63);
    const __int128_t low = static_cast<std::uint64_t>(shifted);
    const __int128_t high = static_cast<std::uint64_t>(shifted >> 64);
    __int128_t* digit = digits_.data() + (place - lowest_place_);
    digit[0] += term.is_negative ? -low : low;
    digit[1] += term.is_negative ? -high : high;
}

void ExactSum::add_product(Term a, Term b) {
    const __uint128_t product = __uint128_t{a.magnitude} * b.magnitude;
    const bool is_negative = a.is_negative != b.is_negative;
    const int exponent = a.exponent + b.exponent;
    add({is_negative, static_cast<std::uint64_t>(product), exponent});
    add({is_negative, static_cast<std::uint64_t>(product >> 64), exponent + 64});
}

void ExactSum::add(const ExactSum& other) {
    if (other.digits_.empty()) return;
    widen(other.lowest_place_);
    widen(other.lowest_place_ + static_cast<int>(other.digits_.size()) - 2);
    __int128_t* digit = digits_.data() + (other.lowest_place_ - lowest_place_);
    for (const __int128_t addend : other.digits_) *digit++ += addend;
}

void ExactSum::widen(int place) {
    if (digits_.empty()) lowest_place_ = place;
    if (place < lowest_place_) {
        digits_.insert(digits_.begin(), static_cast<std::size_t>(lowest_place_ - place), 0);
        lowest_place_ = place;
    }
    digits_.resize(std::max(digits_.size(), static_cast<std::size_t>(place - lowest_place_) + 2));
}

std::vector<ExactSum::Term> ExactSum::terms() const {
    // The sign is that of the last carry.
    __int128_t carry = 0;
    for (const __int128_t digit : digits_) carry = (carry + digit) >> 64;
    const bool is_negative = carry < 0;

    std::vector<Term> terms;
    terms.reserve(digits_.size() + 1);
    carry = 0;
    for (std::size_t i = 0; i < digits_.size() || carry != 0; ++i, carry >>= 64) {
        if (i < digits_.size()) carry += is_negative ? -digits_[i] : digits_[i];
        if (const auto magnitude = static_cast<std::uint64_t>(carry); magnitude != 0)
            terms.push_back({is_negative, magnitude, 64 * (lowest_place_ + static_cast<int>(i))});
    }
    return terms;
}

ExactSum::Rounded ExactSum::rounded() const {
    const std::vector<Term> all = terms();
    if (all.empty()) return {};
    // The upper two digits hold more bits than a real. Whatever lies below only breaks a tie.
    const int exponent = all.back().exponent - 64;
    __uint128_t upper = 0;
    for (const Term& term : all)
        upper |= term.exponent < exponent
                     ? 1
                     : __uint128_t{term.magnitude} << (term.exponent - exponent);
    const auto significand = static_cast<double>(upper);
    return {all.back().is_negative ? -significand : significand, exponent};
}

// The form: the signed number of terms, which is negative if they are; then for each term its
// signed place and its magnitude as a word.
void ExactSum::save(std::string* out) const {
    const std::vector<Term> all = terms();
    put_signed(!all.empty() && all[0].is_negative ? -std::ssize(all) : std::ssize(all), out);
    for (const Term& term : all) {
        put_signed(term.exponent / 64, out);
        put_word(term.magnitude, out);
    }
}

ExactSum ExactSum::load(PartReader* reader) {
    ExactSum sum;
    const Term count = Term::of(reader->get_signed());
    for (std::uint64_t i = 0; i < count.magnitude; ++i) {
        const std::int64_t place = reader->get_signed();
        if (!reader->require(place >= -max_digit_place && place <= max_digit_place)) break;
        sum.add({count.is_negative, reader->get_word(), 64 * static_cast<int>(place)});
    }
    return sum;
}

}  // namespace pabal::columns
