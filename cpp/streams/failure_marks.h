// Keeps the rows of a table that have failed a `KeyCheck` away from the joins with that check. The
// table stores such a row with a further, empty cell, which all its other readers ignore.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

#include "streams/cells.h"
#include "streams/program.h"

namespace pabal::streams {

class FailureMarks {
public:
    // The marks of the checks of a join's input.
    FailureMarks(std::span<const KeyCheck> checks, std::size_t side) {
        for (const KeyCheck& check : checks) {
            if (check.side != side) continue;
            std::string columns;
            for (const NamedExpression& part : check.columns) columns += text(part.expression);
            tags_.add("\1not the key", columns);
        }
    }

    void append_to(std::string* cells) const {
        for (std::size_t index = 0; index < tags_.size(); ++index) tags_.put(index, "", cells);
    }

    bool are_in(std::string_view cells) const {
        bool is_marked = false;
        if (tags_.size() > 0) tags_.for_each(cells, [&](auto, auto) { is_marked = true; });
        return is_marked;
    }

private:
    CellTags tags_;
};

}  // namespace pabal::streams
