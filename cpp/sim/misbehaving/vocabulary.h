// The values that a misbehaving client puts into each field. With the usual ones, a request has a
// fair chance to be accepted. The odd ones are well-formed too.
#pragma once

#include <map>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/misbehaving/layouts.h"

namespace pabal::sim {

// The members are lists of words, separated by blanks. The values `null`, `min` and `max` mean what
// they say, `_` is empty, `$name` is a variable of the client, and `a=b` is a, with b for `$value`.
struct WordRule {
    // Names of structs or messages; or `field=value`, from that field on; or `*` for all.
    std::string_view scopes;
    // Names of fields or their id types. `#name` is the length of an array, or 1 for a struct.
    std::string_view fields;
    std::string_view usual;
    std::string_view odd{};  // By default, the extremes of the field's type.
};

class Vocabulary {
public:
    using Words = std::vector<std::string_view>;

    // `own` replace the general rules with the same scope and field.
    explicit Vocabulary(std::span<const WordRule> own = {});

    // Of `scopes`, the first with a rule applies.
    [[nodiscard]] const Words& values(std::span<const std::string_view> scopes,
                                      const FieldLayout& field, bool is_odd) const;
    [[nodiscard]] const Words& lengths(std::span<const std::string_view> scopes,
                                       const FieldLayout& field, bool is_odd) const;

private:
    struct Choice {
        Words usual;
        Words odd;
    };
    using Choices = std::map<std::string_view, std::map<std::string_view, Choice>>;  // By field.

    void add(const WordRule& rule);
    static const Words& find(const Choices& choices, std::span<const std::string_view> scopes,
                             std::initializer_list<std::string_view> names, bool is_odd);

    Choices values_;
    Choices lengths_;
};

}  // namespace pabal::sim
