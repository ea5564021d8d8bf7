// cairn doctor: checks this machine and the cluster, measures a mount, or collects a bug report.
#include <algorithm>
#include <fmt/core.h>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/runtime/boot_clock.h"
#include "fs/admin/activity/activity.h"
#include "fs/admin/cluster/servers.h"
#include "fs/admin/doctor/bundle.h"
#include "fs/admin/doctor/cluster_checks.h"
#include "fs/admin/doctor/examination.h"
#include "fs/admin/doctor/machine_checks.h"
#include "fs/admin/json/activity_json.h"
#include "fs/admin/json/cluster_json.h"
#include "fs/admin/json/doctor_json.h"
#include "fs/admin/json/json_text.h"
#include "fs/admin/run_on_loop.h"
#include "fs/cli/commands.h"
#include "fs/cli/interrupts.h"
#include "fs/cli/output.h"
#include "fs/cli/typed_values.h"

namespace cairn {

namespace {

struct DoctorArguments {
  std::string masters;
  std::string speed;
  uint32_t seconds = 30;
  std::string bundle;
  bool json = false;
};

void print_diagnosis(const Diagnosis& diagnosis) {
  for (const std::string_view area : kDoctorAreas) {
    std::string_view heading = area;
    for (const DoctorFinding& finding : diagnosis.findings) {
      if (finding.area != area) continue;
      const Text level = finding.problem ? in_colour("problem", Colour::kBad) : in_colour("note   ", Colour::kWarning);
      print_line("{:<13} {}  {}{}", std::exchange(heading, ""), level, finding.text,
                 finding.code.empty() ? "" : " [" + finding.code + "]");
      print_line("{:<13} {:<7}  -> {}", "", "", finding.remedy);
    }
    const bool checked = std::ranges::count(diagnosis.checked, area) > 0;
    if (!heading.empty()) print_line("{:<13} {}", heading, checked ? in_colour("ok", Colour::kGood) : "not checked");
  }
  if (!diagnosis.survives.empty()) print_line("\nsurvives: {}", diagnosis.survives);
  if (diagnosis.encrypted != "unknown") print_line("encrypted disks: {}", diagnosis.encrypted);
  const auto problems = static_cast<size_t>(std::ranges::count_if(diagnosis.findings, &DoctorFinding::problem));
  print_line("\n{}, {}", counted(problems, "problem", "problems"),
             counted(diagnosis.findings.size() - problems, "note", "notes"));
}

int doctor_speed(const DoctorArguments& arguments) {
  catch_interrupts();
  const Result<std::vector<SpeedResult>> results =
      measure_speed(arguments.speed, std::chrono::seconds(arguments.seconds), show_progress, interrupted);
  if (!results) return complain_about("doctor --speed", arguments.speed, results.error());
  if (arguments.json) {
    print_json(speed_json(*results));
    return kExitOk;
  }
  for (const SpeedResult& result : *results) {
    std::string name = result.name;
    std::ranges::replace(name, '_', ' ');
    print_line("{:<12} {:>7.0f} {:<8} bottleneck: {} ({:.0f} % of the time)", name, result.per_second,
               result.unit + "/s", result.bottleneck_text(), 100 * result.share);
    print_line("{:<29} -> {}", "", result.remedy);
  }
  return kExitOk;
}

// One object of a list per line, so that the removal of a secret leaves the rest.
std::string bundled_json(boost::json::value document) {
  std::string text = json_text(std::move(document));
  for (size_t at = text.find("},{\""); at != std::string::npos; at = text.find("},{\"", at + 3))
    text.insert(at + 2, "\n");
  return text + "\n";
}

int doctor_bundle(const std::string& path, const Diagnosis& diagnosis, const std::optional<Examination>& examination,
                  const std::vector<Address>& masters) {
  std::map<std::string, std::string> documents{{"doctor.json", bundled_json(diagnosis_json(diagnosis))}};
  if (examination) documents["status.json"] = bundled_json(status_json(examination->status));
  if (examination && examination->status.leader) {
    if (const auto servers = run_on_loop(list_servers, Cluster(masters), ServerId()))
      documents["disks.json"] = bundled_json(disks_json(examination->status.leader->cluster, *servers));
    if (const auto load = run_on_loop(cluster_activity, Cluster(masters), false))
      documents["top.json"] = bundled_json(activity_json(*load));
  }
  const Result<std::vector<std::string>> names = write_bundle(path, std::move(documents));
  if (!names) return complain("doctor --bundle", names.error());
  for (const std::string& name : *names)
    print_line("{}", name);
  print_line("\nwrote {} without keys and tokens; it contains names of hosts, and may contain names of files", path);
  return kExitOk;
}

int run_doctor(const DoctorArguments& arguments) {
  if (!arguments.speed.empty()) return doctor_speed(arguments);
  Diagnosis diagnosis;
  check_machine(look_at_machine(), diagnosis);
  const Result<std::vector<Address>> masters = find_masters(arguments.masters);
  if (masters.failed_with(ErrorCode::kInvalid)) return complain("doctor", masters.error());
  std::optional<Examination> examination;
  if (masters) {
    examination = run_on_loop(examine_cluster, *masters, ShowProgress(show_progress));
    check_examination(*examination, diagnosis);
  } else {
    diagnosis.findings.push_back(
        {"health", "no_cluster", false, "only this machine was checked", masters.error().context});
    check_stored_certificates(find_stored_certificates({}), wall_time_now(), diagnosis);
  }
  if (!arguments.bundle.empty())
    return doctor_bundle(arguments.bundle, diagnosis, examination, masters.value_or(std::vector<Address>()));
  if (arguments.json) print_json(diagnosis_json(diagnosis));
  if (!arguments.json) print_diagnosis(diagnosis);
  if (!diagnosis.has_leader) return kExitNotRunning;
  return diagnosis.has_problem() ? kExitDegraded : kExitOk;
}

}  // namespace

void add_doctor_command(CLI::App& app, Action& action) {
  auto arguments = std::make_shared<DoctorArguments>();
  CLI::App* command =
      app.add_subcommand("doctor", "Check this machine and the cluster, and show a remedy for each finding");
  add_masters_option(*command, arguments->masters);
  CLI::Option* speed = command
                           ->add_option("--speed", arguments->speed,
                                        "Measure this directory of a mount instead, and name the bottleneck")
                           ->type_name("DIRECTORY")
                           ->check(not_empty)
                           ->excludes("--master");
  const auto parse_seconds = [](std::string_view text) { return parse_duration_in(1s, 3600, text); };
  add_typed_option(*command, "--duration", arguments->seconds, parse_seconds, "DURATION",
                   "Measure for this long (1s to 1h; default: 30s)")
      ->needs(speed);
  CLI::Option* json = command->add_flag("--json", arguments->json, "Print JSON");
  command->add_option("--bundle", arguments->bundle, "Write findings, status, configuration and logs to a .tar.gz")
      ->type_name("FILE")
      ->check(not_empty)
      ->excludes(speed)
      ->excludes(json);
  command->footer(
      "Examples:\n"
      "  cairn doctor\n"
      "  cairn doctor --speed /mnt/cairn\n"
      "  cairn doctor --bundle report.tar.gz\n"
      "\n"
      "Exit status:\n"
      "  0  no problem; there may be notes\n"
      "  1  failure\n"
      "  2  wrong options or arguments\n"
      "  3  problems were found\n"
      "  4  no master leads");
  set_action(*command, action, [arguments] { return run_doctor(*arguments); });
}

}  // namespace cairn
