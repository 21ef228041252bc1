#include "streams/rows.h"

namespace pabal::streams {

columns::Schema with_meta(const columns::Schema& value) {
    using columns::Kind;
    columns::Schema schema = {
        {"@key", {Kind::bytes}},         {"@timestamp", {Kind::timestamp}},
        {"@seen", {Kind::timestamp}},    {"@topic", {Kind::text}},
        {"@partition", {Kind::integer}}, {"@offset", {Kind::integer}},
        {"@headers", {Kind::bytes}},     {"@value", {Kind::bytes}},
        {"@deleted", {Kind::boolean}},   {"@branch", {Kind::integer}},
    };
    schema.insert(schema.end(), value.begin(), value.end());
    return schema;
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

columns::Column bytes_column(std::vector<std::string_view> views) {
    columns::Column column = column_of(columns::Kind::bytes, std::move(views));
    for (std::size_t row = 0; row < column.size; ++row) {
        if (column.texts[row].data() != nullptr) continue;
        if (column.valid.empty()) column.valid.assign(column.size, 1);
        column.valid[row] = 0;
    }
    return column;
}

}  // namespace pabal::streams
