# The stream of a mirror. It needs no cluster.
cairn_library(mirror_stream
  SOURCES
    stream/record_order.cc
    stream/records.cc
    stream/stream_reader.cc
    stream/stream_writer.cc
  DEPS cairn::namespace_rules cairn::runtime cairn::base
  PRIVATE_DEPS PkgConfig::ZSTD)
cairn_decoder(cairn_mirror_stream)

# Sends, receives and compares trees through a FileSystem, so it also runs in the simulator.
cairn_library(mirror
  SOURCES
    file_attributes.cc
    listing.cc
    lost_chunks.cc
    receive/base_cursor.cc
    receive/file_receiver.cc
    receive/name_changes.cc
    receive/receiver.cc
    receive/work_directory.cc
    resync/batch_sender.cc
    resync/begin_resync.cc
    resync/file_mender.cc
    resync/name_mender.cc
    resync/part_reader.cc
    resync/resync_receiver.cc
    resync/resync_sender.cc
    send/base_places.cc
    send/file_sender.cc
    send/round_output.cc
    send/tree_sender.cc
    service/divergence.cc
    service/failback.cc
    service/files_to_resend.cc
    service/forget.cc
    service/history.cc
    service/own_changes.cc
    service/promotion_notes.cc
    service/prune.cc
    service/pull.cc
    service/roles.cc
    service/serve.cc
    service/settings.cc
    service/standby.cc
    service/standing.cc
    service/stored_streams.cc
    site.cc
    verify/check_receiver.cc
    verify/check_sender.cc
    verify/hashes.cc
    verify/snapshot_walk.cc
  DEPS cairn::mirror_stream cairn::client cairn::proto)
