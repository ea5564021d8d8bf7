# Rules for names, inodes and attributes that masters and mounts share. Pure.
cairn_library(namespace_rules PART_OF rules SOURCES actor.cc attribute_changes.cc changed_inodes.cc inode_numbers.cc keep_rules.cc mirror_phase.cc operations.cc posix_acl.cc quota_errors.cc wants.cc DEPS cairn::messages)
