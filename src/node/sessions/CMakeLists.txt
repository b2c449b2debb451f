ginnel_module(node_sessions NODE
  SOURCES authorization.cc backlog.cc crash_detector.cc dispatcher.cc duplicate_detector.cc
    evictor.cc hello_handler.cc packet_builder.cc scheduling.cc session_manager.cc sessions.cc
    work_meter.cc
  DEPS ginnel_node_reporting)

# Excluded from the unity build because many mutants (tests/mutants) replace this file.
set_source_files_properties(authorization.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
