// Checks the lines of a file of JSON objects, and spells each as pabal's encoder would: without
// white space, with the fewest escapes, and with the digits that its numbers have. It reports no
// errors: python/pabal/tables/_files/file_rows.py reads what it refuses, and says what is wrong.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "columns/arena.h"
#include "columns/json_cursor.h"

namespace pabal::columns {

class JsonCompactor {
public:
    // Each object must have these members.
    explicit JsonCompactor(std::vector<std::string> required) : required_(std::move(required)) {}

    // Returns a text that is valid until the next call; it is empty for a blank line. Refuses
    // repeated names, half a surrogate pair, and numbers that a real may not hold.
    std::optional<std::string_view> compact(std::string_view line);

    // The members of the object that `compact` has just returned. A value is compact JSON.
    std::size_t member_count() const { return values_.size(); }
    std::string_view name(std::size_t member) const { return names_[member]; }
    std::string_view value(std::size_t member) const {
        return {result_.data() + values_[member].first, result_.data() + values_[member].second};
    }

private:
    bool pass_value(int depth);
    bool pass_object(int depth);
    bool pass_array(int depth);
    [[gnu::always_inline]] inline bool pass_string(std::string_view* text);
    bool pass_number();
    [[gnu::always_inline]] inline bool pass(char token);
    // Drops white space, and returns the next byte.
    [[gnu::always_inline]] inline char peek();
    // Drops what the cursor has passed since a position.
    void drop_since(const char* position);
    bool has_repeated_name(std::size_t first);
    std::size_t size_so_far() const {
        return changed_.size() + cursor_.text_since(unchanged_).size();
    }

    std::vector<std::string> required_;
    JsonCursor cursor_;
    Arena arena_;
    // The result so far is `changed_`, and then the line from `unchanged_` on.
    std::string changed_;
    const char* unchanged_ = nullptr;
    std::string_view result_;
    std::vector<std::string_view> names_;  // Of the outermost object, and of those that are open.
    std::vector<std::size_t> slots_;       // A hash table of indexes into `names_`.
    std::vector<std::pair<std::size_t, std::size_t>> values_;  // Their ranges in the result.
};

// Returns the text of a member of a compact object, or nothing. `label` is like `"name":`.
std::optional<std::string_view> member_text(std::string_view object, std::string_view label);

}  // namespace pabal::columns
