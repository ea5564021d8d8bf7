# cmake -DOUTPUT=page_files.cc -DFILES=a;b -P EmbedPage.cmake: defines page_file() of fs/dashboard/page_files.h.
set(code "#include \"fs/dashboard/page_files.h\"\n\nstd::string_view cairn::page_file(std::string_view name) {\n")
foreach(path IN LISTS FILES)
  cmake_path(GET path FILENAME name)
  file(READ "${path}" text)
  string(APPEND code "  if (name == \"${name}\") return R\"cairn-page(${text})cairn-page\";\n")
endforeach()
file(WRITE "${OUTPUT}" "${code}  return {};\n}\n")
