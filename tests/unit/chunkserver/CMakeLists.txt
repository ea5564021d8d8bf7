cairn_script_test(NAME chunkserver_program_test SCRIPT program_test.py LABELS asan NEEDS cairn-chunkserver READS deploy/config)
