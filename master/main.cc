// cairn-master: the server, and the subcommands that check, import, rescue and recover metadata.
#include <string_view>

#include "common/runtime/written_output.h"
#include "master/check_program.h"
#include "master/restore/recover_program.h"
#include "master/restore/restore_program.h"
#include "master/service/program.h"

namespace {

int run_command(int argc, char** argv) {
  const std::string_view command = argc > 1 ? argv[1] : "";
  if (command == "import" || command == "rescue") return cairn::run_restore_program(argc, argv);
  if (command == "recover") return cairn::run_recover_program(argc, argv);
  if (command == "check") return cairn::run_check_program(argc, argv);
  return cairn::run_master_program(argc, argv);
}

}  // namespace

int main(int argc, char** argv) {
  const int status = run_command(argc, argv);
  return cairn::close_standard_output("cairn-master") || status != 0 ? status : 1;
}
