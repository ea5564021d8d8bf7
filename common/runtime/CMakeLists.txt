# Compile Asio once, because a file that includes it header-only takes seconds. Its definitions are public: different
# ones would violate the one-definition rule, so every user of Asio must link cairn::asio.
add_library(cairn_asio STATIC asio_impl.cc)
target_compile_definitions(cairn_asio PUBLIC BOOST_ASIO_SEPARATE_COMPILATION BOOST_ASIO_NO_DEPRECATED)
target_link_libraries(cairn_asio PUBLIC Boost::headers OpenSSL::SSL OpenSSL::Crypto Threads::Threads)
add_library(cairn::asio ALIAS cairn_asio)

# Tasks, the event loop, clocks, disks and networks.
cairn_library(runtime
  SOURCES
    address.cc
    asio_loop.cc
    blocking_pool.cc
    boot_clock.cc
    boot_id.cc
    causes.cc
    data_place.cc
    dialer.cc
    disk.cc
    folder_owner.cc
    io_threads.cc
    notify_ready.cc
    poll_governor.cc
    posix_disk.cc
    real_world.cc
    resource_limits.cc
    socket_address.cc
    start_thread.cc
    storage_below.cc
    sync.cc
    task_group.cc
    tcp_transport.cc
    thread_pool.cc
    timer_queue.cc
    written_output.cc
  DEPS cairn::base
  PRIVATE_DEPS cairn::asio)
