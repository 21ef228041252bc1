#include "streams/rows.h"

#include <fmt/format.h>

#include "columns/binary_parts.h"

namespace pabal::streams {

columns::Schema with_meta(const columns::Schema& value) {
    using columns::Kind;
    columns::Schema schema = {
        {"\1key", {Kind::bytes}},         {"\1timestamp", {Kind::timestamp}},
        {"\1seen", {Kind::timestamp}},    {"\1topic", {Kind::text}},
        {"\1partition", {Kind::integer}}, {"\1offset", {Kind::integer}},
        {"\1headers", {Kind::bytes}},     {"\1value", {Kind::bytes}},
        {"\1deleted", {Kind::boolean}},   {"\1branch", {Kind::integer}},
        {"\1change", {Kind::integer}},    {"\1unchanged", {Kind::bytes}},
        {"\1item", {Kind::bytes}},        {"\1processing_time", {Kind::timestamp}},
        {"\1destination", {Kind::text}},
    };
    schema.insert(schema.end(), value.begin(), value.end());
    return schema;
}

std::string columns_text(const columns::Schema& schema) {
    std::string all;
    for (const columns::Field& field : schema) {
        all += fmt::format("{}{}: {}", all.empty() ? "" : ", ", field.name, text(field.type));
    }
    return all;
}

columns::Frame new_rows(columns::Column keys, std::vector<Time> times,
                        const std::vector<columns::ColumnPtr>& values) {
    using columns::Kind;
    const std::size_t count = times.size();
    columns::Frame rows{count, std::vector<columns::ColumnPtr>(meta::count)};
    rows.columns[meta::key] = share(std::move(keys));
    rows.columns[meta::timestamp] = rows.columns[meta::seen] =
        share(column_of(Kind::timestamp, std::move(times)));
    rows.columns[meta::topic] = share(columns::nulls({Kind::text}, count));
    rows.columns[meta::partition] = rows.columns[meta::offset] =
        share(columns::nulls({Kind::integer}, count));
    return with_values(std::move(rows), values);
}

columns::Frame with_values(columns::Frame rows, const std::vector<columns::ColumnPtr>& values) {
    rows.columns.resize(meta::count);
    rows.columns.insert(rows.columns.end(), values.begin(), values.end());
    return rows;
}

columns::Frame values_of(const columns::Frame& rows) {
    return {rows.row_count, {rows.columns.begin() + meta::count, rows.columns.end()}};
}

columns::ColumnPtr numbered_items(const columns::Column* before,
                                  std::span<const std::uint32_t> sources, columns::Arena* arena) {
    std::vector<std::string_view> items(sources.size());
    std::string item;
    std::uint64_t number = 0;
    for (std::size_t row = 0; row < sources.size(); ++row) {
        number = row > 0 && sources[row] == sources[row - 1] ? number + 1 : 0;
        item =
            before != nullptr && sources[row] != columns::no_row ? before->texts[sources[row]] : "";
        columns::put_word(number, &item);
        items[row] = arena->copy(item);
    }
    return share(column_of(columns::Kind::bytes, std::move(items)));
}

}  // namespace pabal::streams
