// The only code that decides anything from the text of an error. Stored replies and the refusals of a journal contain
// no detail, so these sentences must not change (docs/internals/formats.md, "Details of errors"). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace cairn {

// An error that was sent or stored as a code and a context only, with the detail that the context stands for.
Error error_from_text(uint16_t code, std::string context);

}  // namespace cairn
