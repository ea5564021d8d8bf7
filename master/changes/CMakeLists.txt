# Answers the readers of lists of changes.
cairn_library(master_changes PART_OF master_leader
  SOURCES
    change_page.cc
    change_readers.cc
    change_view.cc
    directory_path.cc
    list_status.cc
    read_start.cc
    reader_rights.cc
  DEPS cairn::master_core cairn::master_sessions cairn::master_namespace cairn::runtime cairn::base)
