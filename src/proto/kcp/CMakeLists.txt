ginnel_module(kcp
  SOURCES ack_list.cc byte_ring.cc config.cc fast_ack.cc kcp.cc payload_arena.cc
    receiver.cc rto_heap.cc sender.cc wire.cc
  DEPS ginnel::base
  TESTS ack_list_test.cc copy_test.cc kcp_pair_test.cc kcp_test.cc kcp_vectors_test.cc
    payload_arena_test.cc receiver_test.cc sender_test.cc sn_ring_test.cc wire_test.cc
  TEST_DEPS ginnel_allocations)
# Inlining the many small functions cuts the per-segment cost by a quarter (bench/kcp_core.cc).
target_compile_options(ginnel_kcp PRIVATE $<$<CONFIG:Release>:-O3>)
