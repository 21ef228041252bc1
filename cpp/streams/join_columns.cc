#include "streams/join_columns.h"

#include <set>

#include "streams/keys.h"

namespace pabal::streams {

std::vector<std::size_t> right_columns(const Action& action, const Shape& left,
                                       const Shape& right) {
    const auto plain_columns = [](const Key& key) {
        std::set<std::string> names;
        for (const NamedExpression& part : key) {
            if (const auto name = plain_column(part.expression)) names.insert(*name);
        }
        return names;
    };
    // A table's column is left out only if it is known to hold the key. That of another name may be
    // the only place where the result has it.
    std::set<std::string> left_out = right.key_columns;
    const auto only_among = [&](const std::set<std::string>& names) {
        std::erase_if(left_out, [&](const std::string& name) { return !names.contains(name); });
    };
    if (const auto* join = std::get_if<JoinStreams>(&action)) {
        left_out = plain_columns(join->right_key);
    } else if (const auto* lookup = std::get_if<JoinTable>(&action)) {
        if (right.key_form != KeyForm::own) only_among(plain_columns(lookup->key));
    } else if (const auto* foreign = std::get_if<JoinForeign>(&action)) {
        only_among(right.key_form == KeyForm::own ? plain_columns(foreign->key)
                                                  : std::set<std::string>());
    } else {
        only_among(left.key_form == KeyForm::own ? left.key_columns : std::set<std::string>());
    }
    std::vector<std::size_t> kept;
    for (std::size_t index = 0; index < right.schema.size(); ++index) {
        if (!left_out.contains(right.schema[index].name)) kept.push_back(index);
    }
    return kept;
}

}  // namespace pabal::streams
