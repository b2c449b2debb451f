# Applications built on the public API.
add_subdirectory(file_transfer/protocol)

ginnel_module(apps COLD
  SOURCES allow_list.cc file_transfer/directories.cc file_transfer/disk_space.cc
    file_transfer/file_acceptor.cc file_transfer/file_hash.cc file_transfer/file_writer.cc
    file_transfer/inbox.cc file_transfer/incoming_stream.cc file_transfer/node_stream.cc
    file_transfer/outgoing_files.cc file_transfer/send_job.cc file_transfer/source.cc
    port_forward/options.cc
  DEPS ginnel_transfer_protocol ginnel_io ginnel_backends ginnel_sockets
  TESTS file_transfer/disk_space_test.cc file_transfer/file_writer_test.cc
    file_transfer/files_test.cc)
