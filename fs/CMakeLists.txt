add_subdirectory(client)
add_subdirectory(fuse)
add_subdirectory(mount)
add_subdirectory(cli)
