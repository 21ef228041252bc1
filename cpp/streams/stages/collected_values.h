// Lets a `Collector` work like an accumulator. The partial result of a group is a `Collection` of
// its items, each with the number of its copies. A large one lives in the state, so `save` changes
// that, and a partial result must not be merged again after it was saved anew.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "columns/collector.h"
#include "streams/collection.h"

namespace pabal::streams {

class CollectedValues final : public columns::Accumulator {
public:
    CollectedValues(std::unique_ptr<columns::Collector> collector, bool takes_back,
                    Collections* collections, columns::Arena* arena);

    columns::Type type() const override { return collector_->type(); }
    bool can_subtract() const override { return takes_back_; }
    void reset(std::size_t group_count) override;
    void add(const Input& input) override;
    void merge(std::uint32_t group, std::string_view partial) override;
    void save(std::uint32_t group, std::string* out) override;
    columns::Column finish(columns::Arena* arena, std::vector<columns::RowError>* errors) override;

    // Merges a partial result of format 3 or earlier.
    void merge_earlier(std::uint32_t group, std::string_view partial);
    // Computes the result of the next group now, before a later group changes its collection.
    void finish_next();

private:
    using Item = std::pair<std::string_view, std::int64_t>;  // With its number of copies.
    struct Group {
        std::vector<Collection> parts;
        std::vector<Item> added;
    };

    void gather(Group* group);
    void add_items(std::vector<Item> items, Collection* to) const;
    void add_copies(std::string_view item, std::int64_t count, Collection* to) const;
    void trim(Collection* collection) const;
    std::vector<Item> items_of(std::span<const Collection> parts);
    void sort_and_sum(std::vector<Item>* items) const;

    const std::unique_ptr<columns::Collector> collector_;
    const bool takes_back_;
    const std::int64_t most_items_;
    Collections& collections_;
    columns::Arena& arena_;
    std::vector<Group> groups_;
    columns::Column results_;
    std::vector<columns::RowError> errors_;
};

}  // namespace pabal::streams
