// `cairn-master import` and `cairn-master rescue`, the programs behind `cairn metadata import` and `cairn rescue`.
#pragma once

#include <functional>
#include <string>

#include "common/base/error.h"
#include "common/runtime/real_world.h"
#include "master/restore/import.h"

namespace cairn {

// Returns the exit status: 0, 1 after an error, 2 for invalid arguments.
int run_restore_program(int argc, char** argv);

// Runs a command on a master's directory. Uses the certificate next to the directory, or the machine's.
int run_for_master(const std::string& folder, const std::function<Task<int>(RealWorld&)>& work);
// If the restored metadata has claims, lists them on standard error, with the steps that keep former holders out.
void warn_of_claims(const ImportResult& imported);
// Prints the error, and returns `status`.
int fail(const Error& error, int status = 1);

}  // namespace cairn
