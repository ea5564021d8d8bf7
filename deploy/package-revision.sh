#!/bin/sh
# Prints the revision for packages that are built now. It makes a rebuild of the same commit an upgrade, because the
# programs may contain other libraries. Unlike a hash of their versions, the time always grows, also from one build
# machine to another. SOURCE_DATE_EPOCH is ignored, because it usually depends only on the commit.
exec date -u +%Y%m%d.%H%M%S
