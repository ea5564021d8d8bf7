cairn_script_test(NAME documented_commands_test SCRIPT documented_commands_test.py LABELS unit TIMEOUT 60
  NEEDS cairn cairn-master cairn-chunkserver)
cairn_script_test(NAME mount_words_test SCRIPT mount_words_test.py LABELS unit TIMEOUT 60 NEEDS cairn)
cairn_script_test(NAME certificate_table_test SCRIPT certificate_table_test.py LABELS unit TIMEOUT 60 NEEDS cairn)
cairn_script_test(NAME usage_test SCRIPT usage_test.py LABELS unit TIMEOUT 60 NEEDS cairn cairn-master cairn-chunkserver)
cairn_test(typed_values_test SOURCES typed_values_test.cc DEPS cairn::typed_values)
