// Encodes the commands of the log (docs/internals/formats.md, "Master's commands"): a version byte, the command's
// number, and its fields in order. Never change a number or the fields of a command; add a new command instead.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "master/namespace/command.h"

namespace cairn {

std::string encode_command(const Command& command);
// Whether the encoded command has a key for capabilities. Backups leave such commands out.
bool holds_secret(std::string_view bytes);
// kCorrupt if the bytes are not a valid command, kNotSupported if a newer release wrote them.
Result<Command> decode_command(std::string_view bytes);

}  // namespace cairn
