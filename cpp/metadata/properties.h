// Properties files in the format of java.util.Properties, and text files as editors save them. The
// server's settings, meta.properties and the Python package all use this parser.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/exported.h"
#include "base/result.h"

namespace pabal::metadata {

using Properties = std::map<std::string, std::string>;

// Parses a file in UTF-8, with or without a byte order mark, or in Latin-1, as Kafka reads it. As
// in Java, blanks at the end of a value are kept, and the last value of a repeated name counts.
// INVALID_CONFIG names the line; the caller adds the path.
PABAL_EXPORTED Result<Properties> parse_properties(std::string_view content);

}  // namespace pabal::metadata
