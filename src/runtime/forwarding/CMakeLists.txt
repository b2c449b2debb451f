ginnel_module(runtime_forwarding
  SOURCES buffer_pool.cc control_queue.cc forwarding_threads.cc receive_loop.cc sender.cc
    transmit_loop.cc tun_batch.cc
  DEPS ginnel_base ginnel_crypto ginnel_dataplane ginnel_io ginnel_runtime_tcp_transport
    ginnel_tunnel_arq ginnel_wireguard Threads::Threads
  TESTS buffer_pool_test.cc control_queue_test.cc forwarding_threads_test.cc
    rcu_publisher_threads_test.cc tun_batch_test.cc
  TEST_DEPS ginnel_allocations)
