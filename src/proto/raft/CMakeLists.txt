ginnel_module(raft
  SOURCES conf_change.cc configuration.cc hard_state.cc leader_tracker.cc message.cc
    quorum_certificate.cc raft.cc raft_leader.cc voters.cc
  DEPS ginnel_base ginnel_crypto ginnel_records ginnel_wire
  TESTS conf_change_test.cc configuration_test.cc leader_tracker_test.cc message_test.cc
    quorum_certificate_test.cc raft_test.cc voters_test.cc)
