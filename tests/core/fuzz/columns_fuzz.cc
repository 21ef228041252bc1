// Fuzzes the readers of columns: each line of the input as a JSON record, and the whole input as a
// stored value, column and partial result. What they accept must read back after it is written. The
// first two lines also serve as two decimals, and as a format and a time.
#include <cstdint>
#include <ranges>
#include <string>
#include <vector>

#include "base/assert.h"
#include "columns/accumulator.h"
#include "columns/binary.h"
#include "columns/decimal_arithmetic.h"
#include "columns/formats.h"
#include "columns/kernels/time_format.h"
#include "tests/core/unit/columns/json_columns.h"
#include "wire/utf8.h"

namespace pabal::columns::samples {
namespace {

const Schema order{
    {"id", integer, true},
    {"paid", boolean, true, "false"},
    {"amount", real},
    {"at", timestamp},
    {"wait", duration},
    {"price", money},
    {"rate", decimal},
    {"day", date},
    {"clock", time_of_day},
    {"local", in_berlin},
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
        std::vector<RowError> errors;
        ASSERT(is_json(printed(group.type(), group.finish(&arena, &errors))), "a result is valid");
    }
}

void check_decimals(std::string_view first, std::string_view second) {
    const auto a = parse_decimal(first);
    const auto b = parse_decimal(second);
    if (!a || !b) return;
    if (const auto difference = subtract_decimals(*a, *b)) {
        const int sign = (difference->digits > 0) - (difference->digits < 0);
        ASSERT(sign == order_of_decimals(first, second), "the order is that of the difference");
    }
    if (b->digits == 0) return;
    for (const auto operation :
         {multiply_decimals, divide_decimals, floor_divide_decimals, modulo_decimals}) {
        const auto result = operation(*a, *b);
        if (!result) continue;
        char buffer[max_decimal_bytes];
        const auto again = parse_decimal({buffer, write_decimal(buffer, *result)});
        ASSERT(again && again->digits == result->digits, "a result reads back");
    }
}

void check_time_format(std::string_view format, std::string_view text) {
    const auto reading = TimeFormat::for_reading(format);
    const auto parsed = reading ? reading->parse(text) : std::nullopt;
    const auto writing = TimeFormat::for_writing(format, timestamp);
    ASSERT(writing.ok() || !reading.ok(), "what can be read can be written");
    std::string written;
    if (writing) writing->append(parsed ? parsed->reading : Reading{}, TimeZone(), 0, &written);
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
    if (records.size() >= 2) {
        check_decimals(records[0], records[1]);
        check_time_format(records[0], records[1]);
    }
    for (const Sample& sample : of_each_type) check_stored(sample.type, input);
    return 0;
}
