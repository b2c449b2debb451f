ginnel_module(cli_files COLD
  SOURCES disk_room.cc file_acceptor.cc file_hash.cc folders.cc inbox.cc incoming_stream.cc landing.cc node_stream.cc outgoing_files.cc shipment.cc source.cc
  DEPS ginnel_transfer ginnel_io ginnel_backends
  TESTS disk_room_test.cc files_test.cc landing_test.cc)
