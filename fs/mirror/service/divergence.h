// What both sites report when the source lacks the mirror's newest state. Either one may then have the only good copy.
#pragma once

#include <string>

#include "fs/mirror/site.h"
#include "fs/mirror/stream/records.h"

namespace cairn::mirror {

// At the source: adds what it knows about the cause. Without a common state, `common` becomes the state that the mirror
// has last confirmed.
void explain_divergence(const SiteInfo& source, const std::string& mirror, Refusal& refusal);
// At the mirror: kConflict, with advice.
// `answering`: the name of the source that has refused; empty: unknown.
Error diverged(const Site& site, const SiteInfo& info, const Refusal& refusal, const std::string& answering = {});

}  // namespace cairn::mirror
