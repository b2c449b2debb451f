ginnel_module(tunnel_arq
  SOURCES duplication.cc duplication_guard.cc fec_codec.cc fec_scheduler.cc flow_queues.cc frame.cc
    inner_packet.cc overload_detector.cc receiver.cc sender.cc sender_enqueue.cc tcp_ack.cc
  DEPS ginnel_base ginnel_fec ginnel_congestion
  TESTS codel_test.cc duplication_test.cc fec_codec_test.cc fec_scheduler_test.cc frame_test.cc
    inner_packet_test.cc receiver_test.cc sender_test.cc tcp_ack_test.cc)
