// VolumeClaims decides when a node takes the claim of a volume, and when it gives it up
// (docs/decisions/037-kubernetes.md). `content` is the directory that pods see.
//
// Any thread, but one call at a time for each directory. Blocking. `layout` must outlive it.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "fs/csi/layout.h"

namespace cairn::csi_driver {

class VolumeClaims {
 public:
  // The paths of its local files begin with `prefix`.
  VolumeClaims(const Layout& layout, std::string prefix) : layout_(layout), prefix_(std::move(prefix)) {}

  // kBusy if another node writes to the volume, if a replaced pod could write again, or if the claim would make other
  // volumes read-only.
  Result<void> take(const std::string& volume, const MountedDirectory& content) const;
  // Ends the claim of a volume that has become ReadWriteMany. Fails like take().
  Result<void> share(const std::string& volume, const MountedDirectory& content) const;
  // Lets another node take the claim, unless a pod still writes. Fails until the pods' data is durable.
  Result<void> give_up(const std::string& volume, const MountedDirectory& content) const;

 private:
  std::optional<std::string> find_writer(const MountedDirectory& content) const;
  Result<void> check_below(const std::string& volume, const MountedDirectory& content) const;
  // If the directory's claim is nested with others, takes all of them. kBusy while one of them is in use.
  Result<void> take_nested(const MountedDirectory& content) const;
  // The file that exists if this node took a volume from a mount that had not released it.
  Result<std::string> takeover_file(const MountedDirectory& content) const;
  Result<void> note_takeover(const MountedDirectory& content, bool takes_over) const;

  const Layout& layout_;
  const std::string prefix_;
};

}  // namespace cairn::csi_driver
