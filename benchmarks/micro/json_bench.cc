// Records per second between JSON and columns, for batches of orders of about 160 bytes.
#include <benchmark/benchmark.h>
#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/prng.h"
#include "columns/formats.h"

namespace pabal::columns {
namespace {

constexpr std::size_t batch_size = 2000;

const Schema order{{"id", {Kind::integer}},    {"amount", {Kind::real}},
                   {"customer", {Kind::text}}, {"shop", {Kind::text}},
                   {"country", {Kind::text}},  {"quantity", {Kind::integer}},
                   {"paid", {Kind::boolean}},  {"at", {Kind::timestamp}}};

std::vector<std::string_view> orders(Arena* arena) {
    Prng random(1);
    std::vector<std::string_view> values;
    while (values.size() < batch_size) {
        values.push_back(arena->copy(fmt::format(
            R"({{"id": {}, "amount": {}.{:02}, "customer": "customer-{}", "shop": "shop-{}", )"
            R"("country": "DE", "quantity": {}, "paid": {}, )"
            R"("at": "2026-01-01T10:{:02}:00.{:03}Z"}})",
            random.below(100'000'000), random.below(2000), random.below(100), random.below(100'000),
            random.below(100), random.below(20), random.chance(1, 2), random.below(60),
            random.below(1000))));
    }
    return values;
}

std::vector<bool> first_columns(const benchmark::State& state) {
    std::vector<bool> wanted(static_cast<std::size_t>(state.range(0)), true);
    wanted.resize(order.size());
    return wanted;
}

void decode(benchmark::State& state) {
    Arena input, arena;
    const auto values = orders(&input);
    const auto wanted = first_columns(state);
    std::vector<RowError> errors;
    for (auto _ : state) {
        benchmark::DoNotOptimize(
            decode_values(Format::json, order, wanted, values, &arena, &errors));
        arena.clear();
    }
    state.SetItemsProcessed(state.iterations() * batch_size);
}
BENCHMARK(decode)->ArgName("columns")->Arg(2)->Arg(8);

void encode(benchmark::State& state) {
    Arena input, arena;
    std::vector<RowError> errors;
    const Frame frame =
        decode_values(Format::json, order, first_columns(state), orders(&input), &input, &errors);
    for (auto _ : state) {
        benchmark::DoNotOptimize(encode_values(Format::json, order, frame, &arena));
        arena.clear();
    }
    state.SetItemsProcessed(state.iterations() * batch_size);
}
BENCHMARK(encode)->ArgName("columns")->Arg(2)->Arg(8);

}  // namespace
}  // namespace pabal::columns

BENCHMARK_MAIN();
