// RecallsTest: a master, and two clients that have leases and get recalls.
#pragma once

#include <gtest/gtest.h>
#include <string>

#include "tests/unit/master/service/sim_master.h"

namespace cairn {

using testing::milliseconds;
using testing::seconds;
using testing::SimClient;
using testing::SimMaster;

inline MasterSettings recalls_settings() {
  MasterSettings settings;
  settings.session_time = seconds(3);
  return settings;
}

inline CreateOp create(const std::string& name) {
  return {.parent = kRootInode, .name = name, .mode = 0644};
}

class RecallsTest : public ::testing::Test {
 protected:
  bool given(const Lease& lease) { return lease.duration_ms != 0; }
  TimePoint now() { return master_.simulator().now(); }
  // Restarts the master. Anna reports to it that she has the file's exclusive lease. Returns the new term.
  uint64_t restart_with(InodeId held) {
    master_.restart();
    uint64_t term = bert_.ask(RenewSessionRequest{.known_term = bert_.term()}).value().term;
    anna_.set_term(term);
    bert_.set_term(term);
    EXPECT_TRUE(anna_.ask(RenewSessionRequest{.known_term = term, .leases = {{held, true}}}));
    return term;
  }

  SimMaster master_{1, {.session_time = seconds(3), .session_grace = {}}};  // LapsesTest has the sessions that lapse
  SimClient anna_{master_, "anna"};
  SimClient bert_{master_, "bert"};
};

}  // namespace cairn
