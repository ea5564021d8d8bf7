// The dashboard: a web server that shows a cluster. It is a client of the masters, so it also works when none leads.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/runtime/real_world.h"

namespace cairn {

struct DashboardOptions {
  std::vector<Address> masters;
  Address listen;
  std::string certificate;  // this and `key`: for browsers; empty: no TLS, and only on loopback
  std::string key;
  std::string mountpoint;  // see tree_pages.h
  std::string folder;      // for tokens, links and history; empty: the default
  bool read_only = false;
};

struct DashboardLinks {
  std::string change;  // empty if it is read-only
  std::string view;
};

// Calls `ready` when it listens. Returns only if it cannot start. SIGHUP reloads the certificates. SIGINT and SIGTERM
// end the process immediately, because a request may wait for a mount that hangs. Nothing is lost by that.
Task<Error> serve_dashboard(RealWorld& world, DashboardOptions options,
                            std::function<void(const DashboardLinks&)> ready);

}  // namespace cairn
