// Removes secrets from text that goes into a bug report. Pure.
#pragma once

#include <string>
#include <string_view>

namespace cairn {

// Replaces PEM blocks, tokens of `cairn join`, and lines that give a value to a token, a password or a secret.
std::string without_secrets(std::string_view text);

}  // namespace cairn
