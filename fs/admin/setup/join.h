// Adds this machine to a cluster. Installs the certificate, writes the configuration, creates directories, starts the
// systemd unit, and waits until the server works (by hand: docs/install.md). Blocking; root only.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "fs/admin/progress.h"
#include "fs/admin/setup/join_token.h"

namespace cairn {

struct JoinOptions {
  std::string address;              // of a server: HOST or HOST:PORT; empty: found automatically
  std::string domain;               // of a chunkserver
  std::vector<std::string> disks;   // of a chunkserver: DIRECTORY or DIRECTORY=LABEL
  std::vector<std::string> labels;  // of a chunkserver
  std::string mountpoint;           // of a client; empty: mounts nothing
  bool force = false;               // replace an existing configuration and certificate
};

struct JoinReport {
  ReportStep step, warning;
};

// Steps that are already done are skipped, so that the same call can continue after a failure. The programs that it
// starts write to the standard output of this process.
Result<void> join_cluster(const JoinToken& token, const JoinOptions& options, const JoinReport& report);

}  // namespace cairn
