#include "fs/fuse/callers/caller_state.h"

#include <csignal>
#include <cstdio>
#include <fstream>
#include <gtest/gtest.h>
#include <linux/capability.h>
#include <optional>
#include <sched.h>
#include <string>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>
#include <vector>

#include "fs/fuse/callers/proc_file.h"

namespace cairn {
namespace {

const CallerInfo kCallers(read_proc);

std::string status(const std::string& thread, const std::string& process,
                   const std::string& blocked = "0000000000000000", const std::string& ignored = "0000000000000000") {
  return "Name:\tdd\nState:\tD (disk sleep)\nSigQ:\t1/127\nSigPnd:\t" + thread + "\nShdPnd:\t" + process +
         "\nSigBlk:\t" + blocked + "\nSigIgn:\t" + ignored + "\nSigCgt:\t0000000000002000\n";
}
const std::string kNone = "0000000000000000";
const std::string kKill = "0000000000000100";
const std::string kInterrupt = "0000000000000002";

TEST(Fate, OnlyAFatalSignalCountsAsBeingKilled) {
  const std::string memory = "VmSize:\t8 kB\n";
  EXPECT_EQ(Fate::kIsBeingKilled, fate_of(status(kKill, kNone) + memory));
  EXPECT_EQ(Fate::kLives, fate_of(status(kNone, kInterrupt) + memory)) << "it handles the signal";
  EXPECT_EQ(Fate::kIsBeingKilled, fate_of(status(kNone, kInterrupt))) << "it exits because of the signal";
  EXPECT_EQ(Fate::kLives, fate_of(status(kNone, kNone))) << "it exits normally";
  EXPECT_EQ(Fate::kHasEnded, fate_of("Name:\tdd\nState:\tZ (zombie)\nThreads:\t1\nShdPnd:\t" + kKill + "\n"));
}
const std::string kAlarm = "0000000000002000";

TEST(CallerState, WhoIsBeingKilledIs) {
  EXPECT_EQ(caller_state_of(status(kKill, kNone)), CallerState::kKilled);
  EXPECT_EQ(caller_state_of(status(kNone, kKill)), CallerState::kKilled);
  EXPECT_EQ(caller_state_of(status("0000000000002100", kInterrupt)), CallerState::kKilled);
}

TEST(CallerState, TimersAndChildrenStopNobody) {
  EXPECT_EQ(caller_state_of(status(kAlarm, kNone)), CallerState::kWaits);
  EXPECT_EQ(caller_state_of(status(kNone, "0000000000012a00")), CallerState::kWaits);  // USR1, USR2, ALRM, CHLD
  EXPECT_EQ(caller_state_of(status(kNone, kNone)), CallerState::kWaits);
  EXPECT_EQ(caller_state_of(""), CallerState::kWaits);
}

TEST(CallerState, WhoIsAskedToStopIsUnlessItDoesNotListen) {
  for (int signal : {SIGINT, SIGTERM, SIGQUIT, SIGHUP}) {
    char set[17];
    std::snprintf(set, sizeof set, "%016lx", 1UL << (signal - 1));
    EXPECT_EQ(caller_state_of(status(kNone, set)), CallerState::kAskedToStop) << signal;
    EXPECT_EQ(caller_state_of(status(kNone, set, set)), CallerState::kWaits) << signal;
    EXPECT_EQ(caller_state_of(status(kNone, set, kNone, set)), CallerState::kWaits) << signal;
  }
}

TEST(CallerState, WhoHasBegunToEndIsEnding) {
  EXPECT_TRUE(is_ending_by("Name:\ta\nGid:\t0\t0\t0\t0\nFDSize:\t0\nGroups:\t0 \n"));
  EXPECT_FALSE(is_ending_by("Name:\ta\nGid:\t0\t0\t0\t0\nFDSize:\t64\nGroups:\t0 \n"));
  EXPECT_TRUE(kCallers.is_ending(0x3FFFFFFF));
  EXPECT_FALSE(kCallers.is_ending(static_cast<int>(::syscall(SYS_gettid))));
  EXPECT_FALSE(kCallers.is_ending(0));
}

TEST(CallerState, OneThatProcDoesNotShowIsNotTakenForEnded) {
  CallerInfo hidden([](int, const char*) { return std::string(); });
  EXPECT_EQ(hidden.state(::getpid()), CallerState::kAskedToStop);
  EXPECT_FALSE(hidden.is_ending(::getpid()));
  EXPECT_EQ(hidden.state(0x3FFFFFFF), CallerState::kKilled);
}

TEST(CallerState, ASuspendAsksToStop) {
  std::string freezes = "0\n";
  const CallerInfo callers([&freezes](int, std::string_view file) {
    return file.ends_with("cgroup.freeze") ? freezes : status(kNone, kNone);
  });
  EXPECT_EQ(callers.state(7), CallerState::kWaits);
  freezes = "1\n";
  EXPECT_EQ(callers.state(7), CallerState::kAskedToStop);
}

TEST(CallerState, FilesSeeTheFilesystemIds) {
  std::optional<CallerInfo::Identity> who =
      identity_in("Name:\ta\nUid:\t1\t2\t3\t4000000000\nGid:\t5\t6\t7\t8\nGroups:\t24 9 \nNStgid:\t5\n");
  ASSERT_TRUE(who);
  EXPECT_EQ(who->uid, 4'000'000'000);
  EXPECT_EQ(who->gid, 8u);
  EXPECT_EQ(who->groups, (std::vector<uint32_t>{24, 9}));
  who = identity_in("Name:\ta\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\nGroups:\t\nNStgid:\t5\n");
  ASSERT_TRUE(who);
  EXPECT_TRUE(who->groups.empty());
  EXPECT_FALSE(identity_in(""));
  EXPECT_FALSE(identity_in("Name:\ta\nUid:\t0\t0\t0\t0\n"));
  EXPECT_FALSE(kCallers.identity(0));
  EXPECT_EQ(kCallers.identity(::getpid())->uid, ::geteuid());
}

TEST(CallerState, AThreadOfTheNfsServerIsNotRoot) {
  const auto root_ignoring = [](const char* signals) {
    return CallerInfo([signals](int, const char*) {
      return std::string("Name:\tnfsd\nUid:\t0\t0\t0\t0\nGid:\t0\t0\t0\t0\nCapEff:\t1ffffffffff\nSigIgn:\t") + signals;
    });
  };
  // Older NFS servers accept SIGHUP, SIGINT, SIGQUIT and SIGKILL.
  for (const char* signals : {"ffffffffffffffff", "fffffffffffffef8"}) {
    EXPECT_FALSE(root_ignoring(signals).identity(7));
    EXPECT_FALSE(root_ignoring(signals).has_capability(7, CAP_FSETID));
    EXPECT_FALSE(root_ignoring(signals).has_capability_for(7, CAP_FOWNER, 1, 1));
  }
  const CallerInfo program = root_ignoring("fffffffffffbfeff");  // all that it can
  EXPECT_TRUE(program.identity(7));
  EXPECT_TRUE(program.has_capability(7, CAP_FSETID));
}

TEST(CallerState, ThisKernelsThreadsAreRecognized) {
  EXPECT_FALSE(is_kernel_thread(read_proc(::getpid(), "status")));
  const std::string first = read_proc(2, "status");
  if (!first.starts_with("Name:\tkthreadd\n")) GTEST_SKIP() << "this PID namespace has no threads of the kernel";
  EXPECT_TRUE(is_kernel_thread(first));
}

TEST(CallerState, CapabilitiesInAUserNamespaceAreForWhoIsMappedThere) {
  int told[2];
  ASSERT_EQ(::pipe(told), 0);
  const pid_t child = ::fork();
  if (child == 0) {
    const char made = ::unshare(CLONE_NEWUSER) == 0 ? 1 : 0;
    if (::write(told[1], &made, 1) == 1) ::pause();
    ::_exit(0);
  }
  const uint32_t uid = ::geteuid(), gid = ::getegid();
  char made = 0;
  EXPECT_EQ(::read(told[0], &made, 1), 1);
  if (made == 1) {
    EXPECT_FALSE(kCallers.has_capability(child, CAP_FOWNER));
    EXPECT_FALSE(kCallers.has_capability_for(child, CAP_FOWNER, uid, gid));
    const std::string proc = "/proc/" + std::to_string(child);
    std::ofstream(proc + "/setgroups") << "deny";
    std::ofstream(proc + "/uid_map") << "0 " << uid << " 1";
    std::ofstream(proc + "/gid_map") << "0 " << gid << " 1";
    EXPECT_FALSE(kCallers.has_capability(child, CAP_FOWNER));
    EXPECT_TRUE(kCallers.has_capability_for(child, CAP_FOWNER, uid, gid));
    EXPECT_FALSE(kCallers.has_capability_for(child, CAP_FOWNER, uid + 1, gid));
    EXPECT_TRUE(kCallers.has_capability_for(child, CAP_FOWNER, uid, gid + 1));
    EXPECT_FALSE(kCallers.has_capability_for(child, CAP_CHOWN, uid, gid + 1));
  }
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  ::close(told[0]);
  ::close(told[1]);
  if (made != 1) GTEST_SKIP() << "no user namespaces here";
}

TEST(CallerState, AThreadThatIsThereWaitsAndOneThatIsNotHasEnded) {
  EXPECT_EQ(kCallers.state(static_cast<int>(::syscall(SYS_gettid))), CallerState::kWaits);
  EXPECT_EQ(kCallers.state(0x3FFFFFFF), CallerState::kKilled);
  EXPECT_EQ(kCallers.state(0), CallerState::kAskedToStop);
}

TEST(CallerState, OnlyAnotherSystemCallOfAProgramRulesOutARename) {
  const std::string arguments = " 0x3 0x55d0 0x0 0x0 0x0 0x0";
  EXPECT_FALSE(may_rename_by(std::to_string(SYS_openat) + arguments + " 0x7ffc 0x7f12\n"));
  EXPECT_TRUE(may_rename_by(std::to_string(SYS_renameat2) + arguments + " 0x7ffc 0x7f12\n"));
  EXPECT_TRUE(may_rename_by("426" + arguments + " 0x0 0x0\n"));
  for (const char* unknown : {"", "running\n", "-1 0x7ffc 0x7f12\n"})
    EXPECT_TRUE(may_rename_by(unknown)) << unknown;
}

TEST(CallerState, OnlyASystemCallThatReadsCountsAsReading) {
  const std::string arguments = " 0x3 0x7f00 0x1000 0x0 0x0 0x0 0x7ffc";
  EXPECT_TRUE(is_reading_by(std::to_string(SYS_pread64) + arguments + " 0x7f12\n"));
  EXPECT_FALSE(is_reading_by(std::to_string(SYS_write) + arguments + " 0x7f12\n")) << "its buffer is a mapping";
  EXPECT_FALSE(is_reading_by("-1 0x7ffc 0x7f12\n")) << "a page fault";
  EXPECT_FALSE(is_reading_by(std::to_string(SYS_read) + arguments + " 0x0\n")) << "a thread of the kernel";
  EXPECT_FALSE(is_reading_by(""));
}

}  // namespace
}  // namespace cairn
