// Fuzzes the readers of columns: each line of the input as a JSON record, and the whole input as a
// stored value, column and partial result. What they accept must read back after it is written.
#include <cstdint>
#include <ranges>
#include <string>
#include <vector>

#include "base/assert.h"
#include "columns/accumulator.h"
#include "columns/binary.h"
#include "columns/formats.h"
#include "tests/unit/columns/json_columns.h"
#include "wire/utf8.h"

namespace pabal::columns::samples {
namespace {

const Schema order{
    {"id", integer, true},
    {"paid", boolean, true, "false"},
    {"amount", real},
    {"at", timestamp},
    {"wait", duration},
    {"shop", string},
    {"token", bytes},
    {"extra", any},
    {"items", list_of(structure_of({{"name", string, true}, {"sizes", list_of(real)}}))},
};

void check_records(const std::vector<std::string_view>& records) {
    Arena arena;
    std::vector<bool> wanted(order.size(), true);
    std::vector<RowError> errors;
    const Frame frame = decode_values(Format::json, order, wanted, records, &arena, &errors);
    for (const ColumnPtr& column : frame.columns) check_shape(*column);

    const auto written = encode_values(Format::json, order, frame, &arena);
    std::vector<RowError> later_errors;
    const Frame again = decode_values(Format::json, order, wanted, written, &arena, &later_errors);
    ASSERT(later_errors.size() == errors.size(), "only the nulls of bad records lack an id");
    const auto rewritten = encode_values(Format::json, order, again, &arena);
    for (std::size_t row = 0; row < records.size(); ++row)
        ASSERT(is_json(written[row]) && rewritten[row] == written[row], "a record reads back");

    wanted.assign(order.size(), false);
    wanted[2] = true;
    auto error = errors.begin();
    for (std::size_t row = 0; row < records.size(); ++row) {
        std::vector<RowError> alone;
        decode_values(Format::json, order, wanted, {&records[row], 1}, &arena, &alone);
        if (alone.empty()) {
            ASSERT(is_json(records[row].substr(records[row].find('{'))), "a good record is JSON");
            continue;
        }
        ASSERT(error != errors.end() && error->row == row && error->message == alone[0].message,
               "errors depend neither on other records nor on the wanted columns");
        ASSERT(wire::is_utf8(error++->message), "a message is text");
    }
    ASSERT(error == errors.end(), "a bad record is also bad alone");
}

void check_stored(const Type& type, std::string_view stored) {
    Column column = nulls(type, 0);
    if (!read_column(stored, 3, &column)) column = nulls(type, 3);
    read_value(stored, &column);
    std::string written;
    write_column(column, Rows{0, 1, 2, 3}, &written);
    Column again = nulls(type, 0);
    ASSERT(read_column(written, 4, &again), "a written column is well-formed");
    const std::string rows = printed(type, column);
    ASSERT(printed(type, again) == rows && wire::is_utf8(rows), "a column reads back");

    for (const char* function : {"count", "sum", "mean", "std", "max", "last", "n_unique"}) {
        const auto accumulator = Accumulator::of(function, type);
        if (!accumulator) continue;
        Accumulator& group = **accumulator;
        group.reset(1);
        group.merge(0, stored);
        group.merge(0, stored);
        group.save(0, &written);
        Arena arena;
        ASSERT(is_json(printed(group.type(), group.finish(&arena))), "a result has its type");
    }
}

}  // namespace
}  // namespace pabal::columns::samples

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace pabal::columns::samples;
    const std::string_view input(reinterpret_cast<const char*>(data), size);
    std::vector<std::string_view> records;
    for (const auto line : std::views::split(input, '\n'))
        records.emplace_back(line.begin(), line.end());
    check_records(records);
    for (const Sample& sample : of_each_type) check_stored(sample.type, input);
    return 0;
}
