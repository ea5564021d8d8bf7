#include "fs/admin/doctor/cluster_checks.h"

#include <algorithm>
#include <fmt/core.h>
#include <fmt/ranges.h>
#include <map>
#include <ranges>
#include <set>

#include "common/base/error_words.h"
#include "common/base/quantity.h"
#include "common/examine/certificate_expiry.h"
#include "common/tls/credentials.h"
#include "fs/admin/cluster/health.h"
#include "fs/admin/cluster/survival_text.h"
#include "fs/admin/doctor/setting_checks.h"

namespace cairn {

namespace {

constexpr size_t kCasesNamedMax = 3;
constexpr Duration kRoundTripSlow = 5ms;
constexpr int kPingsResentMin = 3;  // a single pause of a virtual machine is not a loss
// NTP stays well within this. Build tools refuse files from the future, and file times come from the leader's clock.
constexpr Duration kClockOffsetMax = 100ms;
constexpr uint64_t kHardDiskReadUs = 3'000;           // flash takes a tenth of that
constexpr uint64_t kMasterSyncSlowUs = 20'000;        // a hard disk
constexpr uint64_t kChunkserverSyncSlowUs = 100'000;  // an overloaded or failing one
constexpr uint64_t kMountSilentMs = 6000;             // two renewals
constexpr uint64_t kServerFilesMin = 16'384;

using Reach = ProbedServer::Reach;
using Cases = std::vector<std::string>;

std::string text_of_error(const ProbedServer& server) {
  return server.error->context.empty() ? server.error->message() : server.error->context;
}

std::string version_of(const std::string& program) {
  return program.substr(program.rfind(' ') + 1);
}

// The same for all servers on one machine. For a server that was not examined, only its address is known.
std::string machine_of(const ProbedServer& server) {
  if (server.examined) return server.examined->machine;
  const Result<Address> address = parse_address(server.address);
  return address ? address->host_or_path : server.address;
}

// Adds the files of this machine to `expiring`, and reports all. `cluster`: 0 if it is not known.
void report_expiry(ExpiringCertificates expiring, const std::vector<StoredCertificate>& stored, ClusterId cluster,
                   WallTime now, Diagnosis& diagnosis) {
  ExpiringCertificates files{.warn_before_ms = expiring.warn_before_ms};
  for (const StoredCertificate& file : stored) {
    if (!cluster || file.term.identity.cluster == cluster) add_if_expiring(files, use_of(file.path, file.term), now);
  }
  expiring.uses.insert(expiring.uses.begin(), files.uses.begin(), files.uses.end());
  for (const Warning& warning : certificate_warnings(expiring, now))
    diagnosis.findings.push_back({"certificates", "expiry", true, warning.text, warning.remedy, warning.code});
}

class ClusterChecks {
 public:
  ClusterChecks(const Examination& examination, Diagnosis& diagnosis) : seen_(examination), diagnosis_(diagnosis) {
    for (const ProbedServer& server : seen_.servers) {
      any_examined_ = any_examined_ || server.examined;
      any_clock_ = any_clock_ || server.clock_ahead;
    }
    std::set<std::string> machines;
    for (const ProbedServer& server : seen_.servers) {
      if (server.examined || !any_examined_) machines.insert(machine_of(server));
    }
    one_machine_ = machines.size() == 1;
  }

  void run() {
    if (seen_.status.group.no_access) return report_no_access(*seen_.status.group.no_access);
    diagnosis_.has_leader = seen_.status.leader.has_value();
    check_health();
    check_network();
    check_certificates();
    check_versions();
    check_shared_settings(seen_.servers, diagnosis_);
    if (any_clock_) check_clocks();
    if (any_examined_) check_disks();
    if (any_examined_) check_encryption();
    if (seen_.status.leader) check_layout(*seen_.status.leader);
  }

 private:
  void begin(const char* area) {
    area_ = area;
    diagnosis_.checked.emplace_back(area);
  }
  // One finding for all cases, so that a thousand servers do not hide the other findings.
  void add(const char* check, bool problem, const Cases& cases, std::string remedy) {
    if (cases.empty()) return;
    std::string text = fmt::format("{}", fmt::join(cases | std::views::take(kCasesNamedMax), "; "));
    if (cases.size() > kCasesNamedMax) text += fmt::format("; and {} more", cases.size() - kCasesNamedMax);
    diagnosis_.findings.push_back({area_, check, problem, std::move(text), std::move(remedy)});
  }

  void report_no_access(const Error& error) {
    begin("certificates");
    add("no_access", true, {"this command has no access to the cluster, so only this machine was checked"},
        error.context);
    diagnosis_.findings.back().code = make_warning(WarningCode::kNoAccess, {}).code;
    report_expiry(seen_.status.certificates, seen_.stored_certificates, {}, seen_.now, diagnosis_);
  }

