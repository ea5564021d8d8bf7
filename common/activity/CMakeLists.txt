# Sums and rates of calls, for mounts, servers and commands. Pure.
cairn_library(activity SOURCES load.cc DEPS cairn::messages)
