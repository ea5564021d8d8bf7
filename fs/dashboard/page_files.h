// The files of page/. cmake/EmbedPage.cmake writes the definition.
#pragma once

#include <string_view>

namespace cairn {

// Empty if there is no such file.
std::string_view page_file(std::string_view name);

}  // namespace cairn