  void check_health() {
    begin("health");
    const ClusterStatus& status = seen_.status;
    const Health health = health_of(status);
    if (!status.leader) add("no_leader", true, {in_words(status.leader.error())}, health.advice);
    for (const Warning& warning : status.warnings) {
      if (has_code(warning, WarningCode::kCertificateExpiring)) continue;  // check_certificates() adds local files
      diagnosis_.findings.push_back({area_, "status", true, warning.text, warning.remedy, warning.code});
    }
    if (!status.leader) return;
    Cases silent;
    for (const SessionStatus& session : status.leader->sessions) {
      if (session.mountpoint.empty() || session.idle_ms < kMountSilentMs) continue;
      silent.push_back(fmt::format("the mount {}:{} has been silent for {}, and holds {} leases", session.host,
                                   session.mountpoint, human_duration_ms(session.idle_ms),
                                   session.shared_leases + session.exclusive_leases));
    }
    add("silent_mount", true, silent,
        "other mounts wait for its files until its session ends: check whether its process is stopped or cut off");
  }

  void check_network() {
    begin("network");
    Cases unreached;
    Cases lossy;
    Cases mute;
    Cases refused;
    Cases large;
    Cases far;
    for (const ProbedServer& server : seen_.servers) {
      const bool refuses = server.error && (server.error->code == ErrorCode::kUnauthorized ||
                                            server.error->code == ErrorCode::kWrongCluster);
      if (server.pings_resent >= kPingsResentMin) {  // this also explains probes that have failed
        lossy.push_back(fmt::format("packets to or from {} are lost: {} of {} had to be sent again", server.name(),
                                    server.pings_resent, server.pings));
      } else if (server.reach == Reach::kNone) {
        unreached.push_back(fmt::format("{} cannot be reached from here ({})", server.name(), text_of_error(server)));
      } else if (server.reach == Reach::kConnection && refuses) {
        refused.push_back(fmt::format("{} refuses this command ({})", server.name(), text_of_error(server)));
      } else if (server.reach == Reach::kConnection && (!server.works || server.pings > 1)) {
        mute.push_back(server.name() + " accepts connections, but does not answer");
      } else if (server.reach != Reach::kAll) {
        large.push_back("large messages to " + server.name() + " are lost, but small ones arrive");
      } else if (server.round_trip > kRoundTripSlow) {
        far.push_back(fmt::format("a round trip to {} takes {}", server.name(),
                                  human_duration_us(to_microseconds(server.round_trip))));
      }
    }
    add("unreachable", true, unreached,
        "check that it runs, that its name resolves here, and that no firewall blocks its port");
    add("packet_loss", true, lossy,
        "look for errors and drops on the links and switches between the two machines ('ip -s link', 'mtr')");
    add("refused", true, refused, "check the certificates and the clocks of both machines");
    add("no_answer", true, mute, "check whether its process is stopped, and the MTU of the links to it");
    add("large_messages", true, large,
        "a link on the way drops full packets: use the same MTU on all links ('ip link'), or lower it on the two "
        "machines");
    add("round_trip", false, far,
        "each call that needs a server takes at least this long; a disk cache (-o cache_dir) helps readers");
  }

  // Compares with the median, so that the finding names the clock that is wrong. Between this machine and a single
  // server there is no majority, so the finding names both.
  void check_clocks() {
    begin("clocks");
    std::vector<std::pair<Duration, Duration>> offsets(1);  // each with its error; the first is this machine's
    std::string others;
    for (const ProbedServer& server : seen_.servers) {
      if (!server.clock_ahead) continue;
      offsets.emplace_back(*server.clock_ahead, server.clock_error);
      others = others.empty() ? "that of " + server.name() : "the others";
    }
    if (offsets.size() > 2) std::ranges::sort(offsets);
    const Duration usual = offsets[offsets.size() / 2].first;
    const Duration usual_error = offsets[offsets.size() / 2].second;
    Cases wrong;
    const auto compare = [&](const std::string& whose, Duration ahead, Duration error) {
      const Duration offset = std::chrono::abs(ahead - usual);
      if (offset <= kClockOffsetMax + usual_error + error) return;
      const Duration rounded = offset < 60s ? offset : std::chrono::round<std::chrono::seconds>(offset);
      wrong.push_back(fmt::format("the clock of {} is {} {} {}", whose,
                                  human_duration_ms(to_microseconds(rounded) / 1000),
                                  ahead > usual ? "ahead of" : "behind", others));
    };
    compare("this machine", Duration::zero(), Duration::zero());
    for (const ProbedServer& server : seen_.servers) {
      if (server.clock_ahead) compare(server.name(), *server.clock_ahead, server.clock_error);
    }
    add("clock", true, wrong,
        "synchronize it ('timedatectl set-ntp true'): certificates, file times and schedules depend on it");
  }

