cairn_test(master_changes_test
  SOURCES
    change_list_test.cc
    change_view_test.cc
  DEPS cairn::listed_tree cairn::master_changes cairn::master_core cairn::master_check cairn::proto cairn::kv cairn::runtime)
