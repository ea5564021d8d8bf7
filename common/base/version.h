// The version of this build, such as "0.4.0+git20240501.120000.1a2b3c4" (cmake/WriteVersion.cmake).
//
// It changes with every commit. Only programs may link it (cairn::version), so that a commit does not relink the tests.
#pragma once

#include <string_view>

namespace cairn {

std::string_view version();

}  // namespace cairn
