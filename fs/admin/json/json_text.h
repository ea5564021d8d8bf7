// This directory has the JSON of the commands. `--json` and the dashboard both use it.
#pragma once

#include <string>

#include <boost/json.hpp>

namespace cairn {

// One line without control characters. File names need not be valid UTF-8: such a string has escapes for the invalid
// bytes, and next to KEY the object has KEY_hex with the exact bytes.
std::string json_text(boost::json::value document);

}  // namespace cairn
