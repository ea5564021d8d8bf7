# The load of mounts and chunkservers, for `cairn top`.
cairn_library(master_activity PART_OF master_leader SOURCES activity_board.cc DEPS cairn::activity cairn::runtime cairn::base)
