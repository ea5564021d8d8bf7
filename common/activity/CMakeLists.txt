# Sums and rates of calls, for mounts, servers and commands. Pure.
cairn_library(activity PART_OF rules SOURCES load.cc DEPS cairn::messages)
