// Quotes the arguments of commands that messages suggest. Pure.
#pragma once

#include <string>
#include <string_view>

namespace cairn {

// The text as one printable argument for bash or zsh. Prefers double quotes, because messages put commands into single
// ones.
std::string shell_word(std::string_view text);

}  // namespace cairn
