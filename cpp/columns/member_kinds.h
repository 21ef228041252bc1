// The kinds of values that the members of some JSON objects have had. It decides nothing:
// python/pabal/tables/_files/file_rows.py chooses the types from the objects that show a new kind.
// So two values may be of one kind only if that file gives them the same type.
#pragma once

#include <cstdint>
#include <vector>

#include "columns/json_lines.h"
#include "columns/name_numbers.h"

namespace pabal::columns {

class MemberKinds {
public:
    // Notes the members of the compactor's last object. Returns true if any shows something new.
    bool add(const JsonCompactor& object);

private:
    NameNumbers names_;
    std::vector<std::uint16_t> seen_;  // For each name, a bit for each kind.
};

}  // namespace pabal::columns
