// Errors as people read them. Error::message() begins with the name of the code, such as "not_leader", which is for
// logs. Thread-safe functions.
#pragma once

#include <string>

#include "common/base/error.h"

namespace cairn {

// The kind of the error, then its context: "input/output error: /disk1/cairn/PROBE".
std::string in_words(const Error& error);
// Only the context, for errors whose context is a whole explanation. Without one, the kind.
inline std::string reason_of(const Error& error) {
  return error.context.empty() ? in_words(error) : error.context;
}

}  // namespace cairn
