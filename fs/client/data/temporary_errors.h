// Errors after which a request may be repeated.
#pragma once

#include "common/base/result.h"

namespace cairn {

// Whether an error says nothing about the request itself: another master, or the same one a little later, may answer
// it.
bool is_masters_trouble(ErrorCode code);

// Whether masters or chunkservers were unreachable or too slow, so that a later attempt may succeed.
bool is_temporary(ErrorCode code);

}  // namespace cairn
