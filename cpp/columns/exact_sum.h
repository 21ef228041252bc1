// A sum of finite reals and integers that is never rounded, so it does not depend on the order of
// its terms, and a term can be taken back without a trace. It is a binary number that grows to the
// range of its terms: two or three digits of 64 bits for everyday values, and at most 70.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "columns/binary_parts.h"

namespace pabal::columns {

class ExactSum {
public:
    // The number magnitude * 2^exponent, with a sign.
    struct Term {
        bool is_negative = false;
        std::uint64_t magnitude = 0;
        int exponent = 0;

        static Term of(double finite);
        static Term of(std::int64_t integer);
    };

    // The real nearest to the sum is significand * 2^exponent, even beyond the range of reals.
    struct Rounded {
        double significand = 0;
        int exponent = 0;  // Even.
    };

    void add(Term term);
    void add_product(Term a, Term b);
    void add(const ExactSum& other);

    // Returns terms of one sign that add up to the sum, in ascending order and without overlap.
    // Equal sums give equal terms.
    std::vector<Term> terms() const;
    Rounded rounded() const;

    void save(std::string* out) const;
    static ExactSum load(PartReader* reader);

private:
    // Makes room for the digits at `place` and at the place above it.
    void widen(int place);

    // Digit i counts 2^(64 * (lowest_place_ + i)). Its upper half collects the carries.
    std::vector<__int128_t> digits_;
    int lowest_place_ = 0;
};

}  // namespace pabal::columns
