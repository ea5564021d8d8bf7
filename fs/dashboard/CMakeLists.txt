# `cairn dashboard`: a web server with the page in page/, which is compiled into the program.
set(page index.html icon.svg style.css activity.js api.js app.js chart.js data.js dialog.js doctor.js dom.js events.js
  format.js mounts.js overview.js servers.js survival.js)
list(TRANSFORM page PREPEND "${CMAKE_CURRENT_SOURCE_DIR}/page/")
set(embedded "${CAIRN_GENERATED_DIR}/fs/dashboard/page_files.cc")
add_custom_command(
  OUTPUT "${embedded}"
  COMMAND "${CMAKE_COMMAND}" "-DOUTPUT=${embedded}" "-DFILES=${page}" -P "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake"
  DEPENDS ${page} "${PROJECT_SOURCE_DIR}/cmake/EmbedPage.cmake"
  COMMENT "page_files.cc"
  VERBATIM)
add_library(cairn_page_files STATIC "${embedded}")
target_include_directories(cairn_page_files PRIVATE "${PROJECT_SOURCE_DIR}")

cairn_library(history SOURCES history.cc DEPS cairn::runtime cairn::base)

cairn_library(dashboard
  SOURCES
    cluster_pages.cc
    dashboard.cc
    doctor_runs.cc
    history_sampler.cc
    page_access.cc
    site.cc
    tree_pages.cc
  DEPS cairn::admin cairn::history cairn::http cairn::json cairn::tls
  PRIVATE_DEPS cairn_page_files)
cairn_cold_library(dashboard)
