// The only code that decides anything from the text of an error. Programs before 0.5.0 send no detail, and stored
// replies contain none. These programs also look for the same sentences in our errors, so the sentences must not change
// (docs/internals/formats.md, "Details of errors"). Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace cairn {

// An error that was sent or stored as a code and a context only, with the detail that the context stands for.
Error error_from_text(uint16_t code, std::string context);

// Whether the `reason` of a ReplicaFailedRequest without an error code reports a full chunkserver.
bool reason_is_no_space(std::string_view reason);

}  // namespace cairn
