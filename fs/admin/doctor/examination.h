// Contacts every server of a cluster from this machine, and collects the facts that cluster_checks.h judges.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/runtime/brief_address.h"
#include "fs/admin/cluster/status.h"
#include "fs/admin/doctor/certificate_files.h"
#include "fs/admin/progress.h"

namespace cairn {

struct ProbedServer {
  enum class Reach : uint8_t {
    kNone,        // see `error`
    kConnection,  // it accepts connections, but does not answer
    kSmall,       // small messages arrive, but large ones do not
    kAll,
  };
  bool is_master = false;
  std::string address;
  std::string domain;
  std::string labels = {};  // of a chunkserver, sorted
  std::string program;
  bool works = false;  // according to the leader
  Reach reach = Reach::kNone;
  std::optional<Error> error;  // why it was not reached, or not examined
  Duration round_trip{};
  int pings = 0;         // of one packet each
  int pings_resent = 0;  // of these, because the packet or its acknowledgement did not arrive
  std::optional<ExamineReply> examined;
  std::optional<Duration> clock_ahead;  // of this machine's clock; none: the server did not report its time
  Duration clock_error{};               // of that measurement

  std::string name() const { return (is_master ? "master " : "chunkserver ") + brief_address(address); }
};

struct Examination {
  ClusterStatus status;
  std::vector<ProbedServer> servers;
  std::vector<StoredCertificate> stored_certificates;
  WallTime now;
  std::string program;  // this command, with its version
};
Task<Examination> examine_cluster(RealWorld& world, std::vector<Address> masters, ShowProgress show);

}  // namespace cairn
