// Reads JSON texts into columns, in a single pass that the schema directs. Members that
// are not wanted are checked like the others, so whether a text is rejected does not depend on the
// columns that a program uses. A reader lives for one batch: it keeps views of the texts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "columns/arena.h"
#include "columns/column.h"
#include "columns/json_cursor.h"
#include "columns/json_syntax.h"

namespace pabal::columns {

class JsonReader {
public:
    // Keys may be null anywhere, since a program can group by the result of an outer join.
    enum class Nulls { as_declared, allowed };

    // `columns` has an entry for each field: a column of its type, or null if the field is not
    // wanted. The schema, the columns and the arena must outlive the reader.
    JsonReader(JsonLayout layout, Nulls nulls, const Schema& schema,
               const std::vector<Column*>& columns, Arena* arena);

    // Makes `read` fail rather than ignore a member or lose a digit; see exact_values.h. All
    // columns must be wanted.
    void require_exact_values();
    void allow_other_members() { root_.is_exact = false; }  // Of the row; not within its fields.

    // Appends a row. If that fails, the columns may hold a part of it; see `truncate`.
    bool read(std::string_view text);
    // Like `read`, but the fields with these indexes become null if they are missing.
    bool read_without(std::span<const std::size_t> fields, std::string_view text);
    // Like `read` in the layout `value`, for a value that is not JSON but the content of a string.
    bool read_bare(std::string_view text);
    // Describes why `read` failed.
    RowError error(std::uint32_t row) const;

private:
    struct Node;

    // A member of the object that was read last. Most producers write all records alike, so one
    // comparison usually replaces parsing the name and looking it up.
    struct Member {
        std::string_view prefix;  // From the comma to the value, such as `, "amount": `.
        Node* node = nullptr;     // Null if the type has no such field.
    };

    // A field, and the column that receives its values.
    struct Node {
        std::string_view name;
        Kind kind = Kind::structure;
        const Field* field = nullptr;  // Null for the row.
        bool is_required = false;
        bool has_rules = false;  // It has choices, or a form that not every value of its kind fits.
        bool is_exact = false;
        std::optional<std::string_view> default_json;  // In the arena.
        Column* column = nullptr;                      // Null if the values are only checked.
        std::vector<Node> children;
        std::vector<Member> members;
        std::uint64_t object_number = 0;  // Of the last object that had a member for this field.
    };

    Node node_of(const Field& field, Column* column, Nulls nulls);
    static void require_exact_values(Node* node);

    bool read_row();
    [[gnu::always_inline]] inline bool read_value(Node* node);
    [[gnu::always_inline]] inline bool read_content(Node* node, char first);
    bool read_with_rules(Node* node, char first);
    bool read_null(const Node& node);
    [[gnu::always_inline]] inline bool read_boolean(const Node& node);
    [[gnu::always_inline]] inline bool read_number(const Node& node);
    [[gnu::always_inline]] inline bool read_string(const Node& node);
    bool read_decimal(const Node& node);
    bool append_parsed(const Node& node, std::string_view text);
    bool read_any(const Node& node);
    bool read_list(Node* node);
    bool read_object(Node* node);
    bool read_prefix(Node* object, std::size_t index);
    bool read_missing(Node* node);

    // These describe a failure and return false.
    [[gnu::cold]] bool reject_value(const Node& node);
    [[gnu::cold]] bool reject_number(const Node& node, const JsonNumber& number);
    [[gnu::cold]] bool reject(const Node& node, std::string_view found);
    [[gnu::cold]] bool fail_within(std::string_view step);

    JsonLayout layout_;
    Nulls nulls_;
    Arena* arena_;
    Node root_;
    JsonCursor cursor_;
    std::uint64_t object_count_ = 0;
    std::string mismatch_;  // Empty if the cursor has found the error.
    std::string path_;      // Of the field that failed, such as "items[2].price".
};

}  // namespace pabal::columns
