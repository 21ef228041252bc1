// The number of distinct values, of which null is one. An item is the JSON of a key, in which equal
// values have equal bytes.
#include <algorithm>

#include "columns/append.h"
#include "columns/binary_parts.h"
#include "columns/collector.h"
#include "columns/json_reader.h"
#include "columns/json_writer.h"

namespace pabal::columns {
namespace {

// State from the time when these were texts has them as they were sent.
bool has_several_spellings(const Type& type) {
    return type.kind == Kind::decimal || type.kind == Kind::time || type.form == Form::uuid ||
           std::ranges::any_of(type.fields, has_several_spellings, &Field::type);
}

class DistinctCounts final : public Collector {
public:
    explicit DistinctCounts(const Type& argument) : schema_{{.type = argument}} {}

    Type type() const override { return {Kind::integer}; }
    bool ignores_copies() const override { return true; }

    void make_items(const Accumulator::Input& input, const Add& add) const override {
        JsonWriter writer(JsonLayout::value, JsonWriter::Numbers::distinct, schema_,
                          {input.values});
        for (std::size_t row = 0; row < input.groups.size(); ++row) {
            if (input.groups[row] != no_row) add(row, writer.write(row));
        }
    }

    std::vector<std::string> items_in(std::string_view partial) const override {
        Arena arena;
        Column column = nulls(schema_[0].type, 0);
        JsonReader reader(JsonLayout::value, JsonReader::Nulls::allowed, schema_, {&column},
                          &arena);
        JsonWriter writer(JsonLayout::value, JsonWriter::Numbers::distinct, schema_, {&column});
        const bool respells = has_several_spellings(schema_[0].type);
        std::vector<std::string> items;
        for (PartReader parts(partial); parts.remaining_bytes() > 0; truncate(0, &column)) {
            const std::string_view value = parts.get_sized();
            items.emplace_back(respells && reader.read(value) ? writer.write(0) : value);
        }
        return items;
    }

    std::optional<std::string> append_result(const Bag& bag, Arena* /*arena*/,
                                             Column* results) const override {
        append_integer(bag.size, results);
        return std::nullopt;
    }

private:
    const Schema schema_;
};

}  // namespace

std::unique_ptr<Collector> distinct_collector(const Type& argument) {
    return std::make_unique<DistinctCounts>(argument);
}

}  // namespace pabal::columns
