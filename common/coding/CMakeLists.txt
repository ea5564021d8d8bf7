# Erasure codes: the layout of parts, and the arithmetic.
cairn_library(coding PART_OF rules
  SOURCES
    compute_part.cc
    part_layout.cc
  DEPS cairn::messages
  PRIVATE_DEPS PkgConfig::ISAL)
