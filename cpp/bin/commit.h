// The commit that a program was built from, for `--version`. cmake/commit.py writes the definition.
#pragma once

namespace pabal::bin {

extern const char* const commit;

}  // namespace pabal::bin
