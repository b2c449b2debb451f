ginnel_module(swim
  SOURCES agent.cc agent_api.cc authenticator.cc broadcast_queue.cc compound.cc config.cc drop.cc
    event_queue.cc events.cc frame.cc go_struct.cc key_mismatch.cc key_ring.cc lzw.cc
    member_table.cc membership.cc msgpack.cc push_pull_wire.cc scaling.cc stream_reader.cc
    suspicion.cc swim.cc swim_gossip.cc swim_probe.cc swim_push_pull.cc swim_receive.cc swim_star.cc
    queries.cc swim_stream.cc vsn.cc wire.cc
    metadata/anti_entropy.cc metadata/key.cc metadata/metadata.cc metadata/skew_detector.cc
    metadata/read_cache.cc metadata/store.cc metadata/watch.cc
    metadata/version.cc metadata/wire.cc metadata/write_error.cc serf/coordinate.cc
    serf/dedup_buffer.cc serf/filter.cc serf/intents.cc serf/key_query.cc serf/pattern.cc
    serf/serf.cc serf/serf_query.cc serf/tags.cc serf/user_state.cc serf/wire.cc
  DEPS ginnel::base ginnel::crypto ginnel::fec
  TESTS agent_test.cc broadcast_queue_test.cc checklist_test.cc cluster_test.cc event_queue_test.cc
    key_mismatch_test.cc member_table_test.cc membership_test.cc probe_test.cc
    stream_reader_test.cc suspicion_test.cc swim_hostile_test.cc topology_test.cc vectors_test.cc
    wire_test.cc metadata/metadata_test.cc metadata/metadata_wire_test.cc metadata/store_test.cc
    serf/serf_leave_test.cc serf/serf_test.cc)
target_link_libraries(ginnel_swim PRIVATE PkgConfig::GINNEL_RE2)
