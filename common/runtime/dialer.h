// Dialer connects to host names, for the real and the simulated network (docs/internals/protocol.md, "Host names").
//
// It remembers the addresses of each name, so that slow or failed name servers do not interrupt a running cluster. A
// connection still begins with a lookup, because addresses change, but waits only briefly for the answer. All addresses
// of a name are tried, with overlapping attempts (RFC 8305).
//
// Loop thread only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/runtime/task_group.h"
#include "common/runtime/transport.h"

namespace cairn {

class Dialer {
 public:
  using Hosts = std::vector<std::string>;  // numeric addresses, without a port
  using Answer = std::function<void(Result<Hosts>)>;
  struct Network {
    // Calls `answer` once, on the loop, at any time before the Dialer is destroyed.
    std::function<void(const std::string& name, Answer answer)> look_up;
    // Connects to `host`, an address of `named`. The task may be destroyed while it waits.
    std::function<Task<Result<std::unique_ptr<Stream>>>(Address named, std::string host, TimePoint deadline)> dial;
  };
  Dialer(Executor& executor, Clock& clock, Network network);
  ~Dialer();

  // As in Transport, for addresses with a name.
  Task<Result<void>> look_up(Address address, TimePoint deadline);
  Task<Result<std::unique_ptr<Stream>>> connect(Address address, TimePoint deadline);

 private:
  struct Name;
  struct Attempts;
  class UnconfirmedStream;
  using NamePtr = std::shared_ptr<Name>;  // shared with lookups, connect() and unconfirmed streams

  NamePtr find(const std::string& name);
  void begin_lookup(const NamePtr& name);
  void take_answer(const NamePtr& name, Result<Hosts> answer);
  Task<void> look_up_later(NamePtr name);
  Task<void> try_addresses(Attempts* attempts);
  Task<void> try_one(Attempts* attempts, std::string host);

  Clock& clock_;
  const Network network_;
  std::map<std::string, NamePtr> names_;
  TaskGroup tasks_;  // only sleeps, so it needs no stop()
};

}  // namespace cairn
