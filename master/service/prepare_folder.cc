#include "master/service/prepare_folder.h"

#include "master/consensus/engine.h"
#include "master/consensus/master_folder.h"

namespace cairn {

namespace {

Error other_cluster(const std::string& folder, ClusterId of_folder, ClusterId of_certificate) {
  std::string id = to_string(of_folder);
  return Error(ErrorCode::kWrongCluster,
               folder + " belongs to cluster " + id + ", but this master's certificate belongs to " +
                   to_string(of_certificate) +
                   ". To create certificates for the existing cluster, run 'cairn cluster init DIRECTORY --cluster " +
                   id + "' and issue them from there. If nothing was ever stored in the cluster, remove " + folder +
                   " and create the cluster again");
}

Result<std::unique_ptr<Listener>> listen_at(Transport& transport, const std::string& key, const std::string& text) {
  Result<Address> address = parse_address(text);
  if (!address) return address.error().in(key);
  Result<std::unique_ptr<Listener>> listener = transport.listen(*address);
  if (!listener) return listener.error().in(key);
  return listener;
}

Result<void> check_own_addresses(World& world, const MasterSettings& settings) {
  if (Result<Address> address = parse_address(settings.advertise); !settings.advertise.empty() && !address)
    return address.error().in("master.advertise");
  // Stays open, so that master.http cannot have the same port.
  Result<std::unique_ptr<Listener>> rpc = listen_at(world.transport(), "master.listen", settings.listen);
  if (!rpc) return rpc.error();
  if (settings.http_listen.empty()) return {};
  Result<std::unique_ptr<Listener>> http = listen_at(world.plain_transport(), "master.http", settings.http_listen);
  return http ? Result<void>() : Result<void>(http.error());
}

// The address that is stored in the directory, and reported to others.
Result<std::string> address_for_others(const MasterSettings& settings) {
  if (!settings.advertise.empty()) return settings.advertise;
  if (settings.listen.starts_with("0.0.0.0:") || settings.listen.starts_with("[::]:")) {
    return Error(ErrorCode::kInvalid,
                 "master.listen is " + settings.listen +
                     ", which other machines cannot connect to: set master.advertise to this machine's HOST:PORT");
  }
  return settings.listen;
}

}  // namespace

Result<void> check_start(World& world, const MasterSettings& settings) {
  Result<MasterIdentity> there = read_master_identity(world.disk(), settings.folder);
  if (there && settings.cluster && there->cluster != settings.cluster)
    return other_cluster(settings.folder, there->cluster, settings.cluster);
  return !there && settings.make_cluster ? check_own_addresses(world, settings) : Result<void>();
}

Result<std::string> prepare_folder(World& world, const MasterSettings& settings) {
  Result<MasterIdentity> there = read_master_identity(world.disk(), settings.folder);
  if (there && settings.cluster && there->cluster != settings.cluster)
    return other_cluster(settings.folder, there->cluster, settings.cluster);
  if (there) {
    return settings.folder + " is already prepared for master " + to_string(there->master) + " of cluster " +
           to_string(there->cluster);
  }
  if (there.code() != ErrorCode::kNotFound) return there.error();
  if (settings.join && !settings.cluster) {
    return Error(ErrorCode::kInvalid,
                 "--prepare --join needs a certificate, which tells the master its cluster. Without certificates, "
                 "start the master with --join, and leave it running until 'cairn master add' has added it");
  }
  Result<void> reachable = check_own_addresses(world, settings);
  if (!reachable) return reachable.error();
  Result<std::string> address = address_for_others(settings);
  if (!address) return address.error();
  MasterId self(world.random().next_id());
  ClusterId cluster = settings.cluster ? settings.cluster : ClusterId(world.random().next_id());
  Result<void> made = settings.join ? initialise_joining_folder(world.disk(), settings.folder, cluster, self, *address)
                                    : initialise_master_folder(world.disk(), settings.folder, cluster, self, *address);
  if (!made) return made.error();
  std::string what =
      settings.join ? ". Unless `cairn join` is doing so, start it, then run `cairn master add " + *address + "`" : "";
  return settings.folder + " is prepared for master " + to_string(self) + " of cluster " + to_string(cluster) + what;
}

}  // namespace cairn
