// Decides for one record at a time whether it matches a condition. Unlike `Computation` it has no
// schema: each field has the type that its record declares, or else that of its JSON, and numbers
// are compared by their digits. python/pabal/tables/_search/terms.py lists the functions. Used by
// one thread at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "columns/declared_type.h"
#include "columns/expression.h"

namespace pabal::columns {

struct FilteredRecord {
    using Part = std::optional<std::string_view>;

    std::string_view topic;
    std::int64_t partition = 0;
    std::int64_t offset = 0;
    std::int64_t timestamp = 0;
    Part key;
    Part value;
    std::span<const std::pair<std::string_view, Part>> headers;
    // Key and value as JSON if they have a schema, else as they are. Unset until they are decoded.
    Part decoded_key;
    Part decoded_value;
    const DeclaredType* declared = nullptr;  // Of the value.
};

class RecordFilter {
public:
    // `encoded` asks for the record again, with its decoded parts.
    enum class Verdict { no, yes, incomparable, undecodable, encoded };
    // A field or header that no record had, and some names that the records had in its place.
    using Unseen = std::pair<std::string, std::vector<std::string>>;

    // With `has_registry`, parts in the wire format of a schema registry count as `encoded`.
    static Result<std::unique_ptr<RecordFilter>> of(const Expression& condition, bool has_registry);

    virtual ~RecordFilter() = default;
    virtual Verdict judge(const FilteredRecord& record) = 0;
    virtual std::vector<Unseen> unseen(bool of_headers) const = 0;
    // Returns the names of `if_field` terms that were a field in only some records.
    virtual std::vector<std::string> ambiguous_names() const = 0;
    // Returns false if `judge` does not need `FilteredRecord::headers`.
    virtual bool reads_headers() const = 0;
};

}  // namespace pabal::columns