  void check_certificates() {
    begin("certificates");
    const Result<StatusReply>& leader = seen_.status.leader;
    ExpiringCertificates expiring = seen_.status.certificates;
    Cases unexamined;
    for (const ProbedServer& server : seen_.servers) {
      if (server.reach == Reach::kAll && server.error && server.error->code == ErrorCode::kUnauthorized)
        unexamined = {any_clock_ ? "the disks of the servers and the clocks of the chunkservers were not checked"
                                 : "the clocks and disks of the servers were not checked"};
      if (leader && leader->certificates) continue;
      if (!server.examined || server.examined->certificate_expires == 0) continue;
      add_if_expiring(expiring,
                      {.holder = server.name(),
                       .role = server.is_master ? "master" : "chunkserver",
                       .expires = server.examined->certificate_expires},
                      seen_.now);
    }
    report_expiry(std::move(expiring), seen_.stored_certificates, leader ? leader->cluster : ClusterId(), seen_.now,
                  diagnosis_);
    add("not_administrator", false, unexamined, "run this command with an administrator's certificate");
  }

  void check_versions() {
    begin("versions");
    std::map<std::string, std::string> examples{{version_of(seen_.program), "this command"}};
    for (const ProbedServer& server : seen_.servers) {
      if (!server.program.empty()) examples.emplace(version_of(server.program), server.name());
    }
    for (const SessionStatus& session :
         seen_.status.leader ? seen_.status.leader->sessions : std::vector<SessionStatus>()) {
      if (!session.mountpoint.empty())
        examples.emplace(version_of(session.program), session.host + ":" + session.mountpoint);
    }
    Cases versions;
    for (const auto& [version, example] : examples)
      versions.push_back(fmt::format("{} runs {}", example, version));
    if (versions.size() > 1)
      add("mixed_versions", false, versions, "finish the upgrade: masters first, then chunkservers and mounts");
  }

  static bool is_tested(std::string_view filesystem) {
    return filesystem == "ext4" || filesystem == "xfs" || filesystem == "btrfs";
  }

  void check_disks() {
    begin("disks");
    Cases failing;
    Cases slow_masters;
    Cases slow;
    Cases seeks;
    Cases system;
    Cases shared;
    Cases untested;
    Cases few_files;
    std::map<std::pair<std::string, std::string>, const ProbedServer*> users;  // by machine and device
    for (const ProbedServer& server : seen_.servers) {
      if (!server.examined) continue;
      if (server.error)
        failing.push_back(fmt::format("{} did not finish its syncs ({})", server.name(), text_of_error(server)));
      if (!server.error && server.examined->files_max < kServerFilesMin)
        few_files.push_back(fmt::format("{} may open only {} files", server.name(), server.examined->files_max));
      for (const ExaminedDisk& disk : server.examined->disks) {
        const std::string where = disk.folder + " of " + server.name();
        if (!disk.error.empty()) failing.push_back(fmt::format("{} cannot be written ({})", where, disk.error));
        if (disk.sync_us > (server.is_master ? kMasterSyncSlowUs : kChunkserverSyncSlowUs))
          (server.is_master ? slow_masters : slow)
              .push_back(fmt::format("a sync in {} takes {}", where, human_duration_us(disk.sync_us)));
        if (disk.flash_read_us > kHardDiskReadUs)
          seeks.push_back(
              fmt::format("{} counts as flash, but a read takes {}", where, human_duration_us(disk.flash_read_us)));
        if (!disk.filesystem.empty() && !is_tested(disk.filesystem))
          untested.push_back(fmt::format("{} is on {}", where, disk.filesystem));
        if (server.is_master || disk.device.empty()) continue;
        if (disk.system) system.push_back(where + " is on the system disk");
        const ProbedServer* first = users.try_emplace({server.examined->machine, disk.device}, &server).first->second;
        if (first != &server)
          shared.push_back(fmt::format("{} and {} share {}", first->name(), server.name(), disk.device));
      }
    }
    add("failing_disk", true, failing,
        "free space if the disk is full; replace it if 'dmesg' or 'smartctl -a' shows errors");
    add("slow_master_disk", true, slow_masters,
        "changes of names and each fsync wait for it: move the master to an SSD of its own");
    add("slow_disk", true, slow,
        "find other users of the disk ('iostat -x 1'); if it has none, drain it with 'cairn server drain'");
    add("undetected_hard_disk", false, seeks,
        "if it is a hard disk, add DIRECTORY=hdd to store.kinds, and restart the chunkserver");
    add("system_disk", false, system,
        "give the data its own disk: a full one would also stop the machine's other services");
    add("shared_disk", !one_machine_, shared,
        "one failure can destroy several replicas: give each chunkserver its own disks");
    add("untested_filesystem", false, untested,
        "Cairn is not tested there, and deleting files may free no space: prefer ext4 or XFS");
    add("server_open_files", false, few_files, "each mount needs up to 9 connections: raise LimitNOFILE");
  }

