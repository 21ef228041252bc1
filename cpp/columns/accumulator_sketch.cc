// The approximate number of distinct values, by HyperLogLog. A small group saves 0 and the sorted
// hashes of its values, and so is exact. A large one saves 1 and its registers.
#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>

#include "columns/accumulator_kinds.h"
#include "columns/append.h"
#include "columns/json_writer.h"

namespace pabal::columns {
namespace {

// The standard error is 1.04 / sqrt(register_count), or 1.1 %.
constexpr unsigned index_bits = 13;
constexpr std::size_t register_count = std::size_t{1} << index_bits;
constexpr std::size_t most_hashes = register_count / sizeof(std::uint64_t);

class Sketch {
public:
    void add(std::uint64_t hashed) {
        if (!registers_.empty()) return add_to_registers(hashed);
        const auto next = std::ranges::lower_bound(hashes_, hashed);
        if (next == hashes_.end() || *next != hashed) hashes_.insert(next, hashed);
        if (hashes_.size() > most_hashes) use_registers();
    }

    void merge(std::string_view partial) {
        PartReader parts(partial);
        if (parts.get_unsigned() == 0) {
            while (parts.remaining_bytes() >= sizeof(std::uint64_t)) add(parts.get_word());
        } else if (parts.remaining_bytes() == register_count) {
            use_registers();
            std::ranges::transform(registers_, as_bytes(parts.rest()), registers_.begin(),
                                   std::ranges::max);
        }
    }

    void save(std::string* out) const {
        put_unsigned(registers_.empty() ? 0 : 1, out);
        for (const std::uint64_t hashed : hashes_) put_word(hashed, out);
        out->append(as_text(registers_));
    }

    // The estimator of Ertl, "New cardinality estimation algorithms for HyperLogLog sketches".
    std::int64_t estimate() const {
        if (registers_.empty()) return std::ssize(hashes_);
        constexpr auto count = static_cast<double>(register_count);
        double sum = 0;
        double empty_count = 0;
        for (const std::uint8_t rank : registers_) {
            empty_count += rank == 0 ? 1 : 0;
            sum += rank == 0 ? 0 : std::ldexp(1, -rank);
        }
        sum += count * sigma(empty_count / count);
        return std::llround(count * count / (2 * std::numbers::ln2 * sum));
    }

private:
    static double sigma(double share) {
        double sum = share;
        for (int power = 0; power < 32; ++power) sum += std::ldexp(share *= share, power);
        return sum;
    }

    void use_registers() {
        registers_.resize(register_count);
        for (const std::uint64_t hashed : std::exchange(hashes_, {})) add_to_registers(hashed);
    }

    void add_to_registers(std::uint64_t hashed) {
        std::uint8_t& rank = registers_[hashed >> (64 - index_bits)];
        rank =
            std::max(rank, static_cast<std::uint8_t>(1 + std::countl_zero(hashed << index_bits)));
    }

    std::vector<std::uint64_t> hashes_;
    std::vector<std::uint8_t> registers_;
};

class DistinctEstimates final : public GroupStates<Sketch> {
public:
    explicit DistinctEstimates(const Type& argument)
        : GroupStates({Kind::integer}, false), schema_{{.type = argument}} {}

    void add(const Input& input) override {
        JsonWriter writer(JsonLayout::value, JsonWriter::Numbers::distinct, schema_,
                          {input.values});
        each_row(input, [&](Sketch& sketch, std::size_t row) {
            const std::string_view value = writer.write(row);
            sketch.add(XXH3_64bits(value.data(), value.size()));
        });
    }

    void merge(std::uint32_t group, std::string_view partial) override {
        states_[group].merge(partial);
    }
    void save(std::uint32_t group, std::string* out) override { states_[group].save(out); }

    Column finish(Arena* /*arena*/, std::vector<RowError>* /*errors*/) override {
        Column column = nulls(type_, 0);
        for (const Sketch& sketch : states_) append_integer(sketch.estimate(), &column);
        return column;
    }

private:
    const Schema schema_;
};

}  // namespace

AccumulatorPtr sketch_accumulator(const Type& argument) {
    return std::make_unique<DistinctEstimates>(argument);
}

}  // namespace pabal::columns
