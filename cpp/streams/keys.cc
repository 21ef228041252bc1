#include "streams/keys.h"

#include "streams/rows.h"

namespace pabal::streams {
namespace {

void treat_decimals_as_texts(columns::Type* type, columns::Column* column) {
    if (type->kind == columns::Kind::decimal) type->kind = column->kind = columns::Kind::text;
    for (std::size_t index = 0; index < type->fields.size(); ++index)
        treat_decimals_as_texts(&type->fields[index].type, &column->children[index]);
}

void group_nulls(columns::Column* keys, std::vector<columns::RowError>* errors) {
    for (std::uint32_t row = 0; row < keys->size; ++row) {
        if (!keys->is_valid(row)) {
            keys->texts[row] = columns::null_group_key;
        } else if (keys->texts[row] == columns::null_group_key) {
            errors->push_back({row, "", "its key is U+2400, which stands for the group of nulls"});
        }
    }
    keys->valid.clear();
}

}  // namespace

bool is_record_key(const Key& key) {
    if (key.size() != 1) return key.empty();
    const columns::Expression* expression = &key.front().expression;
    if (expression->function == "cast" && expression->type.kind == columns::Kind::text) {
        expression = &expression->arguments.front();
    }
    return expression->function == "col" && std::get<std::string>(expression->value) == "\1key";
}

std::optional<std::string> plain_column(const columns::Expression& expression) {
    if (expression.function != "col") return std::nullopt;
    const auto& name = std::get<std::string>(expression.value);
    return name.starts_with(columns::hidden_mark) ? std::nullopt : std::optional(name);
}

columns::Column keys_of(columns::Schema schema, columns::Frame parts, bool keeps_digits,
                        columns::Arena* arena) {
    for (std::size_t index = 0; keeps_digits && index < schema.size(); ++index) {
        columns::Column part = *parts.columns[index];
        treat_decimals_as_texts(&schema[index].type, &part);
        parts.columns[index] = share(std::move(part));
    }
    return columns::encode_keys(schema, parts, arena);
}

Result<KeyMaker> KeyMaker::of(const Key& key, const Shape& input) {
    KeyMaker maker;
    maker.keeps_digits_ = input.keeps_digits;
    const columns::Schema schema = with_meta(input.schema);
    for (const auto& [name, expression] : key) {
        PABAL_TRY_ASSIGN(auto computation,
                         columns::Computation::of(expression, schema, input.name));
        maker.schema_.push_back({name, computation.type()});
        if (!is_record_key(key)) maker.computations_.push_back(std::move(computation));
    }
    return maker;
}

void KeyMaker::reject_nulls(const columns::Column& keys,
                            std::vector<columns::RowError>* errors) const {
    if (keys.valid.empty()) return;
    std::string names;
    for (std::size_t index = 0; index < computations_.size(); ++index) {
        names += (index > 0 ? ", " : "") + schema_[index].name;
    }
    for (std::uint32_t row = 0; row < keys.size; ++row) {
        if (!keys.is_valid(row)) errors->push_back({row, names, "its key is null"});
    }
}

columns::ColumnPtr KeyMaker::keys(const columns::Frame& rows, KeyUse use, columns::Arena* arena,
                                  std::vector<columns::RowError>* errors) const {
    if (computations_.empty()) return rows.columns[meta::key];
    columns::Frame parts{rows.row_count, {}};
    for (const auto& one : computations_)
        parts.columns.push_back(one.evaluate(rows, arena, errors));
    columns::Column encoded = keys_of(schema_, parts, keeps_digits_, arena);
    for (const columns::ColumnPtr& part : parts.columns) {
        if (use != KeyUse::join || part->valid.empty()) continue;
        if (encoded.valid.empty()) encoded.valid.assign(encoded.size, 1);
        for (std::size_t row = 0; row < encoded.size; ++row) encoded.valid[row] &= part->valid[row];
    }
    if (use == KeyUse::group) group_nulls(&encoded, errors);
    return share(std::move(encoded));
}

}  // namespace pabal::streams