  // One unencrypted disk is enough to reveal all names: each chunkserver may hold a backup of the metadata.
  void check_encryption() {
    Cases plain;
    Cases unknown;
    bool any_encrypted = false;
    const auto note = [&](const std::string& where, Encryption encryption) {
      if (encryption == Encryption::kEncrypted) {
        any_encrypted = true;
      } else if (encryption == Encryption::kPlain) {
        plain.push_back(where + " is not encrypted, but other disks are");
      } else {
        unknown.push_back("the encryption of " + where + " is unknown");
      }
    };
    for (const ProbedServer& server : seen_.servers) {
      if (!server.examined || server.examined->disks.empty()) note(server.name(), Encryption::kUndetermined);
      if (!server.examined) continue;
      for (const ExaminedDisk& disk : server.examined->disks) {
        note(disk.folder + " of " + server.name(), disk.encryption);
        if (!disk.index.empty()) note("the index " + disk.index + " of " + server.name(), disk.index_encryption);
      }
    }
    if (unknown.empty()) diagnosis_.encrypted = any_encrypted ? "yes" : "no";
    if (!any_encrypted) return;
    if (!plain.empty()) diagnosis_.encrypted = "partly";
    add("partly_encrypted", true, plain,
        "encrypt all of them (encrypted-disks.md in the manual): any disk may hold the names of all files");
    add("encryption_unknown", false, unknown, "check it on that machine with 'lsblk', which shows the type 'crypt'");
  }

  // The failure domain of a server, or else its machine. Masters have the domain of a chunkserver beside them.
  std::string place_of(const ProbedServer& server) const {
    if (!server.domain.empty()) return server.domain;
    const std::string machine = machine_of(server);
    for (const ProbedServer& other : seen_.servers) {
      if (server.is_master && !other.domain.empty() && machine_of(other) == machine) return other.domain;
    }
    return machine;
  }

  void check_layout(const StatusReply& status) {
    begin("layout");
    std::set<std::string> master_places;
    std::set<std::string> data_places;
    for (const ProbedServer& server : seen_.servers)
      (server.is_master ? master_places : data_places).insert(place_of(server));
    const size_t voters = seen_.status.group.voters();
    if (one_machine_)
      add("one_machine", false, {"all servers run on one machine"},
          "that is enough for a trial; 'cairn join' adds machines");
    if (voters < 3) {
      add("few_masters", !one_machine_,
          {voters == 1 ? "the only master can stop the cluster" : "each of the two masters can stop the cluster"},
          "run three: 'cairn master add', or 'cairn local up --masters 3'");
    } else if (!one_machine_ && master_places.size() < 3) {
      add("masters_together", true,
          {fmt::format("the masters are in only {} of the three failure domains that they need", master_places.size())},
          "put each on its own machine, in its own rack if you have several");
    }
    const auto copies = static_cast<size_t>(status.default_goal.copies());
    if (!one_machine_ && data_places.size() < copies) {
      add("goal", true,
          {fmt::format("the goal {} needs as many failure domains, but the chunkservers that are up have {}", copies,
                       data_places.size())},
          "some replicas fail together: add machines, or correct chunkserver.domain");
    }
    const auto is_about_backups = [](const Warning& warning) { return has_code(warning, WarningCode::kBackupFailing); };
    if (!status.backup_trouble.empty() && std::ranges::none_of(seen_.status.warnings, is_about_backups)) {
      add("backup", true, {"the chunkservers have no recent backup of the metadata: " + status.backup_trouble},
          "'cairn rescue' needs one; meanwhile use 'cairn metadata dump'");
    }
  }

  const Examination& seen_;
  Diagnosis& diagnosis_;
  std::string area_;
  bool any_examined_ = false;
  bool any_clock_ = false;
  bool one_machine_ = false;  // as in a local cluster, whose layout is not meant to survive anything
};

}  // namespace

void check_examination(const Examination& examination, Diagnosis& diagnosis) {
  ClusterChecks(examination, diagnosis).run();
  if (examination.status.leader) diagnosis.survives = survival_line(examination.status);
}

void check_stored_certificates(const std::vector<StoredCertificate>& stored, WallTime now, Diagnosis& diagnosis) {
  report_expiry({.warn_before_ms = Credentials::kWarnBefore / 1ms}, stored, {}, now, diagnosis);
}

}  // namespace cairn
