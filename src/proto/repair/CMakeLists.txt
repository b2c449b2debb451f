ginnel_module(repair
  SOURCES acknowledgement.cc code.cc coded_flows.cc copies.cc copy_harm.cc flow_queues.cc frame.cc inner_packet.cc receiver.cc sender.cc
    sender_intake.cc
  DEPS ginnel_base ginnel_fec ginnel_pace
  TESTS acknowledgement_test.cc code_test.cc coded_flows_test.cc copies_test.cc frame_test.cc inner_packet_test.cc
    queue_control_test.cc receiver_test.cc sender_test.cc)
