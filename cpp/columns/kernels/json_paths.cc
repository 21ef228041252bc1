// The functions that reach into JSON whose type is not declared.

#include <charconv>
#include <optional>
#include <variant>

#include "columns/json_cursor.h"
#include "columns/kernels/call.h"

namespace pabal::columns {
namespace {

// The name of a member, or the index of an item.
using PathStep = std::variant<std::string, std::int64_t>;
using Path = std::vector<PathStep>;

// These take valid JSON. As in Python, the last of several members with one name counts.

std::string_view next_value(JsonCursor* cursor) {
    cursor->peek();
    const char* begin = cursor->position();
    cursor->skip_value();
    return cursor->text_since(begin);
}

std::optional<std::string_view> member_of(std::string_view json, std::string_view name,
                                          Arena* arena) {
    JsonCursor cursor(json);
    std::optional<std::string_view> found;
    JsonString member;
    for (bool has_more = cursor.skip('{') && cursor.peek() != '}';
         has_more && cursor.read_name(&member); has_more = cursor.skip(',')) {
        const std::string_view value = next_value(&cursor);
        if (member.text(arena) == name) found = value;
    }
    return found;
}

std::optional<std::vector<std::string_view>> items_of(std::string_view json) {
    JsonCursor cursor(json);
    if (!cursor.skip('[')) return std::nullopt;
    std::vector<std::string_view> items;
    for (bool has_more = cursor.peek() != ']'; has_more; has_more = cursor.skip(','))
        items.push_back(next_value(&cursor));
    return items;
}

std::optional<std::string_view> item_of(std::string_view json, std::int64_t index) {
    const auto items = items_of(json);
    if (!items || index < -std::ssize(*items) || index >= std::ssize(*items)) return std::nullopt;
    return (*items)[static_cast<std::size_t>(index < 0 ? index + std::ssize(*items) : index)];
}

std::string_view value_or_null(Call& call, std::size_t row, std::optional<std::string_view> json) {
    if (!json || *json == "null") return call.null(row);
    return *json;
}

ColumnPtr get_members(Call& call) {
    const auto values = call.texts(0);
    const auto names = call.texts(1);
    return call.map([&](std::size_t row) {
        return value_or_null(call, row, member_of(values[row], names[row], call.arena()));
    });
}

ColumnPtr get_json_items(Call& call) {
    const auto values = call.texts(0);
    const auto indexes = call.integers(1);
    return call.map([&](std::size_t row) {
        return value_or_null(call, row, item_of(values[row], indexes[row]));
    });
}

ColumnPtr count_json_items(Call& call) {
    const auto values = call.texts(0);
    return call.map([&](std::size_t row) -> std::int64_t {
        const auto items = items_of(values[row]);
        if (!items) return call.null(row);
        return std::ssize(*items);
    });
}

ColumnPtr parse_json(Call& call) {
    const auto texts = call.texts(0);
    return call.map([&](std::size_t row) -> std::string_view {
        if (!is_json(texts[row])) return call.reject(row, "JSON");
        JsonCursor cursor(texts[row]);
        return value_or_null(call, row, next_value(&cursor));
    });
}

// Takes `.name`, `['name']` or `[index]` from the beginning of a path.
std::optional<PathStep> take_path_step(std::string_view* path) {
    if (path->starts_with('.')) {
        const std::string_view name = path->substr(1, path->find_first_of(".[", 1) - 1);
        path->remove_prefix(1 + name.size());
        if (name.empty() || name == "*") return std::nullopt;
        return std::string(name);
    }
    if (path->starts_with("['") || path->starts_with("[\"")) {
        const std::size_t end = path->find(std::string{(*path)[1], ']'}, 2);
        if (end == std::string_view::npos) return std::nullopt;
        const std::string name(path->substr(2, end - 2));
        path->remove_prefix(end + 2);
        return name;
    }
    if (!path->starts_with('[')) return std::nullopt;
    std::int64_t index = 0;
    const auto [end, error] = std::from_chars(path->data() + 1, path->data() + path->size(), index);
    path->remove_prefix(static_cast<std::size_t>(end - path->data()));
    if (error != std::errc() || !path->starts_with(']')) return std::nullopt;
    path->remove_prefix(1);
    return index;
}

Status check_json_path(Term* term) {
    const auto* written = term->arguments[1].literal<std::string>();
    if (written == nullptr) return refusal("the path must be a constant str");
    const Error malformed =
        refusal("expected a path to one value, such as $.items[0].price or $['a b']");
    std::string_view rest = *written;
    if (!rest.starts_with('$')) return malformed;
    Path path;
    for (rest.remove_prefix(1); !rest.empty();) {
        auto step = take_path_step(&rest);
        if (!step) return malformed;
        path.push_back(std::move(*step));
    }
    term->prepared = std::make_shared<const Path>(std::move(path));
    return {};
}

ColumnPtr match_json_paths(Call& call) {
    const auto texts = call.texts(0);
    const bool is_checked = call.argument(0).kind == Kind::json;
    return call.map([&](std::size_t row) -> std::string_view {
        if (!is_checked && !is_json(texts[row])) return call.reject(row, "JSON");
        JsonCursor whole(texts[row]);
        std::optional<std::string_view> json = next_value(&whole);
        for (const PathStep& step : call.prepared<Path>()) {
            const auto* name = std::get_if<std::string>(&step);
            json = name != nullptr ? member_of(*json, *name, call.arena())
                                   : item_of(*json, std::get<std::int64_t>(step));
            if (!json) return call.null(row);
        }
        if (!json->starts_with('"')) return value_or_null(call, row, json);
        JsonString string;
        JsonCursor(*json).read_string(&string);
        return string.text(call.arena());
    });
}

}  // namespace

std::span<const Operation> json_operations() {
    using enum Kind;
    static constexpr auto table = std::to_array<Operation>({
        {"struct.field", {json, text}, json, get_members},
        {"list.get", {json, integer}, json, get_json_items},
        {"list.len", {json}, integer, count_json_items},
        {"str.json_decode", {text}, json, parse_json},
        {"str.json_path_match", {text, text}, text, match_json_paths, check_json_path},
        {"str.json_path_match", {json, text}, text, match_json_paths, check_json_path},
    });
    return table;
}

}  // namespace pabal::columns
