# The rules for file locks, used by both masters and clients. Pure.
cairn_library(locks PART_OF rules SOURCES inode_locks.cc lock_waits.cc DEPS cairn::messages)
