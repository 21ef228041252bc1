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

}  // namespace pabal::streams
