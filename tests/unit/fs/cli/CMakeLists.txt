cairn_test(cli_test SOURCES typed_values_test.cc DEPS cairn::typed_values)

cairn_script_test(NAME mount_words_test SCRIPT mount_words_test.py NEEDS cairn READS docs/mount.md)

# These compare the programs' texts with the manual. They start hundreds of processes, which is slow with a sanitizer.
cairn_script_test(NAME documented_commands_test SCRIPT documented_commands_test.py
  NEEDS cairn cairn-master cairn-chunkserver READS README.md chunkserver common docs fs master)
cairn_script_test(NAME certificate_table_test SCRIPT certificate_table_test.py
  NEEDS cairn READS deploy/config docs/security.md)
cairn_script_test(NAME usage_test SCRIPT usage_test.py NEEDS cairn cairn-master cairn-chunkserver
  READS deploy/man_pages.py deploy/reference_pages.py docs/commands.md docs/settings.md tests/unit/fs/cli/released_spellings.txt)

# zsh and fish are not among the packages of the tier quick.
cairn_script_test(NAME completion_test SCRIPT completion_test.py LABELS ci NEEDS cairn READS deploy/zsh/_cairn)
