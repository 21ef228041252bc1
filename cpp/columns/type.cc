#include "columns/type.h"

#include <algorithm>

#include "base/edit_distance.h"

namespace pabal::columns {

bool operator==(const Type& a, const Type& b) {
    const auto same_field = [&](const Field& x, const Field& y) {
        return x.type == y.type && (a.kind == Kind::list || x.name == y.name);
    };
    return a.kind == b.kind && std::equal(a.fields.begin(), a.fields.end(), b.fields.begin(),
                                          b.fields.end(), same_field);
}

std::string text(const Type& type) {
    switch (type.kind) {
        case Kind::null: return "None";
        case Kind::boolean: return "bool";
        case Kind::integer: return "int";
        case Kind::real: return "float";
        case Kind::timestamp: return "datetime";
        case Kind::duration: return "timedelta";
        case Kind::text: return "str";
        case Kind::bytes: return "bytes";
        case Kind::json: return "Any";
        case Kind::list: return "list[" + text(type.fields[0].type) + "]";
        case Kind::structure: break;
    }
    std::string fields;
    for (const Field& field : type.fields)
        fields += (fields.empty() ? "" : ", ") + field.name + ": " + text(field.type);
    return "{" + fields + "}";
}

Result<std::size_t> find_field(const Schema& schema, std::string_view name,
                               std::string_view where) {
    for (std::size_t i = 0; i < schema.size(); ++i)
        if (schema[i].name == name) return i;

    std::string names;
    std::string nearest;
    std::size_t least = std::min<std::size_t>(name.size() / 2, 3) + 1;
    for (const Field& field : schema) {
        if (field.name.starts_with('@')) continue;
        names += (names.empty() ? "'" : ", '") + field.name + "'";
        if (const std::size_t distance = edit_distance(name, field.name); distance < least) {
            least = distance;
            nearest = field.name;
        }
    }
    std::string message = "no column '" + std::string(name) + "' in " + std::string(where);
    if (!nearest.empty()) {
        message += "; did you mean '" + nearest + "'?";
    } else if (!names.empty()) {
        message += "; its columns are " + names;
    }
    return Error{ErrorCode::invalid_request, std::move(message)};
}

}  // namespace pabal::columns
