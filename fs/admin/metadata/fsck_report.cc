#include "fs/admin/metadata/fsck_report.h"

#include <memory>
#include <utility>

#include "common/dump/dump_format.h"
#include "common/runtime/posix_disk.h"

namespace cairn {

void FsckReport::add_note(Finding note) {
  ++notes;
  ++notes_of[note.what];
  findings.push_back(std::move(note));
}

Result<FsckReport> check_export(const std::string& path, const std::optional<AnsweringServers>& answering) {
  const std::unique_ptr<Disk> disk = make_posix_disk();
  DumpHeader header;
  const RecordSource records = [&](const RecordVisit& visit) -> Result<void> {
    Result<DumpSummary> read = read_dump(*disk, path, visit);
    if (!read) return read.error();
    header = read->header;
    return {};
  };
  Result<CheckReport> checked = check_metadata(records, kFindingsMax, answering);
  if (!checked) return checked.error();
  return FsckReport{std::move(*checked), header.cluster};
}

}  // namespace cairn
