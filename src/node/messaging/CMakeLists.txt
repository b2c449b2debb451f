ginnel_module(node_messaging NODE
  SOURCES job_search.cc jobs.cc local_streams.cc message_receiver.cc message_sender.cc
    messaging.cc outcomes.cc parcel_table.cc pings.cc publishing.cc streams.cc streams_ports.cc
    subscriptions.cc
  DEPS ginnel_node_core)
