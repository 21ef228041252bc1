// Computes the keys by which rows are grouped, joined and partitioned.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "streams/program.h"

namespace pabal::streams {

// Returns true if `key` is the key that the record has already.
bool is_record_key(const Key& key);
// Returns the name of the column if the expression is nothing but a column of the value.
std::optional<std::string> plain_column(const columns::Expression& expression);

// Like `columns::encode_keys`, but follows `Shape::keeps_digits`.
columns::Column keys_of(columns::Schema schema, columns::Frame parts, bool keeps_digits,
                        columns::Arena* arena);

class KeyMaker {
public:
    // An empty `key` stands for the record's key.
    static Result<KeyMaker> of(const Key& key, const Shape& input);

    const columns::Schema& schema() const { return schema_; }
    // Returns a key for each row. A record without a key belongs to no group.
    columns::ColumnPtr keys(const columns::Frame& rows, KeyUse use, columns::Arena* arena,
                            std::vector<columns::RowError>* errors) const;
    // Adds an error for each null among the result of `keys`.
    void reject_nulls(const columns::Column& keys, std::vector<columns::RowError>* errors) const;

private:
    columns::Schema schema_;
    bool keeps_digits_ = false;
    std::vector<columns::Computation> computations_;  // Empty for the record's key.
};

}  // namespace pabal::streams
