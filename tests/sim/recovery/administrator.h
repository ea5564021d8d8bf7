// Administrator follows docs/recovery.md when the master is lost, and the advice in the messages of the commands.
//
// One thread. Its functions run the simulation.
#pragma once

#include <optional>
#include <string>

#include "master/restore/rescue.h"
#include "tests/sim/recovery/absences.h"
#include "tests/sim/recovery/users.h"

namespace cairn::recovery {

class Administrator {
 public:
  Administrator(Scene& scene, Absences& absences, Users& users) : scene_(scene), absences_(absences), users_(users) {}

  void make_dump();
  void restart_master();
  // Returns false if the master refuses, or does not know the chunkserver.
  bool remove_server(size_t server, bool force);

  // Destroys the master, restores the metadata, waits for the chunkservers, and reads all files. Needs a dump.
  void recover(bool prefers_rescue);
  // If a chunkserver has returned with newer data, this rescues again or gives that data up.
  void accept();

 private:
  Result<RescueResult> restore(bool is_rescue);
  // Returns the disks that have certainly reported.
  DiskSet wait_for_chunkservers();
  void wait_until_registered();
  std::optional<size_t> server_named_in(const std::string& text) const;

  Scene& scene_;
  Absences& absences_;
  Users& users_;
  std::string dump_;
  size_t recoveries_ = 0;
};

}  // namespace cairn::recovery
