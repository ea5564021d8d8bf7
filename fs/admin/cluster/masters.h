// Finds the cluster that a command is for, and the certificate for its masters.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/proto/messages.h"
#include "common/rpc/known_masters.h"
#include "common/runtime/real_world.h"
#include "common/tls/tls_settings.h"
#include "fs/fuse/kernel_mount.h"

namespace cairn {

// For commands without a PATH (others: mounted_file.h). Uses the first of these that is set: `given` (--master),
// $CAIRN_MASTERS, the cluster mounted on this machine, the list next to the certificates (cluster_files.h), the local
// cluster (local_cluster.h). kNotFound, or kInvalid if several clusters are mounted; the message explains how to choose
// one.
Result<std::vector<Address>> find_masters(const std::string& given);
// `text` is like "host1:9400,host2".
Result<std::vector<Address>> parse_masters(const std::string& text);
std::string to_text(const std::vector<Address>& masters);

// The addresses of a cluster's masters, and its id.
struct Cluster {
  std::vector<Address> masters;
  ClusterId id;  // masters of other clusters refuse the request; zero: any may answer

  Cluster(std::vector<Address> masters_in, ClusterId id_in = {}) : masters(std::move(masters_in)), id(id_in) {}
};
// The cluster that a mount belongs to. The id is zero for a mount of another user.
Result<Cluster> cluster_of(const KernelMount& mount);
// Asks the masters for their cluster's id. Commands that show or change a cluster name it in their output.
Task<Result<Cluster>> identify_cluster(RealWorld& world, std::vector<Address> masters);
// The same. Blocking.
Result<ClusterId> ask_cluster_id(const std::vector<Address>& masters);
// Whether a request has failed because no leader answered, not because of the request itself.
bool is_leader_missing(const Error& error);

// The masters that the user specified with `given` (--master), else with $CAIRN_MASTERS.
struct NamedMasters {
  std::string by;    // "--master" or "CAIRN_MASTERS"
  std::string text;  // empty: none
};
NamedMasters masters_named(const std::string& given);

// From $CAIRN_TLS.
TlsSettings client_tls_settings();
// Configures the world's network for these masters: TLS with the certificate found by cluster_files.h, unless
// $CAIRN_TLS ("auto", "on", "off") turns it off. Returns the credentials; null: no TLS. Further calls for the same
// world do nothing and return null. It uses a master's certificate with CAIRN_TLS_ROLE=master, and with
// `prefers_master` if this machine has one.
Result<std::shared_ptr<Credentials>> use_client_tls(RealWorld& world, const std::vector<Address>& masters,
                                                    bool prefers_master = false);

}  // namespace cairn
